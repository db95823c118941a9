package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/balance"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// MaxKey is the maximum length of Request.Key in bytes.
const MaxKey = 512

// Request is SQL text with one or several statements, and the arguments of all of them.
type Request struct {
	SQL string
	// Args are positional arguments or [sql.NamedArg]. Their types are nil, integers, floats, bool, string, []byte and
	// [time.Time].
	Args []any
	// Statements replaces SQL and Args by several texts, each with its own arguments. They cannot begin or end a
	// transaction. If the request is atomic, they are one, also if there is only one text.
	Statements []Statement
	// Level is the consistency level of reads. If it is empty, the level of the session applies.
	Level Level
	// MaxStaleness replaces [Config.MaxStaleness] if it is not zero.
	MaxStaleness time.Duration
	// Acknowledged weakens LevelLinearizable while the nodes execute a long write: a read does not wait for it, and returns all
	// writes that were acknowledged before. It may then miss that write although an earlier read has returned it.
	Acknowledged bool
	// Atomic executes all statements as one write, or none of them.
	Atomic bool
	// ReadOnly makes the node refuse statements that write.
	ReadOnly bool
	// Heavy says that the request writes for a long time. The leader then executes it on a private copy of the changed pages
	// first, as it does with every write that exceeds the budget of an ordinary log entry. This saves the attempt to
	// execute it as an ordinary entry.
	Heavy bool
	// Key identifies a write that several sessions may send, for example after the loss of an answer. For at least
	// [SessionLifetime] after the write, the cluster does not execute another write of the same user with this key, but
	// returns the result of the first one. If the request differs from the first one, the error is [ErrProtocol]. The
	// request must be atomic or a single statement. In a transaction, and for reads, the key has no effect.
	Key string
}

// Execute sends a request and waits for the first frame of the answer. After an error there are no results.
//
// If ctx ends, also while the Results are read, the node cancels the request and the session continues. Execute repeats
// a request that was not executed: on another node if its node cannot be reached, lags or is cut off, and for
// [NoQuorumPatience] if there is no quorum. It repeats a request whose answer was lost if the request only reads, or if it is a single write, which the
// cluster recognizes by its number. Otherwise the error is [ErrOutcomeUnknown].
func (c *Conn) Execute(ctx context.Context, r Request) (*Results, error) {
	if err := r.check(); err != nil {
		return nil, protocolError("%v", err)
	}
	if r.Statements == nil {
		if results, err := c.control(ctx, r); results != nil || err != nil {
			return results, err
		}
	}
	return c.execute(ctx, r)
}

// execute executes a request that neither begins nor ends a transaction.
func (c *Conn) execute(ctx context.Context, r Request) (*Results, error) {
	statements, err := r.pack(c.connector.config.TimeFormat)
	if err != nil {
		return nil, err
	}
	packed := packedRequest{
		statements: statements, single: len(statements) == 1 && r.all(isSingle), reads: r.ReadOnly || r.all(sqltext.IsSelect),
		level: cmp.Or(r.Level, c.isolation, c.level), maxStaleness: cmp.Or(r.MaxStaleness, c.connector.config.MaxStaleness),
		acknowledged: r.Acknowledged, atomic: r.Atomic, readOnly: r.ReadOnly, heavy: r.Heavy, key: r.Key,
	}
	if c.journal != nil {
		return c.journal.execute(ctx, packed)
	}
	return packed.execute(ctx, c)
}

// packedRequest is a Request with its defaults, which refers to no memory of the caller.
type packedRequest struct {
	statements   []*sqlpb.Statement
	key          string
	level        Level
	maxStaleness time.Duration
	// single and reads are the fields of a call.
	single, reads, acknowledged, atomic, readOnly, heavy bool
}

// execute executes the request without recording it.
func (r packedRequest) execute(ctx context.Context, c *Conn) (*Results, error) {
	within, begin, err := c.useTransaction(ctx)
	if err != nil {
		return nil, err
	}
	call := &call{conn: c, single: r.single, reads: r.reads, atomic: r.atomic, transacts: true, within: within, begin: begin}
	call.failover = failover{left: maxMoves, begin: begin}
	if call.reads {
		c.reads++
	}
	inTransaction := within || begin != nil
	call.writes = !call.reads
	call.numbered = call.writes && !inTransaction
	call.reads = call.reads || begin != nil // a transaction whose first answer is lost has no effect
	if r.key != "" && call.numbered && !call.repeatable() {
		return nil, protocolError("a request with a key must be atomic or a single statement")
	}
	wanted := cmp.Or(r.level, c.connector.config.Level)
	call.frame = func(ctx context.Context, id uint64) *sqlpb.ClientFrame {
		if !call.begun { // a repeated request must be identical
			call.values, call.begun = c.values, true
		}
		f := new(executeFrame)
		f.execute = sqlpb.Execute{
			Id: id, Statements: r.statements, Atomic: r.atomic, Level: levels[r.level], Seq: call.seq, TimeoutMs: c.timeoutMs(ctx),
			MaxStalenessMs: milliseconds(r.maxStaleness), ReadOnly: r.readOnly, Heavy: r.heavy, InTransaction: inTransaction,
			Repeated: call.unknown != nil, SessionValues: call.values, Key: r.key, Acknowledged: r.acknowledged,
		}
		if wanted == LevelSession {
			f.execute.MinIndex = c.Index()
		}
		f.frame.Frame, f.kind.Execute, f.frame.WaitMs = &f.kind, &f.execute, c.waitMs(ctx)
		return &f.frame
	}
	results, err := call.run(ctx)
	if err != nil && call.begin != nil { // the transaction has not begun
		c.tx = txStatus{state: TxOpen, unused: begin, unsent: true}
	} else if call.writes && c.tx.state == TxOpen && !c.tx.readOnly {
		c.tx.provisional = true
	}
	return results, err
}

// executeFrame is a frame with an Execute in one allocation.
type executeFrame struct {
	frame   sqlpb.ClientFrame
	kind    sqlpb.ClientFrame_Execute
	execute sqlpb.Execute
}

// idempotentVerbs are the control commands that may be executed twice.
var idempotentVerbs = map[string]bool{"nodes": true, "status": true, "leader": true, "health": true, "sessions": true, "time": true, "prepare": true, "backup": true, "dump": true, "changes": true,
	"upload": true} // a part that arrives twice is stored once

// longVerbs are the control commands whose duration depends on the size of the database. Only the caller's context
// bounds them, not Config.Timeout.
var longVerbs = map[string]bool{"backup": true, "dump": true, "restore": true, "changes": true, "verify": true}

// Control sends an administrative command to the node. Its results are rows, like those of a statement. Arguments are
// text in UTF-8, except for the content of a file.
func (c *Conn) Control(ctx context.Context, verb string, args ...string) (*Results, error) {
	call := &call{conn: c, single: true, reads: idempotentVerbs[verb]}
	call.failover.toVoter = c.tx.state == TxNone
	if c.tx.state == TxNone && !localVerbs[verb] {
		call.failover.left = maxMoves
	}
	call.frame = func(ctx context.Context, id uint64) *sqlpb.ClientFrame {
		control := wire.NewControl(id, verb, args...)
		frame := &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Control{Control: control}}
		control.TimeoutMs = deadlineMs(ctx)
		if !longVerbs[verb] {
			control.TimeoutMs, frame.WaitMs = c.timeoutMs(ctx), c.waitMs(ctx)
		}
		return frame
	}
	return call.run(ctx)
}

// call is a request in progress.
type call struct {
	conn *Conn
	// reads is set if the request changes nothing or may be executed twice. It may be repeated without a write number.
	reads bool
	// writes is set if the statements of the request may write, also in a transaction.
	writes bool
	// single is set if the text has one statement, atomic if all statements are one write.
	single, atomic bool
	// within is set if the request is part of a transaction, which ends with the stream.
	within bool
	// begin contains the options of the transaction that the request begins, or nil if the transaction has begun. Until then the
	// request may be repeated. beginID is the number of the Begin, which precedes the request.
	begin   *TxOptions
	beginID uint64
	// transacts is set if the answer reports the state of the Conn's transaction.
	transacts bool
	// repeatTimeout is how long a write whose answer was lost is repeated. Zero selects RepeatPatience.
	repeatTimeout time.Duration
	// numbered is set if the request needs a write number. The number stays the same when the request is repeated.
	numbered bool
	seq      uint64 // the write number; zero before it is assigned
	// unknown is the reason why it is not known whether the request was executed; nil while that is known.
	unknown *Error
	// lostAt is when the first answer was lost. The request may have run for any time before.
	lostAt time.Time
	// moves counts the changes of node or session.
	moves int
	// failover is zero if the request stays at a node that refuses it.
	failover failover
	// streamLost is set if the last attempt ended with the loss of its stream.
	streamLost bool
	// frame returns the frame of an attempt, which contains the remaining time.
	frame func(ctx context.Context, id uint64) *sqlpb.ClientFrame
	// values are the session's values at the first attempt of an Execute, which sets begun.
	values *sqlpb.SessionValues
	begun  bool

	id     uint64 // of the current attempt
	node   string // name or address, for errors
	cancel canceller

	// The following fields are parts of the call so that they need no allocation of their own.
	results Results
	queue   [1]*sqlpb.ServerFrame // results.queue at the beginning
	first   sqlpb.ServerFrame     // the first frame of the answer
	current sqlpb.ServerFrame     // a later frame
}

// run sends the request, and repeats it while that is safe and can succeed.
func (r *call) run(ctx context.Context) (*Results, error) {
	if ctx.Err() != nil {
		return nil, r.finalError(ctx, contextEnded(ctx), nil)
	}
	defer func() {
		r.conn.outcomePending = false
		r.conn.database.endRequest()
	}()
	for begun := time.Now(); ; {
		frame, err := r.attempt(ctx)
		if err == nil {
			return r.newResults(frame)
		}
		var refused *Error
		if errors.As(err, &refused) && refused.Class == ClassOutcomeUnknown && r.repeatable() && (r.streamLost || refused.Retry == RetrySame) {
			unknown := *refused
			unknown.Retry = RetryNever // the caller cannot repeat it with the same number
			r.unknown, r.conn.outcomePending = &unknown, true
			if r.lostAt.IsZero() {
				r.lostAt = time.Now()
			}
		}
		if r.failOver(ctx, refused) || r.leaveDropped(err) {
			continue
		}
		if ctx.Err() != nil || !r.shouldRepeat(refused, begun) || r.prepareRepeat(ctx, refused) != nil {
			return nil, r.finalError(ctx, err, refused)
		}
	}
}

// repeatable reports whether the request may be repeated although it may have been executed. This requires a write
// number and a single write, because the cluster executes a number once.
func (r *call) repeatable() bool { return r.numbered && (r.atomic || r.single) }

// shouldRepeat reports whether to repeat the request after a failed attempt. refused is nil if no node answered.
func (r *call) shouldRepeat(refused *Error, begun time.Time) bool {
	switch {
	case r.within:
		return false
	case r.unknown != nil:
		known := refused != nil && !r.streamLost && (refused.isFinal() || refused.Retry != RetrySame || refused.Class == ClassSession)
		return !known && time.Since(cmp.Or(r.lostAt, begun))+NoQuorumPause < cmp.Or(r.repeatTimeout, RepeatPatience)
	case refused == nil || refused.Retry != RetrySame:
		return false
	case refused.Class == ClassNoQuorum:
		return time.Since(begun)+NoQuorumPause < NoQuorumPatience
	case refused.Class == ClassShuttingDown, refused.Class == ClassSession:
		r.moves++
		return r.moves <= maxMoves
	}
	return false
}

// prepareRepeat waits before the next attempt. The next attempt uses another node if this one is stopping, or if the
// result of a write is not known: this node may be isolated together with the leader that received the write.
func (r *call) prepareRepeat(ctx context.Context, refused *Error) error {
	if refused != nil && refused.Class == ClassSession {
		r.conn.discardSession()
		return nil
	}
	stops := refused != nil && refused.Class == ClassShuttingDown
	if stops {
		r.conn.avoid(balance.Lost)
	}
	if stops || r.unknown != nil {
		r.conn.closeStream()
	}
	if stops && r.unknown == nil {
		return nil
	}
	return sleep(ctx, NoQuorumPause)
}

// finalError returns the error of a request that is not repeated.
func (r *call) finalError(ctx context.Context, err error, refused *Error) error {
	if refused != nil && refused.Class == ClassSession {
		r.conn.discardSession()
	}
	switch {
	case r.unknown == nil, refused.isFinal():
		return err
	case causeOf(ctx) != nil:
		r.unknown.cause = causeOf(ctx)
	case refused != nil && refused.Class == ClassNoDatabase:
		r.unknown.Message += "; " + refused.Message
	}
	return r.unknown
}

// maxMoves bounds how often one request changes its node or session.
const maxMoves = 3

// sleep waits for d. It returns an error if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// attempt sends the request once and returns the first frame of its answer. If the answer is lost, the error has
// RetrySame for an idempotent request, and ClassOutcomeUnknown for any other.
func (r *call) attempt(ctx context.Context) (*sqlpb.ServerFrame, error) {
	c := r.conn
	r.streamLost = false
	if err := c.ensureReady(ctx); err != nil {
		if ctx.Err() != nil {
			return nil, contextEnded(ctx)
		}
		return nil, err
	}
	r.node = c.name()
	if r.begin != nil {
		c.request++
		r.beginID = c.request
	}
	c.request++
	r.id = c.request
	if r.seq == 0 && r.numbered {
		c.seq++
		r.seq = c.seq
	}
	if err := r.send(ctx); err != nil {
		return nil, err
	}
	frame, err := r.receive(&r.first)
	if err == nil && frame.GetError() != nil {
		refused := wireError(frame.GetError())
		c.connector.observeIndex(refused.index)
		if frame.GetError().Id != 0 {
			r.updateTransaction(frame.GetError().Transaction, refused)
			r.updateValues(frame.GetError().SessionValues)
		}
		err = refused
		r.cancel.end()
	}
	if err != nil {
		return nil, r.failed(ctx, err)
	}
	return frame, nil
}

// send sends the request, after the Begin of its transaction if it has one.
func (r *call) send(ctx context.Context) error {
	c, request := r.conn, r.frame(ctx, r.id)
	if c.answeredHere(request) {
		r.cancel.end() // there is nothing to cancel
		return nil
	}
	c.watchProgress(ctx, request)
	r.limitLag(request)
	r.cancel.start(ctx, c, r.id)
	frames := []*sqlpb.ClientFrame{request}
	if r.begin != nil {
		frames = []*sqlpb.ClientFrame{c.beginFrame(ctx, r.beginID, r.begin), request}
	}
	err := c.send(c.stream, frames...)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, wire.ErrFrameTooLarge):
		r.cancel.end() // the request was not sent
		if r.begin != nil {
			c.closeStream() // which contains the Begin
		}
		return &Error{Class: ClassTooLarge, Retry: RetryNever, Offset: -1, cause: err,
			Message: fmt.Sprintf("the request is too large: %v; send it in parts", err)}
	}
	c.closeStream() // the node may have received the whole frame
	return r.streamError(ctx, err)
}

func (c *Conn) name() string {
	if name := c.NodeName(); name != "" {
		return name
	}
	return c.address
}

// receive receives the next frame of this request's answer into frame, and returns it. If the Begin of the transaction has
// failed, it returns this error in place of that of the request.
func (r *call) receive(frame *sqlpb.ServerFrame) (*sqlpb.ServerFrame, error) {
	var refused *sqlpb.ServerFrame_Error
	for {
		frame, err := r.conn.receive(frame)
		if err != nil {
			return nil, err
		}
		switch id := frameID(frame); {
		case id == r.id:
			if refused != nil {
				frame.Frame = refused
			}
			return frame, nil
		case r.begin != nil && id == r.beginID:
			if failed, is := frame.Frame.(*sqlpb.ServerFrame_Error); is {
				refused = failed
				continue
			}
			r.begin, r.within = nil, true
			r.updateTransaction(frame.GetDone().GetTransaction(), nil)
		case id > r.id:
			r.conn.closeStream()
			return nil, protocolError("the node answered request %d, but the last request is %d", id, r.id)
		}
		// Skip the late answer to a ping whose context has ended.
	}
}

func frameID(frame *sqlpb.ServerFrame) uint64 {
	switch f := frame.Frame.(type) {
	case *sqlpb.ServerFrame_Columns:
		return f.Columns.Id
	case *sqlpb.ServerFrame_Rows:
		return f.Rows.Id
	case *sqlpb.ServerFrame_Done:
		return f.Done.Id
	case *sqlpb.ServerFrame_Error:
		return f.Error.Id
	case *sqlpb.ServerFrame_Pong:
		return f.Pong.Id
	}
	return 0
}

// failed returns the error of an attempt from an error of the node or of the stream.
func (r *call) failed(ctx context.Context, err error) error {
	var refused *Error
	if !errors.As(err, &refused) {
		return r.streamError(ctx, err)
	}
	if refused.Class == ClassCancelled || refused.Class == ClassOutcomeUnknown || refused.Class == ClassBusy {
		refused.cause = causeOf(ctx)
	}
	if r.conn.stream != nil || refused.Retry == RetrySame || r.reads && refused.Class == ClassProtocol {
		return refused
	}
	return r.streamError(ctx, refused) // the node ended the session during the request
}

// streamError returns the error of a request whose stream broke.
func (r *call) streamError(ctx context.Context, cause error) error {
	r.cancel.end()
	r.streamLost = true
	r.conn.avoid(balance.Lost)
	switch {
	case r.within:
		return r.conn.loseTransaction(r.node, cmp.Or(causeOf(ctx), cause))
	case ctx.Err() == nil:
		return lost(r.node, !r.reads, cause)
	case r.reads:
		return contextEnded(ctx)
	default:
		return lost(r.node, true, context.Cause(ctx))
	}
}

// newResults returns the results that begin with a frame.
func (r *call) newResults(first *sqlpb.ServerFrame) (*Results, error) {
	r.queue[0] = first
	r.results = Results{call: r, queue: r.queue[:], more: true}
	r.conn.streaming = &r.results
	return &r.results, r.results.track(first)
}

// checkText returns an error if a text is not valid UTF-8, which frames require.
func checkText(text string) error {
	valid := strings.ToValidUTF8(text, "")
	if valid == text {
		return nil
	}
	at := 0
	for at < len(valid) && valid[at] == text[at] {
		at++
	}
	return fmt.Errorf("byte %d of the text is not valid UTF-8: convert the text, or pass the value as an argument", at+1)
}

// isSingle reports whether text has at most one statement.
func isSingle(text string) bool {
	_, rest := sqltext.Split(text)
	return rest == ""
}
