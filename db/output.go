package db

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/store"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	// rowsFrameBytes is the size at which a frame of rows is sent.
	rowsFrameBytes = 64 << 10
	// maxRowBytes is the maximum size of a packed row.
	maxRowBytes = engine.MaxRowBytes
	// stallGrace is how long a client may leave the rows of an ended read unread. After that its session is closed,
	// because the read occupies one of the shared readers and holds a snapshot, which prevents checkpoints of SQLite's
	// WAL.
	stallGrace = 2 * time.Second
	// receiveTimeout is how long the client of a backup, a dump or the change feed may take to receive a frame. After that
	// its session is closed, because it occupies disk space or a place of other clients.
	receiveTimeout = time.Minute
	// gatheredBytes is the size of an answer that is certainly buffered without waiting for the client. columnOverhead
	// is the size of a column in it without its names.
	gatheredBytes  = 16 << 10
	columnOverhead = 16
	// stalledCode is the code with which the stream of such a session is cancelled.
	stalledCode = 2
)

// output converts the results of statements to frames. It implements engine.Sink.
type output struct {
	session *session
	request uint64
	rows    sqlpb.Rows
	sent    int64        // number of rows of the request
	failed  *fault.Error // the error of sending a frame
	// bounded makes receiveTimeout apply.
	bounded bool
	// extraTime extends receiveTimeout while a large row is sent.
	extraTime time.Duration
	// reading is the context of the current read. The read ends at the latest at deadline.
	reading  context.Context
	deadline time.Time
	// gathered is the number of bytes of rows and names that may be buffered in the stream. When it exceeds
	// gatheredBytes, watch sets unwatch, which ends the watch of the read.
	gathered int
	unwatch  func()
}

// Columns implements engine.Sink.
func (o *output) Columns(columns []engine.Column) error {
	size := 0
	for _, c := range columns {
		size += len(c.Name) + len(c.DeclaredType) + columnOverhead
	}
	if size > maxRowBytes {
		o.failed = fault.TooLarge("the names of the columns have %d bytes and may have %d (limit max_row): shorten them with AS", size, maxRowBytes)
		return o.failed
	}
	if err := o.hold(size); err != nil {
		return err
	}
	o.gathered += size
	return o.send(&sqlpb.ServerFrame{Frame: new(columnsMessage).set(o.request, columns)}, false)
}

// Row implements engine.Sink. row is packed and valid until Row returns.
func (o *output) Row(row []byte) error {
	if len(row) > maxRowBytes {
		o.failed = fault.TooLarge("a row of %d bytes exceeds the maximum of %d (limit max_row): select its values in parts with substr()", len(row), maxRowBytes)
		return o.failed
	}
	if err := o.hold(len(row)); err != nil {
		return err
	}
	return o.add(row)
}

// hold takes memory for a frame of a size in bytes until the request ends.
func (o *output) hold(size int) error {
	if size > transport.SmallFrame {
		o.watch() // the client may have to read other answers first
		if o.failed = o.session.holdMemory(o.context(), size); o.failed != nil {
			return o.failed
		}
	}
	return nil
}

// add sends or buffers a row whose memory is counted.
func (o *output) add(row []byte) error {
	if len(row) > largeRowBytes {
		return o.sendLarge(row)
	}
	o.rows.Packed = append(o.rows.Packed, row...)
	o.rows.Count++
	o.sent++
	if len(o.rows.Packed) < rowsFrameBytes {
		return nil
	}
	return o.flush(true)
}

// sendColumns begins a result whose columns have only names.
func (o *output) sendColumns(names ...string) error {
	columns := make([]engine.Column, len(names))
	for i, name := range names {
		columns[i].Name = name
	}
	return o.Columns(columns)
}

// sendRow sends a row without waiting for further ones.
func (o *output) sendRow(values ...any) error {
	if err := o.Row(wire.AppendRow(nil, values)); err != nil {
		return err
	}
	return o.flush(true)
}

// context returns the context that limits the waits of the output.
func (o *output) context() context.Context {
	if o.reading != nil {
		return o.reading
	}
	return o.session.stream.Context()
}

// flush sends the buffered rows.
func (o *output) flush(now bool) error {
	if o.rows.Count == 0 {
		return nil
	}
	err := o.sendPacked(o.rows.Packed, o.rows.Count, now)
	o.rows.Packed, o.rows.Count = o.rows.Packed[:0], 0
	return err
}

// send sends a frame. If now is false, the frame is buffered until a later frame is flushed.
func (o *output) send(frame *sqlpb.ServerFrame, now bool) error {
	if now || o.gathered > gatheredBytes {
		o.watch() // the client may have to read something first
	}
	s := o.session
	if o.bounded {
		defer time.AfterFunc(receiveTimeout+o.extraTime, func() { s.stream.Cancel(stalledCode) }).Stop()
	}
	s.out.Lock()
	defer s.out.Unlock()
	err := s.stream.Send(frame)
	if err == nil && now {
		err = s.stream.Flush()
	}
	switch {
	case errors.Is(err, wire.ErrFrameTooLarge):
		o.failed = fault.TooLarge("%v", err)
	case err != nil:
		o.failed = fault.Protocol("sending rows: %v", err)
	}
	return err
}

// finish ends the result of a statement. It keeps the statement's Done until it is known whether another statement
// follows.
func (e *execution) finish(done *sqlpb.Done) *fault.Error {
	if err := e.release(); err != nil {
		return err
	}
	done.Id, done.Transaction, done.SessionValues = e.request.Id, e.state(), e.changedValues()
	e.last = &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Done{Done: done}}
	e.done++
	if done.Wrote {
		e.wrote++
		e.rows += done.RowsAffected
	}
	return nil
}

// release sends the Done that finish has kept, because another frame follows.
func (e *execution) release() *fault.Error {
	if e.last == nil {
		return nil
	}
	e.last.GetDone().More = true
	err := e.session.send(e.last)
	e.last = nil
	return err
}

// watch limits the time that an ended read waits for a client that does not read its rows.
func (o *output) watch() {
	if o.reading != nil && o.unwatch == nil {
		o.unwatch = o.session.limitStall(o.reading, o.deadline)
	}
}

// begin starts a read that is limited by ctx and holds a snapshot for at most within. The caller calls ended when the
// read has ended.
func (o *output) begin(ctx context.Context, within time.Duration) (ended func()) {
	o.reading, o.deadline = ctx, time.Now().Add(within)
	return func() {
		if o.unwatch != nil {
			o.unwatch()
		}
		o.reading, o.unwatch = nil, nil
	}
}

// read executes a read statement on this node.
func (e *execution) read(ctx context.Context, sql string, args []byte) *fault.Error {
	if err := e.release(); err != nil {
		return err
	}
	if err := e.waitFresh(ctx); err != nil {
		return err
	}
	if e.request.Atomic && !isSingleStatement(e.request.Statements) {
		if e.pin == nil {
			var failed *fault.Error
			if e.pin, failed = e.node.takePin(ctx, e.sessionValues()); failed != nil {
				return failed
			}
		}
		e.pin.SetSession(e.sessionValues())
		return e.readOn(ctx, e.pin, sql, args)
	}
	defer e.out.begin(ctx, e.node.config.ReaderTimeout)()
	return e.runQuery(ctx, func() (engine.QueryDone, error) {
		if e.level == sqlpb.Level_LEVEL_LINEARIZABLE { // other short reads have tried session.quick
			if done, err := e.node.engine.Quick(e.sessionValues(), sql, args, &e.out); !errors.Is(err, engine.ErrLingers) {
				return done, err
			}
		}
		return e.node.engine.Query(ctx, e.sessionValues(), sql, args, &e.out)
	})
}

// readOn executes a read statement on a snapshot.
func (e *execution) readOn(ctx context.Context, pin *engine.Pin, sql string, args []byte) *fault.Error {
	if err := e.release(); err != nil {
		return err
	}
	defer e.out.begin(ctx, e.node.config.ReaderTimeout)()
	return e.runQuery(ctx, func() (engine.QueryDone, error) { return pin.Query(ctx, sql, args, &e.out) })
}

// runQuery executes a read and sends its result.
func (e *execution) runQuery(ctx context.Context, query func() (engine.QueryDone, error)) *fault.Error {
	done, err := query()
	e.steps += done.Steps
	if err != nil {
		switch {
		case e.out.failed != nil:
			return e.out.failed
		case errors.Is(err, engine.ErrTransactionOver), errors.Is(err, engine.ErrPinTimeout):
			return store.RolledBackError(err)
		case errors.Is(err, engine.ErrReadersBusy) && (errors.Is(err, engine.ErrReaderTimeout) || errors.Is(err, context.DeadlineExceeded)):
			return fault.Busy(fmt.Sprintf("all %d concurrent reads of this node are in use (sql.max_readers)", e.node.config.MaxReaders))
		case ctx.Err() != nil && !errors.Is(err, engine.ErrReaderTimeout):
			return fault.Ended(ctx)
		}
		return fault.FromEngine(err)
	}
	if e.out.flush(false) != nil {
		return e.out.failed
	}
	return e.finish(&sqlpb.Done{Index: uint64(done.Index)})
}

// limitStall closes the session if a read does not end within stallGrace after ctx or deadline. Only a client that does not
// read its rows can delay it that long. The caller calls ended when the read has ended.
func (s *session) limitStall(ctx context.Context, deadline time.Time) (ended func()) {
	over := make(chan struct{})
	ctx, cancel := context.WithDeadline(ctx, deadline)
	unhook := context.AfterFunc(ctx, func() {
		grace := time.NewTimer(stallGrace)
		defer grace.Stop()
		select {
		case <-grace.C:
			s.stream.Cancel(stalledCode)
		case <-over:
		}
	})
	return func() {
		close(over)
		unhook()
		cancel()
	}
}

// write proposes script as one entry and sends the results of its statements. values are the session values before it,
// or nil if they are those of the request.
func (e *execution) write(ctx context.Context, term raft.Term, values *engine.SessionValues, script *commandpb.Script) *fault.Error {
	before := values
	if before == nil {
		given := e.node.engine.DecodeSessionValues(e.request.SessionValues)
		before = &given
	}
	command := &commandpb.Command{SessionValues: before.Message(), Body: &commandpb.Command_Script{Script: script}}
	if e.request.Seq != 0 {
		command.Session, command.Seq, command.Part, command.Digest = e.owner[:], e.request.Seq, uint32(e.wrote), e.digest()
	}
	free, failed := e.node.reserveResults(ctx, script)
	if failed != nil {
		return failed
	}
	defer free()
	result, failed := e.proposeScript(ctx, term, command)
	if failed != nil {
		return failed
	}
	if result.Err == nil {
		for _, statement := range script.Statements {
			e.Committed(statement.Sql, result.Index)
		}
	}
	e.values = values
	e.steps += result.Steps
	return e.answer(result)
}

// digest returns the hash of the request. With the request's number it identifies a repeated request.
func (e *execution) digest() uint64 {
	if e.hash == 0 {
		hashed := &sqlpb.Execute{Statements: e.request.Statements, Atomic: e.request.Atomic}
		if !e.hasKey() { // another session with other values may repeat a request with a key
			hashed.SessionValues = e.request.SessionValues
		}
		e.hash = store.Digest(hashed)
	}
	return e.hash
}

// answer sends the result of an entry.
func (e *execution) answer(result *engine.Result) *fault.Error {
	if result.Session != nil {
		e.values = result.Session
	}
	if result.Err != nil {
		return fault.FromEntry(result)
	}
	free, failed := e.node.takeMemory(returnedBytes(result)) // a wait would keep the rows of any number of writes
	if failed != nil {
		return fault.Executed(result.Index, failed)
	}
	defer free()
	for _, statement := range result.Statements {
		if err := e.sendStatementResult(result.Index, statement); err != nil {
			return fault.Executed(result.Index, err)
		}
	}
	if len(result.Statements) == 0 {
		return e.finish(&sqlpb.Done{Index: uint64(result.Index), Wrote: true})
	}
	return nil
}

// sendStatementResult sends the result of one statement of an entry.
func (e *execution) sendStatementResult(index raft.Index, r engine.StatementResult) *fault.Error {
	if err := e.release(); err != nil {
		return err
	}
	if r.RowsDropped {
		return fault.TooLarge("rows of more than %d MiB are not kept", engine.MaxResultBytes>>20)
	}
	if len(r.Columns) > 0 {
		if err := e.sendRows(r); err != nil {
			return err
		}
	}
	return e.finish(&sqlpb.Done{
		RowsAffected: r.RowsAffected, LastInsertId: r.LastInsertID, Index: uint64(index), Wrote: true,
	})
}

// sendRows sends the rows that a statement of an entry returned.
func (e *execution) sendRows(r engine.StatementResult) *fault.Error {
	if e.out.Columns(r.Columns) != nil {
		return e.out.failed
	}
	if len(r.Rows) <= rowsFrameBytes {
		e.out.rows.Packed, e.out.rows.Count = append(e.out.rows.Packed, r.Rows...), uint32(r.RowCount)
	} else if err := e.sendRowFrames(r); err != nil {
		return err
	}
	if e.out.flush(false) != nil {
		return e.out.failed
	}
	return nil
}

// sendRowFrames sends rows in frames of the usual size.
func (e *execution) sendRowFrames(r engine.StatementResult) *fault.Error {
	for rest := r.Rows; len(rest) > 0; {
		row, after, ok := wire.CutRow(rest, len(r.Columns))
		if !ok {
			return fault.Protocol("the rows that the write returned are malformed")
		}
		if rest = after; e.out.Row(row) != nil {
			return e.out.failed
		}
	}
	return nil
}

// setValues stores the session values of an error from the leader. It has none if the request has not changed them.
func (e *execution) setValues(changed *sqlpb.SessionValues) {
	if e.values = nil; changed != nil {
		values := e.node.engine.DecodeSessionValues(changed)
		e.values = &values
	}
}

// sessionValues returns the session values for the next statement.
func (e *execution) sessionValues() engine.SessionValues {
	if e.values != nil {
		return *e.values
	}
	return e.node.engine.DecodeSessionValues(e.request.SessionValues)
}

// updateValues updates the session values after a statement outside of a transaction.
func (e *execution) updateValues(p engine.Piece) {
	if p.SetsSession() {
		values := e.sessionValues().After(p)
		e.values = &values
	}
}

// changedValues returns the session values for the client, or nil if the client has them.
func (e *execution) changedValues() *sqlpb.SessionValues {
	if e.values == nil && (e.inTransaction() || e.request.InTransaction || e.request.SessionValues != nil) {
		return nil
	}
	return e.sessionValues().Message()
}
