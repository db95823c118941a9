package driver

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/explore"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// outcome is what happens to one attempt of a request.
type outcome string

const (
	answered   outcome = "is answered"
	busy       outcome = "is refused as busy"
	noQuorum   outcome = "finds no quorum"
	stale      outcome = "finds a stale node"
	otherTerm  outcome = "finds another term"
	expired    outcome = "finds its session expired"
	violates   outcome = "violates a constraint"
	lostAnswer outcome = "is executed, and its stream breaks"
	lostIdle   outcome = "is answered, and then its stream breaks"
	deposed    outcome = "is answered, and then the leader changes"
	outage     outcome = "is lost, and all nodes are down for a while"
	unheard    outcome = "stays in a paused node, and arrives late"
	slow       outcome = "stays in a node that the leader hears, and arrives late"
)

// modelCluster is the specification of three nodes for one client, as protocol.md gives it. Its data are the texts of
// the writes that it has stored, and a version that another client raises. A read returns the version that it sees.
//
// It answers on the goroutine of the request, so that a case is deterministic.
type modelCluster struct {
	path   *explore.Path
	adapts bool // sql.transactions is always-concurrent
	begun  time.Time

	mu sync.Mutex
	// faults is the number of attempts that may still have another outcome than an answer.
	faults    int
	term      uint64
	downUntil time.Time
	isUnheard [4]bool
	streams   []*modelStream
	sessions  map[string]*modelSession
	stored    []string
	// version is 1 until another client commits. wasRead reports that a transaction has read it.
	version int64
	wasRead bool
	// bases contains for each write of a transaction the version that the transaction saw when it committed.
	bases map[string]int64
	// rollbacks counts the Rollback frames that have reached a working transaction.
	rollbacks int
	late      []func()
	trace     []func() string
	// violations contains a message for each invariant that does not hold, by its format.
	violations map[string]string
}

// modelSession contains the last write of a session that is in the log.
type modelSession struct {
	seq       uint64
	result    *sqlpb.Error
	isExpired bool
	// requests contains the request for which the driver has used each write number.
	requests map[uint64]string
}

// backgroundKey marks the contexts of probes and questions.
type backgroundKey struct{}

// log adds a line to the trace. Few traces are printed, so it is formatted only then.
func (m *modelCluster) log(format string, args ...any) {
	at := time.Since(m.begun)
	m.trace = append(m.trace, func() string {
		return fmt.Sprintf("%6d ms  %s\n", at.Milliseconds(), fmt.Sprintf(format, args...))
	})
}

func (m *modelCluster) errorf(format string, args ...any) {
	m.violations[format] = fmt.Sprintf(format, args...)
}

func (m *modelCluster) String() string {
	var text strings.Builder
	for _, line := range m.trace {
		text.WriteString(line())
	}
	return text.String()
}

func (m *modelCluster) leader() uint64 { return 1 + (m.term-1)%3 }

var modelMembers = newFake(3).members()

func (m *modelCluster) dial(ctx context.Context, address string) (Stream, error) {
	s := &modelStream{modelCluster: m, node: uint64(address[1] - '0'), out: make(chan *sqlpb.ServerFrame, 8)}
	s.ctx, s.cut = context.WithCancel(context.Background())
	// Different durations keep the goroutines of the driver from continuing at the same instant.
	took := time.Duration(s.node) * 1009
	if s.ofProgram = ctx.Value(backgroundKey{}) == nil; s.ofProgram {
		took += time.Millisecond
	}
	if err := sleep(ctx, took); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Now().Before(m.downUntil) {
		return nil, errDown
	}
	m.streams = append(m.streams, s)
	return s, nil
}

// modelStream is both ends of a stream.
type modelStream struct {
	*modelCluster
	node      uint64
	ofProgram bool
	session   *modelSession
	tx        modelTx
	unflushed attemptFrames
	out       chan *sqlpb.ServerFrame
	ctx       context.Context
	cut       context.CancelFunc
}

type modelTx struct {
	state   sqlpb.Transaction
	begin   *sqlpb.Begin
	hasLock bool  // or its snapshot
	version int64 // that it sees, or zero without hasLock
	writes  []string
}

const (
	modelOpen   = sqlpb.Transaction_TRANSACTION_OPEN
	modelFailed = sqlpb.Transaction_TRANSACTION_FAILED
)

func (s *modelStream) Close() error { s.cut(); return nil }

func (s *modelStream) Err() error { return s.ctx.Err() }

func (s *modelStream) Send(frame proto.Message) error {
	s.unflushed = append(s.unflushed, frame.(*sqlpb.ClientFrame))
	return s.Err()
}

func (s *modelStream) Recv(frame proto.Message) error {
	if len(s.out) > 0 {
		frame.(*sqlpb.ServerFrame).Frame = (<-s.out).Frame
		return nil
	}
	select {
	case <-s.ctx.Done():
	case <-time.After(2 * time.Second): // the limit of a real stream for a silent node
	}
	return io.ErrUnexpectedEOF
}

func (s *modelStream) Flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	frames := s.unflushed
	s.unflushed = nil
	switch f := frames[0].Frame.(type) {
	case *sqlpb.ClientFrame_Cancel:
	case *sqlpb.ClientFrame_Hello:
		s.greet(string(f.Hello.Session))
	case *sqlpb.ClientFrame_Ping:
		s.out <- &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Pong{Pong: &sqlpb.Pong{Id: f.Ping.Id}}}
	case *sqlpb.ClientFrame_Control:
		id, heard := f.Control.Id, int64(1)
		if s.isUnheard[f.Control.Args[0][0]-'0'] {
			heard = 0
		}
		s.out <- columns(id, "heard", "pending", "busy")
		s.out <- rowsFrame(id, []any{heard, int64(0), int64(0)})
		s.out <- done(id, &sqlpb.Done{})
	default:
		s.attempt(frames)
	}
	return nil
}

func (s *modelStream) greet(id string) {
	switch {
	case !s.ofProgram:
		id = "background"
	case id == "":
		id = fmt.Sprint("session ", len(s.sessions)+1)
		s.sessions[id] = &modelSession{requests: make(map[uint64]string)}
		fallthrough
	default:
		s.log("  n%d opens %s", s.node, id)
	}
	s.session = s.sessions[id]
	s.out <- &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Welcome{Welcome: &sqlpb.Welcome{
		Version: 1, Node: s.node, Session: []byte(id), Leader: s.leader(), Members: modelMembers}}}
}

// attempt chooses the outcome of a request, which may follow the Begin of its transaction.
func (s *modelStream) attempt(frames attemptFrames) {
	request, o := frames[len(frames)-1], answered
	if s.faults > 0 {
		o = explore.Choose(s.path, s.outcomes(frames)...)
	}
	if o != answered {
		s.faults--
	}
	s.log("  n%d: %v %s", s.node, frames, o)
	if seq := seqOf(request); seq != 0 {
		if first, isUsed := s.session.requests[seq]; isUsed && first != textOf(request) {
			s.errorf("the write number %d is used for two requests", seq)
		}
		s.session.requests[seq] = textOf(request)
	}
	s.isUnheard[s.node] = o == unheard
	switch o {
	case outage:
		s.downUntil = time.Now().Add(430 * time.Millisecond)
		s.cut()
	case unheard, slow:
		s.late = append(s.late, func() { s.answer(frames, answered) })
	case lostAnswer:
		s.answer(frames, answered)
		s.cut()
	default:
		answers := s.answer(frames, o)
		if o == deposed {
			s.depose()
		}
		for _, frame := range answers {
			s.out <- frame
		}
		if o == lostIdle {
			s.cut()
		}
	}
}

// outcomes returns those that a real cluster can give to an attempt.
func (s *modelStream) outcomes(frames attemptFrames) []outcome {
	all := []outcome{answered, noQuorum, lostAnswer, lostIdle, deposed, outage, unheard, slow}
	begin, request := frames[0].GetBegin(), frames[len(frames)-1]
	x := request.GetExecute()
	switch {
	case begin.GetReadOnly(), x != nil && x.Seq == 0 && !x.InTransaction:
		all = append(all, stale)
	case begin != nil, x.GetSeq() != 0:
		all = append(all, busy, expired)
	case x != nil && !s.tx.hasLock:
		all = append(all, busy)
	}
	if begin.GetOnlyTerm() != 0 && !begin.ReadOnly || x.GetOnlyTerm() != 0 && x.Seq != 0 {
		all = append(all, otherTerm)
	}
	if isInsert(textOf(request)) || request.GetCommit() != nil && len(s.tx.writes) > 0 {
		all = append(all, violates)
	}
	return all
}

func (s *modelStream) depose() {
	s.term++
	if s.tx.hasLock && !s.tx.begin.ReadOnly {
		s.tx.state = modelFailed
	}
	moved := &sqlpb.Moved{Leader: s.leader(), Members: modelMembers}
	s.out <- &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Moved{Moved: moved}}
}

// answer executes the frames of an attempt.
func (s *modelStream) answer(frames attemptFrames, o outcome) (answers []*sqlpb.ServerFrame) {
	s.session.isExpired = s.session.isExpired || o == expired
	for _, frame := range frames {
		var refused *sqlpb.Error
		d := new(sqlpb.Done)
		switch f := frame.Frame.(type) {
		case *sqlpb.ClientFrame_Begin:
			d.Id, refused = f.Begin.Id, s.begin(f.Begin, o, d)
		case *sqlpb.ClientFrame_Execute:
			d.Id, refused = f.Execute.Id, s.execute(f.Execute, o)
			if isInsert(textOf(frame)) {
				d.Wrote, d.RowsAffected = true, 1
			} else if refused == nil && isVersionRead(textOf(frame)) {
				answers = append(answers, columns(d.Id, "version"), rowsFrame(d.Id, []any{s.visibleVersion()}))
			}
		case *sqlpb.ClientFrame_Commit:
			d.Id, refused = f.Commit.Id, s.commit(f.Commit.Seq, o)
		case *sqlpb.ClientFrame_Rollback:
			d.Id, refused = f.Rollback.Id, s.rollback(o)
		}
		d.Index = uint64(s.visibleVersion())
		d.Transaction = s.tx.state
		answer := done(d.Id, d)
		if refused != nil {
			refused.Id, refused.Transaction = d.Id, d.Transaction
			answer.Frame = &sqlpb.ServerFrame_Error{Error: refused}
		}
		answers = append(answers, answer)
	}
	return answers
}

// refusal returns the error of an outcome that executes nothing, or nil.
func (s *modelStream) refusal(o outcome) *sqlpb.Error {
	e := &sqlpb.Error{Retry: sqlpb.Retry_RETRY_SAME, Message: "it " + string(o)}
	switch {
	case s.session.isExpired:
		e.Class = sqlpb.Class_CLASS_SESSION
	case o == busy:
		e.Class = sqlpb.Class_CLASS_BUSY
	case o == stale:
		e.Class = sqlpb.Class_CLASS_STALE
	case o == noQuorum:
		e.Class = sqlpb.Class_CLASS_NO_QUORUM
	case o == otherTerm:
		s.term += 3
		e.Class, e.Term = sqlpb.Class_CLASS_NO_QUORUM, s.term
	default:
		return nil
	}
	return e
}

func rolledBack() *sqlpb.Error {
	return &sqlpb.Error{Class: sqlpb.Class_CLASS_NO_QUORUM, Retry: sqlpb.Retry_RETRY_TRANSACTION, Message: "rolled back"}
}

func violation() *sqlpb.Error {
	return &sqlpb.Error{
		Class: sqlpb.Class_CLASS_SQL, Retry: sqlpb.Retry_RETRY_NEVER, ExtendedCode: 787, Index: 1, Message: "foreign key",
	}
}

func (s *modelStream) begin(b *sqlpb.Begin, o outcome, d *sqlpb.Done) *sqlpb.Error {
	if s.tx.begin != nil {
		s.errorf("a Begin arrives within a transaction")
	}
	d.Adapted = b.Adaptable && s.adapts
	locks := b.ReadOnly || b.Immediate && !d.Adapted
	if locks || s.session.isExpired {
		if refused := s.refusal(o); refused != nil {
			return refused
		}
	}
	if !b.ReadOnly && !b.Concurrent && !d.Adapted {
		d.LockTerm = s.term
	}
	s.tx = modelTx{state: modelOpen, begin: b, hasLock: locks}
	if locks {
		s.tx.version = s.newestVersion()
	}
	return nil
}

func (s *modelStream) execute(x *sqlpb.Execute, o outcome) *sqlpb.Error {
	text, refused := x.Statements[0].Sql, s.refusal(o)
	if strings.HasSuffix(text, inTransactionMark) && !x.InTransaction {
		s.errorf("%q is sent outside of its transaction", text)
	}
	switch {
	case s.tx.begin == nil && x.InTransaction:
		return rolledBack()
	case refused != nil && !s.tx.hasLock, s.tx.begin == nil && x.Seq == 0:
		return refused
	case s.tx.begin == nil && o == violates:
		return s.store(x.Seq, violation())
	case s.tx.begin == nil:
		return s.store(x.Seq, nil, text)
	case refused != nil, s.tx.state == modelFailed:
		s.tx.state = modelFailed
		return rolledBack()
	}
	if !s.tx.hasLock {
		s.tx.hasLock = true
		s.tx.version = s.newestVersion()
	}
	switch {
	case isVersionRead(text):
		s.wasRead = true
	case !isInsert(text):
	case s.tx.begin.ReadOnly:
		return &sqlpb.Error{Class: sqlpb.Class_CLASS_DENIED, Code: codeReadOnly, Message: "read-only"}
	case o == violates:
		return violation()
	default:
		s.tx.writes = append(s.tx.writes, text)
	}
	return nil
}

// visibleVersion returns the version that the stream sees. It also serves as the index of the newest entry.
func (s *modelStream) visibleVersion() int64 { return cmp.Or(s.tx.version, s.version) }

// newestVersion returns the version for a new transaction. Another client may have committed since the last one. Only
// a program that has read the version can notice that, so no other case is tried. The other client commits at most
// once, because RunTx would retry each further conflict.
func (m *modelCluster) newestVersion() int64 {
	if m.wasRead && m.version == 1 && explore.Choose(m.path, false, true) {
		m.version++
		m.log("  another client commits version %d", m.version)
	}
	return m.version
}

func (s *modelStream) commit(seq uint64, o outcome) *sqlpb.Error {
	tx := s.tx
	if o == violates && tx.state == modelOpen {
		return violation()
	}
	s.tx = modelTx{}
	switch refused := s.refusal(o); {
	case tx.begin == nil && refused != nil:
		return refused
	case tx.begin == nil: // the driver asks for the result, which rules out a commit that is still on its way
		return s.store(seq, rolledBack())
	case refused != nil, tx.state == modelFailed:
		return rolledBack()
	case len(tx.writes) == 0:
		return nil
	}
	for _, text := range tx.writes {
		s.bases[text] = tx.version
	}
	return s.store(seq, nil, tx.writes...)
}

func (s *modelStream) rollback(o outcome) *sqlpb.Error {
	tx := s.tx
	s.tx = modelTx{}
	if len(tx.writes) > 0 && (tx.state == modelFailed || o == noQuorum) {
		return rolledBack()
	}
	if tx.state == modelOpen {
		s.rollbacks++
	}
	return nil
}

// store applies a log entry, unless its session has had this write number or a higher one.
func (s *modelStream) store(seq uint64, result *sqlpb.Error, writes ...string) *sqlpb.Error {
	if seq > s.session.seq {
		s.session.seq, s.session.result = seq, result
		s.stored = append(s.stored, writes...)
	}
	return s.session.result
}

// attemptFrames are the frames of one attempt.
type attemptFrames []*sqlpb.ClientFrame

// String ends with a checksum, so that the traces of two versions of the driver differ if any field does.
func (frames attemptFrames) String() string {
	var texts []string
	sum := crc32.NewIEEE()
	for _, frame := range frames {
		text := textOf(frame)
		if seq := seqOf(frame); seq != 0 {
			text += fmt.Sprint(" with number ", seq)
		}
		texts = append(texts, text)
		encoded, err := frame.MarshalVT()
		if err != nil {
			panic(err)
		}
		sum.Write(encoded)
	}
	return fmt.Sprintf("[%s] (%08x)", strings.Join(texts, "; "), sum.Sum32())
}

func seqOf(frame *sqlpb.ClientFrame) uint64 {
	return max(frame.GetExecute().GetSeq(), frame.GetCommit().GetSeq())
}

func textOf(frame *sqlpb.ClientFrame) string {
	switch f := frame.Frame.(type) {
	case *sqlpb.ClientFrame_Execute:
		return f.Execute.Statements[0].Sql
	case *sqlpb.ClientFrame_Begin:
		return "Begin"
	case *sqlpb.ClientFrame_Commit:
		return "Commit"
	}
	return "Rollback"
}

func isInsert(text string) bool { return strings.HasPrefix(text, "insert") }

func isVersionRead(text string) bool { return strings.HasPrefix(text, selectVersion) }
