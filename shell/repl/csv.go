package repl

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
)

// maxField is the maximum size of a field in an imported file, in bytes. A longer field is almost always the result of
// a missing quotation mark.
const maxField = 16 << 20

// csvReader reads records of separated values. Like sqlite3 it accepts more than RFC 4180 allows. A field that begins
// with a quotation mark ends at the next one that is followed by a separator or a line end; any other quotation mark in
// it is kept, with a warning. In other fields quotation marks have no meaning. Lines end with LF or CRLF. A byte order
// mark at the beginning is skipped.
type csvReader struct {
	r         *bufio.Reader
	separator byte
	line      int // of the next byte, from 1
	warn      func(line int, message string)
	field     []byte
	fields    []any
}

func newCSVReader(r io.Reader, separator byte, warn func(int, string)) *csvReader {
	c := &csvReader{r: bufio.NewReaderSize(r, 64<<10), separator: separator, line: 1, warn: warn}
	if mark, err := c.r.Peek(3); err == nil && string(mark) == "\xef\xbb\xbf" {
		c.skip(3)
	}
	return c
}

// skip discards bytes that Peek has returned, which cannot fail.
func (c *csvReader) skip(n int) { _, _ = c.r.Discard(n) }

// read returns the fields of the next record, which are strings, and the line at which it begins. The fields are valid
// until the next call. At the end of the input it returns io.EOF.
func (c *csvReader) read() (fields []any, line int, err error) {
	line = c.line
	if _, err := c.r.Peek(1); err != nil {
		return nil, line, err
	}
	c.fields = c.fields[:0]
	for {
		last, err := c.readField()
		if err != nil {
			return nil, line, err
		}
		c.fields = append(c.fields, string(c.field))
		if last {
			return c.fields, line, nil
		}
	}
}

// readField reads one field into c.field and reports whether it is the last of its record.
func (c *csvReader) readField() (last bool, err error) {
	c.field = c.field[:0]
	for first := true; ; first = false {
		b, err := c.r.ReadByte()
		switch {
		case err == io.EOF:
			return true, nil
		case err != nil:
			return false, err
		case first && b == '"':
			return c.readQuoted()
		case b == c.separator:
			return false, nil
		case b == '\n':
			c.line++
			c.field = bytes.TrimSuffix(c.field, []byte("\r"))
			return true, nil
		}
		if err := c.add(b); err != nil {
			return false, err
		}
	}
}

func (c *csvReader) add(b byte) error {
	if len(c.field) >= maxField {
		return fmt.Errorf("a field is longer than %d MiB: look for a missing quotation mark", maxField>>20)
	}
	c.field = append(c.field, b)
	return nil
}

// readQuoted reads a field after its opening quotation mark.
func (c *csvReader) readQuoted() (last bool, err error) {
	begun := c.line
	for {
		b, err := c.r.ReadByte()
		if err == io.EOF {
			return false, fmt.Errorf("the quoted field that begins here has no closing quotation mark")
		}
		if err != nil {
			return false, err
		}
		if b == '"' {
			ended, last, err := c.closing(begun)
			if err != nil || ended {
				return last, err
			}
			continue
		}
		if b == '\n' {
			c.line++
		}
		if err := c.add(b); err != nil {
			return false, err
		}
	}
}

// closing processes a quotation mark inside a quoted field. The bytes after the mark determine whether it ends the
// field.
func (c *csvReader) closing(begun int) (ended, last bool, err error) {
	next, err := c.r.Peek(2)
	if err != nil && err != io.EOF {
		return false, false, err
	}
	used := 1
	switch {
	case len(next) == 0:
		return true, true, nil
	case next[0] == '"':
		c.skip(1)
		return false, false, c.add('"')
	case next[0] == c.separator:
		ended = true
	case next[0] == '\n':
		ended, last = true, true
	case next[0] == '\r' && len(next) > 1 && next[1] == '\n':
		ended, last, used = true, true, 2
	case next[0] == '\r' && len(next) == 1:
		ended, last = true, true
	default:
		c.warn(begun, `a quotation mark inside a quoted field is not doubled; it is kept`)
		return false, false, c.add('"')
	}
	if last {
		c.line++
	}
	c.skip(used)
	return ended, last, nil
}
