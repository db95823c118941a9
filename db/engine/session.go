package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// A write is executed once, even if the client sends it several times. An entry contains the ID of its session, the
// number of the session's request (seq), the number of the write within the request (part), and a hash of the request
// (digest). For each session, the database contains these values and the result of its newest write: in _rsqld_results if
// the entry is recent (recent.go), otherwise in _rsqld_sessions. They are changed in the transaction of the write. An entry
// with the same values is not executed again: its result is the stored one. An entry with another request under the same
// number is rejected.
//
// A row is kept for at least SessionLifetime after the newest write of its session. The first half of a session ID is
// the age of the cluster when the session was created. If a session has no row, an entry is executed only within
// SessionLifetime after this time, because the row of an older session may have been removed. All times are ages of the
// cluster, which are the same on every replica and do not depend on clocks of nodes.
//
// If the first bit of a session ID is set, the ID is a hash of a key that the client has given to a single write. It
// contains no time. When its row has been removed, an entry with the same key is executed.

const (
	// SessionLifetime is the maximum time between the creation of a session and its first write, and the minimum time
	// for which the result of its newest write is kept.
	SessionLifetime = time.Hour
	// sweepInterval is the number of entries between two removals of expired rows.
	sweepInterval = 1024
	// sweepPeriod divides the age of the cluster. The first command of a database in each period removes expired rows too.
	sweepPeriod = 5 * time.Minute
)

// Errors of numbered writes. A rejected entry has changed nothing.
var (
	// ErrSessionExpired rejects a write of a session that has no row and is older than SessionLifetime.
	ErrSessionExpired = errors.New("the session has expired: open a new one")
	// ErrSessionAhead rejects the first write of a session whose creation time is in the future. The session was
	// created by a node whose entries were lost.
	ErrSessionAhead = errors.New("the session belongs to a part of the log that was lost: open a new one")
	// ErrSessionOrder rejects a write whose request is older than the newest one of the session.
	ErrSessionOrder = errors.New("the session has written under a higher number since: open a new one")
	// ErrNumberUsed rejects a request if the session has used its number for another request.
	ErrNumberUsed = errors.New("the session has used the number for another request: open a new one")
	// ErrResultGone is returned for a repeated write if a later write of the same request was executed.
	ErrResultGone = errors.New("the write was executed before, and of a request only the result of the newest write is kept")
)

// maxKnownSessions is the maximum length of sessionStatements.known.
const maxKnownSessions = 1 << 13

// sessionStatements contains the prepared statements for the table of sessions.
type sessionStatements struct {
	find, store, sweep *sqlite.Stmt
	// encoded is a reusable buffer for encoded results.
	encoded []byte
	// known caches parts of rows as of the open transaction. They are sufficient for the next write of a session, which
	// is the usual case.
	known map[[16]byte]knownSession
	// beginsPeriod reports whether the current command is the first one of a sweepPeriod.
	beginsPeriod bool
}

// knownSession is a cached part of a row.
type knownSession struct {
	write newestWrite
	age   int64
}

// newestWrite identifies the newest write of a session.
type newestWrite struct {
	seq    uint64
	part   uint32
	digest uint64 // 0 after an Abandon, which matches any request
}

// sessionRow contains the newest write of a session and its result.
type sessionRow struct {
	write newestWrite
	// entry is the index of the entry, and age the cluster's age at that entry.
	entry raft.Index
	age   int64
	// result is an encoded commandpb.StoredResult.
	result []byte
}

// precedes reports whether a command is a later write than the newest one.
func (n newestWrite) precedes(c *commandpb.Command) bool {
	return c.Seq > n.seq || c.Seq == n.seq && c.Part > n.part && c.Digest == n.digest
}

// isNext reports whether the cache shows that a command is the next write of its session.
func (s *sessionStatements) isNext(c *commandpb.Command, age int64) bool {
	row, known := s.known[[16]byte(c.Session)]
	return known && row.write.precedes(c) && age-row.age < int64(SessionLifetime)
}

// noteStored caches a stored row.
func (s *sessionStatements) noteStored(session []byte, row sessionRow) {
	if s.known == nil || len(s.known) >= maxKnownSessions {
		s.known = make(map[[16]byte]knownSession)
	}
	s.known[[16]byte(session)] = knownSession{row.write, row.age}
}

// clearKnown clears the cache. It must be called when rows may have been changed by a rollback.
func (s *sessionStatements) clearKnown() { s.known = nil }

// numbered reports whether a command is a numbered write of a session.
func numbered(c *commandpb.Command) bool { return len(c.Session) == 16 && c.Seq != 0 }

// recall returns the result of a command that must not be executed, because its session has executed it before or may
// have. Otherwise it returns nil. The time of the command must be set before.
func (w *writer) recall(index raft.Index, c *commandpb.Command) (*Result, error) {
	if !numbered(c) {
		return nil, nil
	}
	if err := w.own.recent.load(); err != nil {
		return nil, fmt.Errorf("reading recent results: %w", err)
	}
	recent := w.own.recent.of(c.Session)
	if recent == nil && w.own.session.isNext(c, w.state.age) {
		return nil, nil
	}
	return recall(recent, w.own.session.find, index, c, w.state.age)
}

// findSession returns the row of a session for recall.
const findSession = "SELECT seq, part, digest, entry, result FROM _rsqld_sessions WHERE id = ?"

// recall decides about a command by the newest write of its session and the age of the cluster. The newest write is recent
// or, if recent is nil or has no result, returned by the statement find. recall returns nil if the command must be executed.
func recall(recent record, find *sqlite.Stmt, index raft.Index, c *commandpb.Command, age int64) (*Result, error) {
	if recent != nil && (!recent.isLarge() || recent.row().write.precedes(c)) {
		return checkRepeated(index, c, recent.row())
	}
	if err := find.BindBlob(1, c.Session); err != nil {
		return nil, err
	}
	row, err := find.Step()
	if err != nil {
		_ = find.Reset() // it returns the same error
		return nil, err
	}
	var r *Result
	if row {
		r, err = checkRepeated(index, c, sessionRow{
			write: newestWrite{uint64(find.ColumnInt64(0)), uint32(find.ColumnInt64(1)), uint64(find.ColumnInt64(2))},
			entry: raft.Index(find.ColumnInt64(3)), result: find.ColumnRaw(4),
		})
	} else {
		r = checkNewSession(index, c, age)
	}
	return r, errors.Join(err, find.Reset())
}

// checkNewSession decides about a command whose session has no row.
func checkNewSession(index raft.Index, c *commandpb.Command, age int64) *Result {
	made := int64(binary.BigEndian.Uint64(c.Session))
	switch {
	case made < 0: // the hash of a key
		return nil
	case made > age:
		return refusedResult(index, ErrSessionAhead)
	case age-made >= int64(SessionLifetime):
		return refusedResult(index, ErrSessionExpired)
	}
	return nil
}

// checkRepeated decides about a command whose session has written before.
func checkRepeated(index raft.Index, c *commandpb.Command, row sessionRow) (*Result, error) {
	newest := row.write
	_, abandons := c.Body.(*commandpb.Command_Abandon)
	switch {
	case newest.precedes(c):
		return nil, nil
	case c.Seq < newest.seq:
		return refusedResult(index, ErrSessionOrder), nil
	case c.Digest != newest.digest && newest.digest != 0 && !abandons:
		return refusedResult(index, ErrNumberUsed), nil
	case c.Part != newest.part:
		return refusedResult(index, ErrResultGone), nil
	}
	r, err := decodeResult(row.result)
	if err != nil {
		return nil, fmt.Errorf("reading the result of a session's newest write: %w", err)
	}
	r.Index, r.Repeated = row.entry, true
	return r, nil
}

func refusedResult(index raft.Index, err error) *Result {
	r := &Result{Index: index, Err: err, Repeated: true}
	r.Code, r.Extended = codes(err)
	return r
}

// Recall returns the result that an entry with this session, number and digest would have now without being executed.
// It returns nil if the entry would be executed.
func (e *Engine) Recall(session [16]byte, seq, digest uint64) (*Result, error) {
	return e.classifier.recall(&commandpb.Command{Session: session[:], Seq: seq, Digest: digest}, e.Age())
}

// IsNew reports whether a session is so new that it cannot have expired.
func (e *Engine) IsNew(session [16]byte) bool {
	return checkNewSession(0, &commandpb.Command{Session: session[:]}, e.Age()) == nil
}

// storeResult stores the result of a command in its transaction, also if the command failed.
func (w *writer) storeResult(c *commandpb.Command, r *Result) error {
	if r.Repeated || !numbered(c) || errors.Is(r.Err, ErrHeavy) {
		return nil
	}
	encoded, err := appendResult(w.own.session.encoded[:0], r)
	if err != nil {
		return fmt.Errorf("encoding the result of a session's write: %w", err)
	}
	w.own.session.encoded = encoded
	if encoded, err = w.boundResult(c.Session, encoded); err != nil {
		return fmt.Errorf("making room for the result of a session's write: %w", err)
	}
	row := sessionRow{newestWrite{c.Seq, c.Part, c.Digest}, r.Index, w.state.age, encoded}
	if isLarge := w.own.recent.put(w.state.nextPlace(), c.Session, row).isLarge(); !isLarge {
		return nil
	}
	return w.storeRow(c.Session, row)
}

// makeRoom empties the record of the next entry in the ring of recent results. The old result moves to _rsqld_sessions if it is
// still the newest of its session.
func (w *writer) makeRoom() error {
	recent := &w.own.recent
	if err := recent.load(); err != nil {
		return fmt.Errorf("reading recent results: %w", err)
	}
	place := w.state.nextPlace()
	old := recent.recordAt(place)
	if old.row().entry == 0 {
		return nil
	}
	session := old.session()
	if newest, known := recent.newest[session]; known && newest == place && !old.isLarge() {
		if err := w.storeRow(session[:], old.row()); err != nil {
			return err
		}
	}
	recent.remove(place)
	return nil
}

// storeRow writes the row of a session in _rsqld_sessions.
func (w *writer) storeRow(session []byte, row sessionRow) error {
	store := w.own.session.store
	for i, v := range [...]int64{int64(row.write.seq), int64(row.write.part), int64(row.write.digest), int64(row.entry), row.age} {
		if err := store.BindInt64(i+2, v); err != nil {
			return err
		}
	}
	if err := errors.Join(store.BindBlob(1, session), store.BindBlob(7, row.result)); err != nil {
		return err
	}
	if err := once(store); err != nil {
		return err
	}
	w.own.session.noteStored(session, row)
	return nil
}

// passEntry updates the times for a command, and notes whether it is the first one of a sweepPeriod.
func (w *writer) passEntry(entry decodedEntry) {
	before := w.state.age
	w.state.passEntry(entry)
	w.own.session.beginsPeriod = w.state.age/int64(sweepPeriod) != before/int64(sweepPeriod)
}

// sweep removes expired results. It does so at the same entries on every replica.
func (w *writer) sweep(entry decodedEntry) error {
	isDue := entry.command != nil && w.own.session.beginsPeriod && w.follows(limitedContent)
	if !isDue && (w.state.entries+1)%sweepInterval != 0 {
		return nil
	}
	oldest := w.state.age - int64(SessionLifetime)
	for place := range recentEntries {
		if row := w.own.recent.recordAt(place).row(); row.entry != 0 && row.age < oldest {
			w.own.recent.remove(place)
		}
	}
	stmt := w.own.session.sweep
	if err := stmt.BindInt64(1, oldest); err != nil {
		return err
	}
	return once(stmt)
}

// RecalledError is a stored error of this package. Stored errors of SQLite are returned as *sqlite.Error.
type RecalledError struct {
	// Kind is the type of the original error.
	Kind    commandpb.StoredError_Kind
	Message string
}

func (e *RecalledError) Error() string { return e.Message }

// appendResult appends the encoding of a StoredResult, which is the same on all nodes.
func appendResult(dst []byte, r *Result) ([]byte, error) {
	stored := encodeResult(r)
	if slices.ContainsFunc(r.Statements, func(s StatementResult) bool { return len(s.Columns) > 0 }) {
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, stored) // it checks that the names are UTF-8
	}
	size := stored.SizeVT()
	dst = slices.Grow(dst, size)[:len(dst)+size]
	_, err := stored.MarshalToSizedBufferVT(dst[len(dst)-size:])
	return dst, err
}

func encodeResult(r *Result) *commandpb.StoredResult {
	stored := new(commandpb.StoredResult)
	if r.Session != nil {
		stored.SessionValues = r.Session.Message()
	}
	if r.Err != nil {
		stored.Error = encodeError(r)
		return stored
	}
	room := MaxResultBytes
	for _, s := range r.Statements {
		if len(s.Rows) > room {
			s.dropRows()
		}
		room -= len(s.Rows)
		one := &commandpb.StoredStatement{
			RowsAffected: s.RowsAffected, LastInsertId: s.LastInsertID, Rows: s.Rows, RowCount: uint32(s.RowCount), RowsDropped: s.RowsDropped,
		}
		for _, c := range s.Columns {
			one.Columns = append(one.Columns, &commandpb.StoredColumn{Name: c.Name, DeclaredType: c.DeclaredType})
		}
		stored.Statements = append(stored.Statements, one)
	}
	return stored
}

func encodeError(r *Result) *commandpb.StoredError {
	stored := &commandpb.StoredError{Code: int32(r.Code), Extended: int32(r.Extended), Message: []byte(r.Err.Error()), Offset: -1,
		Statement: uint32(r.Statement), Sql: []byte(r.SQL)}
	var (
		fromSQLite *sqlite.Error
		policy     *PolicyError
		limit      *LimitError
		argument   *ArgumentError
	)
	switch {
	case errors.As(r.Err, &fromSQLite):
		stored.Kind, stored.Message, stored.Offset = commandpb.StoredError_KIND_SQL, []byte(fromSQLite.Message), int32(fromSQLite.Offset)
	case errors.As(r.Err, &policy):
		stored.Kind = commandpb.StoredError_KIND_POLICY
	case errors.As(r.Err, &limit):
		stored.Kind = commandpb.StoredError_KIND_LIMIT
	case errors.As(r.Err, &argument):
		stored.Kind = commandpb.StoredError_KIND_ARGUMENT
	}
	return stored
}

func decodeResult(b []byte) (*Result, error) {
	stored := new(commandpb.StoredResult)
	if err := proto.Unmarshal(b, stored); err != nil {
		return nil, err
	}
	r := new(Result)
	if stored.SessionValues != nil {
		session := decodeSessionValues(stored.SessionValues, SessionValues{})
		r.Session = &session
	}
	if e := stored.Error; e != nil {
		r.Code, r.Extended, r.Statement, r.SQL = int(e.Code), int(e.Extended), int(e.Statement), string(e.Sql)
		if r.Err = error(&RecalledError{e.Kind, string(e.Message)}); e.Kind == commandpb.StoredError_KIND_SQL {
			r.Err = &sqlite.Error{Code: r.Code, Extended: r.Extended, Message: string(e.Message), Offset: int(e.Offset)}
		}
		return r, nil
	}
	for _, s := range stored.Statements {
		one := StatementResult{
			RowsAffected: s.RowsAffected, LastInsertID: s.LastInsertId, Rows: s.Rows, RowCount: int(s.RowCount), RowsDropped: s.RowsDropped,
		}
		for _, c := range s.Columns {
			one.Columns = append(one.Columns, Column{c.Name, c.DeclaredType})
		}
		r.add(one)
	}
	return r, nil
}
