package hrana

import (
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// collector is the output of a batch whose results are a list in a response.
type collector struct {
	response *[]byte
	pipeline *pipeline
	failures map[int]*failure
	// next is the step of the next element in the list.
	next int
	// start is the position at which the current result begins, or zero. rows reports whether it has rows.
	start int
	rows  bool
	began time.Time // the end of the previous result
}

func (p *pipeline) newCollector() *collector {
	return &collector{response: &p.response, pipeline: p, failures: make(map[int]*failure), began: time.Now()}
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
	e := c.pipeline.newEncoder()
	*c.response = e.appendColumns(append(*c.response, `{"cols":`...), columns)
	*c.response = append(*c.response, `,"rows":[`...)
	return executed(e.err)
}

func (c *collector) row(values []any) error {
	if c.rows {
		*c.response = append(*c.response, ',')
	}
	c.rows = true
	e := c.pipeline.newEncoder()
	*c.response = e.endPiece(e.appendRow(*c.response, values))
	return executed(e.err)
}

// executed returns the failure of a statement whose result has no room, or nil.
func executed(full error) error {
	if full == nil {
		return nil
	}
	return &failure{Code: codeResponseLarge, Message: fmt.Sprintf("the statement was executed, but %v", full)}
}

func (c *collector) end(rows int, done driver.Done) error {
	*c.response = appendIndex(appendDone(append(*c.response, `],`...), done), c.pipeline.stream.index())
	*c.response = fmt.Appendf(*c.response, `,"rows_read":%d,"rows_written":%d,"query_duration_ms":%.3f}`,
		rows, done.RowsAffected, float64(time.Since(c.began))/float64(time.Millisecond))
	c.next, c.start, c.began = c.next+1, 0, time.Now()
	return nil
}

func (c *collector) fail(step int, f *failure) error {
	if c.start > 0 {
		*c.response, c.start = (*c.response)[:c.start], 0
	}
	c.failures[step], c.began = c.pipeline.fit(f), time.Now()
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
