package tabular

import (
	"fmt"
	"math"
	"slices"
	"strings"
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

	origin origin
	// export is set if the file is read as an export of the existing table. nulls is set if empty values are NULL, and
	// nullRows if a line with only such values is a row.
	export, nulls, nullRows bool
}

// tally is what the scan notes about whole rows.
type tally struct {
	first              record
	tail               tail
	short, long, stray finding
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
	if failure == nil && !s.doubt {
		return p, nil
	}
	chosen, warning, err := o.chooseQuoting(source, d)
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
	return s.Plan, failure
}

func (s *separatedFile) scan(source Source) error {
	s.file, s.separator = s, s.dialect.separator
	if err := s.findFooter(source); err != nil {
		return err
	}
	if err := s.findFields(source); err != nil {
		return err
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
	if err := s.checkTail(source, &t.tail); err != nil {
		return err
	}
	return s.checkWidths(&t)
}

// findFields finds the header, and creates a field for each of its cells or for each position.
func (s *separatedFile) findFields(source Source) error {
	reader := newSeparatedReader(source(), s.dialect)
	skipped, rest, err := reader.head()
	if err != nil {
		return s.options.errorAt(reader.record.line, "%w", err)
	}
	if s.creates() {
		skipped = nil
	}
	records := slices.DeleteFunc(slices.Concat(skipped, rest), func(r record) bool { return r.number >= s.footer })
	records = withoutNotes(s.withoutComments(classified(records)))
	if at := s.options.findRowNames(records, s.separator); at >= 0 {
		records, s.rowNames = withRowNames(records, at), true
	}
	after := func(number int64) []record {
		return slices.DeleteFunc(slices.Clone(records), func(r record) bool { return r.number <= number })
	}
	rest = after(s.options.Skip)
	if s.creates() {
		s.top, err = s.options.findNewHeader(rest)
	} else {
		s.top, err = s.options.findHeader(records[:len(records)-len(rest)], rest)
	}
	if err != nil {
		return err
	}
	s.Before, s.headerLine = max(s.Before, s.header.number), s.header.line
	switch {
	case s.header.number > 0:
		s.nameFields()
		s.repeats = len(s.fields) > 1 && judge(s.header, after(s.header.number)) == isHeader
	case s.creates():
		for i := range max(usualWidth(rest), len(rest[0].cells)) {
			s.fields = append(s.fields, s.newField(fmt.Sprint("c", i+1), noColumn))
		}
	default:
		for i, column := range s.options.Table {
			s.fields = append(s.fields, s.newField(column.Name, i))
		}
	}
	s.warnAboutTop(rest)
	return nil
}

// withoutComments returns the first records of a file without the comments between its rows.
func (s *separatedFile) withoutComments(records []record) []record {
	width := usualWidth(records)
	first := slices.IndexFunc(records, func(r record) bool { return len(r.cells) == width })
	if first < 0 {
		return records
	}
	rows := records[first+1:]
	s.hashes = slices.ContainsFunc(rows, func(r record) bool {
		return r.commented() && len(r.cells) == width && !r.remark()
	})
	return records[:first+1+len(slices.DeleteFunc(rows, func(r record) bool { return s.isComment(r, width) }))]
}

// isComment reports whether a record begins with # and does not have the width of the rows.
func (s *separatedFile) isComment(r record, width int) bool {
	return r.commented() && len(r.cells) != width && width > 1 && (!s.hashes || strings.HasPrefix(r.cells[0], "# "))
}

func (s *separatedFile) nameFields() {
	var renamed []string
	for i, name := range columnNames(s.header.cells) {
		column := noColumn
		if !s.creates() {
			column = s.columns[i]
		}
		f, written := s.newField(name, column), strings.TrimSpace(s.header.cells[i])
		if f.unnamed = written == ""; !f.unnamed && name != written {
			renamed = append(renamed, fmt.Sprintf("%.40q to %.40q", written, name))
		}
		s.fields = append(s.fields, f)
	}
	if len(renamed) > 0 && s.creates() {
		s.warn(s.header.line, "columns renamed: %s", list(renamed))
	}
}

// warnAboutTop reports the decisions about the first records that may be wrong.
func (s *separatedFile) warnAboutTop(records []record) {
	o, header := &s.options, s.header
	if s.rowNames && o.RowNames == 0 {
		s.warn(header.line, "the header has one name less than the rows have values, so the first column is %q; "+
			"use --no-row-names if another one lacks its name", rowNamesColumn)
	}
	odd := slices.IndexFunc(header.classes, func(c class) bool { return c == numeral || c > word && s.assumed })
	if odd >= 0 && s.creates() && o.Header == 0 && !header.isSeries() {
		s.warn(header.line, "a column is named %.40q; use %s--no-header if the line is a row",
			header.cells[odd], skipFlag(header))
	}
	if header.number == 0 && s.assumed {
		s.warn(records[0].line, "the line is loaded as a row; use --skip %d if it is a header",
			records[0].number)
	}
	if len(records) > 0 && len(o.Table) != 1 && !o.OneColumn && (len(s.fields) == 1 || header.number == 0) {
		if separator := o.otherSeparator(records); separator != "" {
			s.warn(records[0].line, "the line has one column; --separator %q sets another separator", separator)
		}
	}
}

// otherSeparator returns what may separate the values of records that were read as one column, or "".
func (o *Options) otherSeparator(records []record) string {
	first := records[0].cells[0]
	if len(records[0].cells) > 1 || records[0].quoted {
		return ""
	}
	if at := strings.IndexAny(first, string(separators)); at >= 0 {
		return first[at : at+1]
	}
	words := len(strings.Fields(first))
	if o.Separator != "" || len(records) < 2 || words < 2 ||
		slices.ContainsFunc(records, func(r record) bool { return len(strings.Fields(r.cells[0])) < words }) {
		return ""
	}
	return " "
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

// checkBackslashes examines a file with tabs whose backslashes may all be escapes, as MySQL and PostgreSQL write them.
func (s *separatedFile) checkBackslashes(source Source, b backslashes) error {
	o := &s.options
	if s.separator != '\t' || o.Backslash != 0 || b.other || !b.escapes.found() {
		return nil
	}
	if !b.nulls {
		s.warn(b.escapes.line, "the backslashes are kept, first in %s; use --backslash if they are escapes", b.escapes.value)
		return nil
	}
	escaped := s.dialect
	escaped.escaped = true
	return o.ambiguous(b.escapes.line, "the backslashes may be escapes, as MySQL and PostgreSQL write them",
		readingOf("--backslash", o.recordsFrom(source, escaped, b.escapes.line)),
		readingOf("--no-backslash", o.recordsFrom(source, s.dialect, b.escapes.line)))
}

// checkFirst refuses a first row that has words where all others have numbers. It is a header with other names, or contains units.
func (s *separatedFile) checkFirst(r record) error {
	if r.number == 0 && s.creates() && s.options.Header == 0 {
		s.warn(s.header.line, "the file has no row below its header; use %s--no-header if the line is a row",
			skipFlag(s.header))
	}
	if r.number == 0 || r.hasValues() || s.options.Header != 0 || s.options.Skip > 0 && !s.creates() {
		return nil
	}
	var odd *field
	words := false // in the columns of text
	for i, f := range s.fields {
		switch {
		case classify(r.cell(i)) == empty || f.binary:
		case f.text.count == 1 && f.numbers > 0 && !strings.ContainsAny(r.cell(i), "0123456789") && f.text.line == r.line:
			odd = f
		default:
			words = true
		}
	}
	switch {
	case odd != nil && s.header.number == 0:
		return s.options.errorAt(r.line, "the line looks like a header, because column %q has %s above its numbers, but it does not name the columns of the table: use --skip %d to load the rest by position, or --no-header to load it too",
			odd.name, odd.text.value, r.number)
	case odd != nil && !words && len(s.fields) > 1 && odd.numbers > 1:
		return s.options.errorAt(r.line, "the line looks like units or a second header, because column %q has %s above its numbers: remove the line, or use %s to load it as a row",
			odd.name, odd.text.value, skipFlag(s.header)+"--header")
	case s.header.number == 0 && !s.assumed && newMatcher(s.options.Table).match(r).known > 0:
		s.warn(r.line, "the line contains the name of a column and is loaded as a row; use --skip %d if it is a header", r.number)
	}
	return nil
}

// checkWidths reports the rows that do not have one value for each field. Some rows with more values indicate a separator in a
// value, which shifts the following ones.
func (s *separatedFile) checkWidths(t *tally) error {
	if t.long.found() && !s.options.IgnoreExtra && (s.header.number > 0 || t.long.count < s.rows) {
		remedy := "--ignore-extra to drop the last values"
		if t.long.count == s.rows && !s.rowNames {
			remedy = "--row-names if the header lacks the name of the first column, or " + remedy
		}
		return s.options.errorAt(t.long.line, "the row has more values than the %s, and %s is left over: "+
			"quote the values that contain %s, or use %s",
			counted(int64(len(s.fields)), "column"), t.long.value, separatorName(s.separator), remedy)
	}
	report := func(at finding, format string, args ...any) {
		if at.found() {
			s.warn(at.line, strings.Replace(format, "ROWS", counted(at.count, "row"), 1), args...)
		}
	}
	report(t.long, "more than %s in ROWS: the extra values are not loaded, first %s",
		counted(int64(len(s.fields)), "value"), t.long.value)
	report(t.short, "fewer than %d values in ROWS, first after %s: the rest is NULL", len(s.fields), t.short.value)
	report(t.stray, "a quotation mark inside a quoted field is not doubled in ROWS: it is kept")
	report(t.comments, "what may be a comment is loaded as ROWS, because it has the shape of one, first %s", t.comments.value)
	report(t.headers, "the names of the header are loaded as ROWS")
	for i, f := range s.fields {
		if i > 0 && f.unnamed && f.filled.found() && s.creates() {
			s.warn(f.filled.line, "column %d has %s but no name in the header, and is named %q", i+1, f.filled.value, f.name)
		}
	}
	return nil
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
		note(true, fmt.Sprintf("header in line %d (assumed, because all values are text; %s--no-header loads it)",
			s.header.line, skipFlag(s.header)))
	case s.creates():
		note(true, fmt.Sprint("header in line ", s.header.line))
	default:
		note(true, fmt.Sprint("columns by the header in line ", s.header.line))
	}
	note(s.nulls && slices.ContainsFunc(s.fields, func(f *field) bool { return f.empties && f.decimal == 0 }),
		"empty values without quotation marks are NULL")
	return facts
}
