package tabular

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
)

// separatedFile is a file of separated values in one dialect.
type separatedFile struct {
	*Plan
	dialect dialect
	top
	rowNames bool // the header leaves out the first column
	// hashes is set if rows begin with #, so that no line is a comment.
	hashes bool
	// repeats is set if the header cannot be a row, so that it is skipped where it occurs again.
	repeats bool
	footer  int64 // the number of the first record of the footer
	last    int64 // the number of the last record that is a row
	lines   lineCount
	// doubt is set if the quotation marks may have another meaning.
	doubt bool

	// cutOff is the error for a file that seems to end within a row. It casts no doubt on the quoting.
	cutOff error

	origin origin
	// nulls is set if empty values are NULL, and nullRows if a line with only such values is a row.
	nulls, nullRows bool
}

// tally is what the scan notes about whole rows.
type tally struct {
	first              record
	tail               tail
	short, long, stray finding
	// fewest is the number of values in the shortest of the short rows.
	fewest int
	// unfinished is set if the last row has no line end, and fewer values than each other row.
	unfinished bool
	// comments and headers are rows that look like those.
	comments, headers finding
	backslashes       backslashes
	// blanks counts the lines with an empty value for each column, and lastBlank is the record of the last one.
	blanks, lastBlank int64
	inner             int64 // those of them above the last row
}

// scanSeparated detects the dialect and the header, and examines all rows.
func scanSeparated(source Source, p *Plan, sample []byte) (*Plan, error) {
	o := p.options
	d, err := o.detectDialect(sample)
	if err != nil {
		return nil, err
	}
	s := &separatedFile{Plan: p, dialect: d}
	failure := s.scan(source)
	if failure == nil && !s.doubt || errors.Is(failure, errTooLong) {
		return p, cmp.Or(failure, s.cutOff)
	}
	chosen, warning, err := o.chooseQuoting(source, d, failure != nil)
	if err != nil {
		return nil, err
	}
	if chosen != d {
		s = &separatedFile{Plan: newPlan(o, Separated), dialect: chosen}
		failure = s.scan(source)
	}
	if warning != "" {
		s.Warnings = slices.Insert(s.Warnings, 0, warning)
	}
	return s.Plan, cmp.Or(failure, s.cutOff)
}

func (s *separatedFile) scan(source Source) error {
	s.file, s.separator = s, s.dialect.separator
	if err := s.findFooter(source); err != nil {
		return err
	}
	if err := s.findFields(source); err != nil {
		return err
	}
	if len(s.fields) == 1 && !s.dialect.aligned() {
		s.dialect.spaced = false // a trial without quoting may have found the spaces inside of values
	}
	var t tally
	err := s.options.eachRecord(source, s.dialect, func(r record) error {
		s.observe(r, &t)
		return nil
	})
	if err != nil {
		return err
	}
	s.decideOrigin(&t)
	s.countBlanks(&t)
	if err := s.checkBackslashes(source, t.backslashes); err != nil {
		return err
	}
	if err := s.checkFirst(t.first); err != nil {
		return err
	}
	if err := s.checkTail(&t.tail); err != nil {
		return err
	}
	s.cutOff = s.checkEnd(&t)
	return s.checkWidths(&t)
}

// findFooter sets s.footer.
func (s *separatedFile) findFooter(source Source) error {
	s.footer = math.MaxInt64
	if s.options.Footer == nil || *s.options.Footer == 0 {
		return nil
	}
	var footer []int64 // the last records that are not empty
	err := s.options.eachRecord(source, s.dialect, func(r record) error {
		if !r.blank() && r.markup == "" {
			if footer = append(footer, r.number); int64(len(footer)) > *s.options.Footer {
				footer = footer[1:]
			}
		}
		return nil
	})
	if len(footer) > 0 {
		s.footer = footer[0]
	}
	return err
}

// observe counts and examines a record.
func (s *separatedFile) observe(r record, t *tally) {
	s.doubt = s.doubt || r.cut || s.dialect.doubtsQuoting(r, len(s.fields))
	if r.backslash && !s.dialect.escaped {
		t.backslashes.add(r)
	}
	s.lines.all += int64(r.lines)
	switch role, _ := s.roleOf(r); role {
	case headerRole:
		s.lines.header += int64(r.lines)
	case emptyRole:
		s.lines.empty++
	case blankRole:
		t.blanks, t.lastBlank = t.blanks+1, r.number
		t.tail.gap = true
		return
	case skippedRole:
		s.skipped, s.lines.skipped = s.skipped+1, s.lines.skipped+int64(r.lines)
		if r.number > s.header.number && r.number <= s.Before {
			s.observeSkipped(r)
		}
		if r.markup == "" {
			t.tail.records++
		}
		return
	case rowRole:
		s.rows, s.last, t.inner = s.rows+1, r.number, t.blanks
		s.lines.rows += int64(r.lines)
		s.observeRow(r, t)
		return
	}
	t.tail.gap = r.number != s.header.number
}

// observeSkipped notes what a skipped row shows about the file, so that an import continues with the same values.
func (s *separatedFile) observeSkipped(r record) {
	if len(r.cells) != len(s.fields) {
		return
	}
	for i, f := range s.fields {
		other := field{mayBeNumeric: f.mayBeNumeric, point: f.point, comma: f.comma}
		s.observeCell(&other, r.cells[i], r.mark(i), r.line)
		f.point, f.comma = other.point, other.comma
	}
}

func (s *separatedFile) observeRow(r record, t *tally) {
	if t.first.number == 0 {
		t.first = r.clone()
	}
	t.tail.add(r)
	if r.stray {
		t.stray.add(r.line, "")
	}
	if n := len(r.cells); n < len(s.fields) && !s.fields[n].unnamed {
		if !t.short.found() || n < t.fewest {
			t.fewest, t.unfinished = n, r.unended
		}
		t.short.add(r.line, r.cells[n-1])
	}
	if len(s.fields) > 1 && r.remark() {
		t.comments.add(r.line, r.cells[0])
	}
	if len(s.fields) > 1 && slices.Equal(r.cells, s.header.cells) {
		t.headers.add(r.line, "")
	}
	size := 0
	for i, cell := range r.cells {
		if i < len(s.fields) {
			size += s.observeCell(s.fields[i], cell, r.mark(i), r.line)
		} else if !isEmpty(cell) {
			t.long.add(r.line, cell)
			break
		}
	}
	s.noteSize(size, r.line)
}

func (s *separatedFile) facts() []string {
	d := s.dialect
	facts := []string{"separated by " + separatorName(d.separator)}
	note := func(holds bool, fact string) {
		if holds {
			facts = append(facts, fact)
		}
	}
	if d.separator == noSeparator {
		facts[0] = "one column"
	} else if d.spaced && !d.aligned() {
		facts[0] += " and spaces"
	}
	note(d.unquoted, "without quoting")
	note(d.escaped, "with backslash escapes")
	switch {
	case s.header.number == 0 && s.creates():
		note(true, "no header")
	case s.header.number == 0:
		note(true, "columns by position")
	case s.assumed:
		note(true, fmt.Sprintf("header in line %d (assumed, because it may also be a row; %s--no-header loads it)",
			s.header.line, skipFlag(s.header)))
	case s.creates():
		note(true, fmt.Sprint("header in line ", s.header.line))
	default:
		note(true, fmt.Sprint("columns by the header in line ", s.header.line))
	}
	nulls := s.nullFact()
	note(nulls != "", nulls)
	return facts
}
