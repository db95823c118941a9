package hrana

import (
	"bufio"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// cursorBuffer is the size of the parts in which a cursor is sent, in bytes.
const cursorBuffer = 32 << 10

// serveCursor serves POST /v3/cursor. It sends rows while it reads them, so a result may be larger than memory.
func (h *handler) serveCursor(w http.ResponseWriter, r *http.Request) {
	var body cursorBody
	s := h.begin(w, r, &body, &body.Baton)
	if s == nil {
		return
	}
	defer func() {
		if s != nil { // also after a panic
			h.streams.end(s)
		}
	}()
	steps, token := s.steps(body.Batch), ""
	keeps := s.hasState() || slices.ContainsFunc(steps, mayLeaveState)
	if keeps { // the client receives the stream token first
		var failed *refusal
		if token, failed = h.streams.keep(s); failed != nil {
			h.refuse(w, r, failed)
			return
		}
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	c := newCursor(w, s.conn)
	err := c.send(h.streams.head(token))
	if err == nil {
		err = (&run{stream: s, out: c, key: r.Header.Get(keyHeader), steps: steps}).execute(r.Context())
	}
	if err != nil {
		h.lost(r, err)
		panic(http.ErrAbortHandler) // the client must not take the response for complete
	}
	lost := func() {}
	if keeps {
		lost = h.streams.wait(s) // before the client can send its next request
		s = nil
	}
	if err := c.close(); err != nil {
		lost()
		h.lost(r, err)
	}
}

// mayLeaveState reports whether a step may leave a stream with state that the next request needs.
func mayLeaveState(s runStep) bool { return beginsTransaction(s.sql) || sqltext.SetsForeignKeys(s.sql) }

// cursor is the output of a batch whose results are sent as lines of JSON.
type cursor struct {
	conn  *driver.Conn
	out   http.ResponseWriter
	lines *bufio.Writer // writes to the cursor
	line  []byte        // a reusable buffer
	// index is the log index that the client has seen after the last line. sent reports that the headers were sent.
	index uint64
	sent  bool
}

func newCursor(w http.ResponseWriter, conn *driver.Conn) *cursor {
	c := &cursor{conn: conn, out: w, index: conn.Index()}
	c.lines = bufio.NewWriterSize(c, cursorBuffer)
	return c
}

// Write sends a part of the response, before the first one the headers.
func (c *cursor) Write(b []byte) (int, error) {
	if !c.sent {
		c.sent = true
		setIndex(c.out.Header(), c.index)
	}
	return c.out.Write(b)
}

// close sends the last line. If the response is long, its headers contain the log index as of its first part, and a
// trailer the final one.
func (c *cursor) close() error {
	if _, err := c.lines.WriteString("{\"type\":\"replication_index\",\"replication_index\":null}\n"); err != nil {
		return err
	}
	c.out.Header().Set(http.TrailerPrefix+indexHeader, strconv.FormatUint(c.index, 10))
	return c.lines.Flush()
}

func (c *cursor) send(line []byte) error {
	c.line = append(line, '}', '\n')
	_, err := c.lines.Write(c.line)
	return err
}

func (c *cursor) begin(step int, columns []driver.Column) error {
	c.index = c.conn.Index()
	return c.send(appendColumns(fmt.Appendf(c.line[:0], `{"type":"step_begin","step":%d,"cols":`, step), columns))
}

func (c *cursor) row(values []any) error {
	return c.send(appendRow(append(c.line[:0], `{"type":"row","row":`...), values))
}

func (c *cursor) end(_ int, done driver.Done) error {
	c.index = c.conn.Index()
	return c.send(appendDone(append(c.line[:0], `{"type":"step_end",`...), done))
}

func (c *cursor) fail(step int, f *failure) error {
	c.index = c.conn.Index()
	return c.send(appendJSON(fmt.Appendf(c.line[:0], `{"type":"step_error","step":%d,"error":`, step), f))
}
