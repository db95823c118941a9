package hrana

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

const (
	// cursorBuffer is the size of the parts in which a cursor is sent, in bytes.
	cursorBuffer = 32 << 10
	// maxDelayed is the size in bytes up to which a cursor delays its first part while the session may still change.
	maxDelayed = 4 << 20
)

// serveCursor serves POST /v3/cursor. It sends rows while it reads them, so a result may be larger than memory.
func (h *handler) serveCursor(w http.ResponseWriter, r *http.Request) {
	var body cursorBody
	s := h.begin(w, r, &body, &body.Baton)
	if s == nil {
		return
	}
	h.sendCursor(w, r, s, func(c *cursor) error {
		steps := s.steps(body.Batch)
		c.readsFrom = readsFrom(steps)
		return c.execute(&run{stream: s, out: c, key: r.Header.Get(keyHeader), steps: steps})
	})
}

// sendCursor answers a request with the lines that execute writes to a cursor. Then the stream waits or ends.
func (h *handler) sendCursor(w http.ResponseWriter, r *http.Request, s *stream, execute func(*cursor) error) {
	defer func() {
		if s != nil { // also after a panic
			h.streams.end(s)
		}
	}()
	w.Header().Set("Content-Type", "application/x-ndjson")
	c := &cursor{streams: h.streams, stream: s, out: w, request: r.Context(), step: -1}
	c.relieve = c.sendFull
	err := execute(c)
	received := c.head != nil // the client may have the stream token
	if err == nil {
		c.finish()
	}
	lost := func() {}
	// If the client drops a cursor of which only reads remain, its transaction continues.
	if c.keeps && c.settled() && (!s.interactive || s.hasState()) {
		lost = h.streams.wait(s) // before the client can send its next request
		s = nil
	}
	if err != nil {
		h.lost(r, err)
		panic(http.ErrAbortHandler) // the client must not take the response for complete
	}
	if err := c.flush(); err != nil {
		if !received {
			lost()
		}
		h.lost(r, err)
	}
}

// readsFrom returns the step from which on all steps only read.
func readsFrom(steps []runStep) int {
	from := len(steps)
	for from > 0 && sqltext.IsSelect(steps[from-1].sql) {
		from--
	}
	return from
}

// cursor is the output of a batch whose results are sent as lines of JSON. The first line contains the stream token, which
// depends on the state that the batch leaves. The cursor therefore sends nothing until this state is settled, if it has room.
type cursor struct {
	encoder
	streams *streams
	stream  *stream
	out     http.ResponseWriter
	request context.Context // ends when the client leaves
	lines   []byte          // not sent yet
	// step is the step of the last line, or -1. The steps from readsFrom on do not change the session.
	step, readsFrom int
	// head is the first line, or nil until it is known. keeps reports that its token belongs to an open stream.
	head  []byte
	keeps bool
	sent  bool // the headers and the first line were sent
	// delivering is set while the rows of a step in a transaction arrive.
	delivering atomic.Bool
}

// execute executes a batch until the client leaves. That cancels a statement, but not while its rows arrive in a transaction: a
// node that relays them from the leader would lose the transaction. The cursor then stops at the next row.
func (c *cursor) execute(batch *run) error {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(c.request))
	defer cancel(nil)
	defer context.AfterFunc(c.request, func() {
		if !c.delivering.Load() {
			cancel(context.Cause(c.request))
		}
	})()
	if err := context.Cause(c.request); err != nil {
		return err
	}
	return batch.execute(ctx)
}

// settled reports whether the session has the state with which the batch ends.
func (c *cursor) settled() bool { return c.step >= c.readsFrom }

// start determines the first line, if it is not known yet.
func (c *cursor) start() {
	if c.head == nil {
		var token string
		token, c.keeps = c.streams.next(c.stream, c.settled())
		c.head = append(headOf(token, c.streams.idleOf(c.stream)), '}', '\n')
		setIndex(c.out.Header(), c.stream.index())
	}
}

// finish adds the last line. If the response is long, its headers contain the log index as of its first part, and a trailer the
// final one. The cursor does not use its stream afterwards.
func (c *cursor) finish() {
	c.step = c.readsFrom
	c.start()
	index := c.stream.index()
	c.lines = fmt.Appendf(c.lines, "{\"type\":\"replication_index\",\"replication_index\":%d}\n", index)
	c.out.Header().Set(http.TrailerPrefix+indexHeader, strconv.FormatUint(index, 10))
}

// flush sends the lines.
func (c *cursor) flush() error {
	if c.start(); !c.sent {
		c.sent = true
		if _, err := c.out.Write(c.head); err != nil {
			return err
		}
	}
	_, err := c.out.Write(c.lines)
	c.lines = c.lines[:0]
	return err
}

// endLine ends the line that the caller has appended to the others.
func (c *cursor) endLine(lines []byte) error {
	if err := c.request.Err(); err != nil {
		return err
	}
	c.lines = c.endPiece(append(lines, '}', '\n'))
	return c.err
}

// sendFull sends lines, the last of which may be incomplete, if they fill the buffer. It returns what it has not sent.
func (c *cursor) sendFull(lines []byte) ([]byte, error) {
	if size := len(lines); size < cursorBuffer || !c.sent && !c.settled() && size < maxDelayed && c.stream.expanded.hold(size) == nil {
		return lines, nil
	}
	// The end of the last line waits for the next part. A response that is cut between two parts then ends with invalid
	// JSON, which a client also notices behind a proxy that speaks HTTP/1.0.
	sent := len(lines) - len("}\n")
	c.lines = lines[:sent]
	err := c.flush()
	c.lines = append(c.lines, lines[sent:]...)
	return c.lines, err
}

func (c *cursor) begin(step int, columns []driver.Column) error {
	c.step = step
	c.delivering.Store(c.stream.conn.Transaction() != driver.TxNone)
	return c.endLine(c.appendColumns(fmt.Appendf(c.lines, `{"type":"step_begin","step":%d,"cols":`, step), columns))
}

func (c *cursor) row(values []any) error {
	return c.endLine(c.appendRow(append(c.lines, `{"type":"row","row":`...), values))
}

func (c *cursor) end(_ int, done driver.Done) error {
	c.delivering.Store(false)
	return c.endLine(appendDone(append(c.lines, `{"type":"step_end",`...), done))
}

func (c *cursor) fail(step int, f *failure) error {
	c.step = step
	c.delivering.Store(false)
	return c.endLine(appendJSON(fmt.Appendf(c.lines, `{"type":"step_error","step":%d,"error":`, step), f))
}
