package tabular

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

const (
	bufferSize = 64 << 10
	// maxColumns is SQLite's limit for the columns of a table.
	maxColumns = 2000
	// maxCells is the maximum number of cells in a record. Spreadsheets write up to 16,384, most of them empty.
	maxCells = 1 << 16
)

// maxRecord is the maximum size of a record in bytes. A longer one is almost always the result of a missing quotation mark. Only
// tests change it.
var maxRecord = 64 << 20

// record is one record of separated values.
type record struct {
	cells  []string
	line   int   // at which it begins, from 1
	number int64 // from 1
	quoted bool  // a cell is quoted
	stray  bool  // a quotation mark in a quoted cell is not doubled
	// In a dialect with spaces: a space follows a separator, and a cell without quotation marks follows one directly.
	spaced, tight bool
}

func isEmpty(cell string) bool { return strings.TrimSpace(cell) == "" }

// filled returns the number of cells that are not empty.
func (r record) filled() (n int) {
	for _, cell := range r.cells {
		if !isEmpty(cell) {
			n++
		}
	}
	return n
}

// blank reports whether the record contains only separators and spaces. A quoted empty text is a value.
func (r record) blank() bool {
	return !r.quoted && !slices.ContainsFunc(r.cells, func(cell string) bool { return !isEmpty(cell) })
}

// cell returns a cell, or "" if the record is shorter.
func (r record) cell(i int) string {
	if i < len(r.cells) {
		return r.cells[i]
	}
	return ""
}

// separatedReader reads records of separated values. Like sqlite3 it accepts more than RFC 4180 allows. A cell that begins with a
// quotation mark ends at the next one that is followed by a separator or a line end; all else in it is kept, also line ends. In
// other cells quotation marks have no meaning.
type separatedReader struct {
	dialect
	r      *bufio.Reader
	line   int // of the next byte, from 1
	record record
	text   []byte // the cells of the record
	ends   []int  // of the cells in text
}

func newSeparatedReader(r io.Reader, d dialect) *separatedReader {
	return &separatedReader{dialect: d, r: bufio.NewReaderSize(r, bufferSize), line: 1}
}

// skip discards bytes that Peek has returned, which cannot fail.
func (s *separatedReader) skip(n int) { _, _ = s.r.Discard(n) }

// read returns the next record, or io.EOF. The slice of its cells is valid until the next call. The line is set also after an error.
func (s *separatedReader) read() (record, error) {
	s.record = record{cells: s.record.cells[:0], line: s.line, number: s.record.number + 1}
	if _, err := s.r.Peek(1); err != nil {
		return s.record, err
	}
	if !s.splitLine() {
		if err := s.readCells(); err != nil {
			return s.record, err
		}
	}
	if cells := s.record.cells; s.declared && s.record.number == 1 || s.fenced && len(cells) == 1 && strings.HasPrefix(cells[0], fence) {
		s.record.cells, s.record.quoted, s.record.stray = append(cells[:0], ""), false, false
	}
	return s.record, nil
}

// splitLine reads the next record if it is a buffered line without quotation marks, which needs no call for each byte.
func (s *separatedReader) splitLine() bool {
	if s.cr || s.spaced {
		return false
	}
	buffered, _ := s.r.Peek(s.r.Buffered()) // cannot fail
	end := bytes.IndexByte(buffered, '\n')
	if end < 0 || bytes.IndexByte(buffered[:end], '"') >= 0 {
		return false
	}
	line, cells, begin := string(bytes.TrimRight(buffered[:end], "\r")), s.record.cells, 0
	for i, separator := 0, s.separator; i < len(line); i++ {
		if line[i] == separator {
			cells, begin = append(cells, line[begin:i]), i+1
		}
	}
	s.record.cells = append(cells, line[begin:])
	s.skip(end + 1)
	s.line++
	return true
}

func (s *separatedReader) readCells() error {
	s.text, s.ends = s.text[:0], s.ends[:0]
	for last := false; !last; {
		var err error
		if last, err = s.readCell(); err != nil {
			return err
		}
		if s.ends = append(s.ends, len(s.text)); len(s.ends) > maxCells {
			return fmt.Errorf("the line has more than %d values", maxCells)
		}
	}
	text, begin := string(s.text), 0
	for _, end := range s.ends {
		s.record.cells, begin = append(s.record.cells, text[begin:end]), end
	}
	return nil
}

// readCell appends one cell to s.text and reports whether it is the last of its record.
func (s *separatedReader) readCell() (last bool, err error) {
	if s.spaced && len(s.ends) > 0 {
		switch s.next() {
		case ' ':
			s.skip(1)
			s.record.spaced = true
		case '"', s.separator, '\r', '\n', 0:
		default:
			s.record.tight = true
		}
	}
	for begin := len(s.text); ; {
		b, err := s.r.ReadByte()
		switch {
		case err == io.EOF:
			return true, nil
		case err != nil:
			return false, err
		case b == '"' && len(s.text) == begin:
			return s.readQuoted()
		case b == s.separator:
			return false, nil
		case b == '\n' || b == '\r' && s.cr:
			if b == '\r' && s.next() == '\n' {
				s.skip(1)
			}
			s.line++
			s.text = s.text[:begin+len(bytes.TrimRight(s.text[begin:], "\r"))]
			return true, nil
		}
		if err := s.add(b); err != nil {
			return false, err
		}
	}
}

// next returns the next byte without consuming it, or 0. A source repeats its error, so the next read returns it.
func (s *separatedReader) next() byte {
	if next, err := s.r.Peek(1); err == nil {
		return next[0]
	}
	return 0
}

func (s *separatedReader) add(b byte) error {
	if len(s.text) >= maxRecord {
		return fmt.Errorf("the row is longer than %d MiB: look for a missing quotation mark", maxRecord>>20)
	}
	s.text = append(s.text, b)
	return nil
}

// readQuoted reads a cell after its opening quotation mark.
func (s *separatedReader) readQuoted() (last bool, err error) {
	s.record.quoted = true
	for {
		b, err := s.r.ReadByte()
		switch {
		case err == io.EOF:
			return false, errors.New("the quoted field that begins here has no closing quotation mark")
		case err != nil:
			return false, err
		case b == '"' && s.next() == '"':
			s.skip(1)
		case b == '"':
			if ended, last, err := s.closing(); ended || err != nil {
				return last, err
			}
			s.record.stray = true
		case b == '\n' || b == '\r' && s.cr && s.next() != '\n':
			s.line++
		}
		if err := s.add(b); err != nil {
			return false, err
		}
	}
}

// closing consumes the separator or the line end after a quotation mark, if there is one.
func (s *separatedReader) closing() (ended, last bool, err error) {
	next, err := s.r.Peek(3)
	if err != nil && err != io.EOF {
		return false, false, err
	}
	rest := bytes.TrimLeft(next, "\r")
	switch {
	case len(next) > 0 && next[0] == s.separator:
		s.skip(1)
		return true, false, nil
	case s.cr && len(rest) < len(next) && !bytes.HasPrefix(next, []byte("\r\n")):
		s.skip(1)
	case len(rest) > 0 && rest[0] == '\n':
		s.skip(len(next) - len(rest) + 1)
	case len(rest) == 0 && err == io.EOF:
		s.skip(len(next))
	default:
		return false, false, nil
	}
	s.line++
	return true, true, nil
}

// headRecords is the number of records in which titles, the header and the separator are looked for.
const headRecords = 100

// head returns the first records that are not empty: those among the skipped ones, and those after them. After an error it also
// returns the records before it.
func (s *separatedReader) head(skip int64) (skipped, rest []record, err error) {
	for size := 0; len(rest) < headRecords && (size < sampleSize || len(rest) < 3); {
		r, err := s.read()
		if err == io.EOF {
			break
		}
		if err != nil {
			return skipped, rest, err
		}
		if r.filled() == 0 || r.number <= skip && r.number > headRecords {
			continue
		}
		r.cells = slices.Clone(r.cells)
		if r.number <= skip {
			skipped = append(skipped, r)
			continue
		}
		rest = append(rest, r)
		for _, cell := range r.cells {
			size += len(cell)
		}
	}
	return skipped, rest, nil
}
