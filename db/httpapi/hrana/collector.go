package hrana

import (
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// collector is the output of a batch whose results are a list in a response.
type collector struct {
	conn     *driver.Conn
	response *[]byte
	hold     func(size int) error // takes memory for the response
	failures map[int]*failure
	// next is the step of the next element in the list.
	next int
	// start is the position at which the current result begins, or zero. rows reports whether it has rows.
	start int
	rows  bool
	began time.Time // the end of the previous result
}

func (p *pipeline) newCollector() *collector {
	return &collector{conn: p.stream.conn, response: &p.response, hold: p.hold, failures: make(map[int]*failure), began: time.Now()}
}

// skipTo appends null for each step before i that has no result.
func (c *collector) skipTo(i int) {
	for ; c.next < i; c.next++ {
		c.separate()
		*c.response = append(*c.response, "null"...)
	}
}

func (c *collector) separate() {
	if c.next > 0 {
		*c.response = append(*c.response, ',')
	}
}

func (c *collector) begin(step int, columns []driver.Column) error {
	c.skipTo(step)
	c.start, c.rows = len(*c.response), false
	c.separate()
	*c.response = appendColumns(append(*c.response, `{"cols":`...), columns)
	*c.response = append(*c.response, `,"rows":[`...)
	return nil
}

func (c *collector) row(values []any) error {
	if c.rows {
		*c.response = append(*c.response, ',')
	}
	c.rows = true
	if *c.response = appendRow(*c.response, values); len(*c.response) > MaxResponse {
		return &failure{Code: codeResponseLarge, Message: fmt.Sprintf(
			"the statement was executed, but the response would exceed %d bytes: use a cursor, or request fewer rows", MaxResponse)}
	}
	if err := c.hold(len(*c.response)); err != nil {
		return &failure{Code: codeResponseLarge, Message: fmt.Sprintf("the statement was executed, but its rows have no room: %v", err)}
	}
	return nil
}

func (c *collector) end(_ int, done driver.Done) error {
	*c.response = appendIndex(appendDone(append(*c.response, `],`...), done), c.conn.Index())
	*c.response = fmt.Appendf(*c.response, `,"rows_read":0,"rows_written":0,"query_duration_ms":%.3f}`, float64(time.Since(c.began))/float64(time.Millisecond))
	c.next, c.start, c.began = c.next+1, 0, time.Now()
	return nil
}

func (c *collector) fail(step int, f *failure) error {
	if c.start > 0 {
		*c.response, c.start = (*c.response)[:c.start], 0
	}
	c.failures[step], c.began = f, time.Now()
	return nil
}

// discarder is the output of a sequence, of which the client receives only the first error.
type discarder struct{ failed *failure }

func (d *discarder) begin(int, []driver.Column) error { return nil }
func (d *discarder) row([]any) error                  { return nil }
func (d *discarder) end(int, driver.Done) error       { return nil }
func (d *discarder) fail(_ int, f *failure) error {
	if d.failed == nil {
		d.failed = f
	}
	return nil
}
