package tabular

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// A file that does not quote may contain quotation marks, and a value that begins with one would swallow the following
// rows. The scan reads quotation marks as RFC 4180 does, and notes whether that is in doubt. If so, the readings are
// compared over the whole file.

// doubtsQuoting reports whether a record of a file with some columns may have another reading.
func (d dialect) doubtsQuoting(r record, width int) bool {
	return r.stray || r.bare || r.quoted && (r.lines > 1 || len(r.cells) != width || d.separator == '\t')
}

// survey describes how well one reading suits a file.
type survey struct {
	dialect
	width  int    // of the rows
	values []bool // for each column, whether it has only numbers or dates

	records  int64   // from the first one with the width of the rows
	misfits  int64   // records of another width
	enclosed finding // records with a well-formed quoted value
	needless finding // those of them whose values have nothing for which a program would quote
	needed   int64   // records that are rows only because of their quotation marks
	stray    finding
	bare     finding
	torn     finding // records of another width with such a mark: parts of a malformed value that spans lines
	// neededStray counts the needed records with a stray mark, whose width may be chance.
	neededStray int64
	// joined contains the records that would be rows without quoting, and more or other ones. prose contains those for
	// which that is less likely.
	joined, prose finding
	// broken is the error of a quoted value without an end, in brokenLine.
	broken     error
	brokenLine int

	escapedQuote, unknownEscape bool
}

// survey reads a whole file.
func (o *Options) survey(source Source, blank survey, d dialect) (s survey, err error) {
	s, s.dialect = blank, d
	for reader := newSeparatedReader(source(), d); ; {
		r, err := reader.read()
		if _, is := errors.AsType[quoteError](err); is {
			s.broken, s.brokenLine, s.escapedQuote = err, r.line, false
			return s, nil
		}
		switch {
		case err == io.EOF:
			return s, nil
		case err != nil:
			return s, o.errorAt(r.line, "%w", err)
		case r.cut && s.rowLines(r) > 0:
			s.broken, s.brokenLine = errMalformed, r.line
			return s, nil
		case !r.blank() && r.markup == "" && (r.number > o.Skip || len(r.cells) == s.width):
			s.add(r)
		}
	}
}

func (s *survey) add(r record) {
	fits := len(r.cells) == s.width
	title := !fits && s.records == 0 && s.rowLines(r) == 0 && !(r.stray && r.backslash)
	if r.lines == 1 && (title || !fits && r.commented()) {
		return
	}
	if s.records++; !fits {
		s.misfits++
	}
	s.escapedQuote, s.unknownEscape = s.escapedQuote || r.escapedQuote, s.unknownEscape || r.unknownEscape
	if r.bare {
		s.bare.add(r.line, "")
	}
	if !fits && r.bare && s.stray.found() {
		s.torn.add(r.line, "")
	}
	switch {
	case r.stray:
		s.stray.add(r.line, "")
	case r.quoted, s.unquoted && slices.ContainsFunc(r.cells, isEnclosed):
		s.enclosed.add(r.line, "")
	}
	if !r.quoted {
		return
	}
	if !slices.ContainsFunc(r.cells, func(cell string) bool { return strings.ContainsAny(cell, ",\"\t\r\n") }) {
		s.needless.add(r.line, "")
	}
	switch rows := s.rowLines(r); {
	case rows == 0 && fits:
		if s.needed++; r.stray {
			s.neededStray++
		}
	case rows == 0, fits && r.lines == 1:
	case fits && s.isProse(r):
		s.prose.add(r.line, "")
	default:
		s.joined.add(r.line, "")
	}
}

// isEnclosed reports whether a cell that was read without quoting is a well-formed quoted value.
func isEnclosed(cell string) bool {
	inner, opens := strings.CutPrefix(cell, `"`)
	inner, closes := strings.CutSuffix(inner, `"`)
	return opens && closes && !strings.Contains(strings.ReplaceAll(inner, `""`, ""), `"`)
}

// plainLines returns the lines of a record that are not empty.
func (s *survey) plainLines(r record) []string {
	separator := string([]byte{s.separator})
	cells := slices.Clone(r.cells)
	for i, cell := range cells {
		if r.mark(i) == quotedCell {
			cells[i] = `"` + cell + `"`
		}
	}
	lines := strings.FieldsFunc(strings.Join(cells, separator),
		func(c rune) bool { return c == '\n' || c == '\r' && s.cr })
	return slices.DeleteFunc(lines, func(line string) bool { return isEmpty(strings.ReplaceAll(line, separator, "")) })
}

// rowLines returns the number of lines of a record that would be rows without quoting, or 0 if at most half of them
// are.
func (s *survey) rowLines(r record) (rows int) {
	if r.lines == 1 && r.quoted && !s.escaped { // most records, for which the lines would double the time
		cells := len(r.cells)
		for _, cell := range r.cells {
			cells += strings.Count(cell, string([]byte{s.separator}))
		}
		if cells == s.width {
			return 1
		}
		return 0
	}
	lines := s.plainLines(r)
	for _, line := range lines {
		// A row may have a note after its last value, but prose has any number of commas.
		cells := 1 + strings.Count(line, string([]byte{s.separator}))
		if cells == s.width || cells == s.width+1 && r.lines > 1 && s.width > 1 {
			rows++
		}
	}
	if 2*rows <= len(lines) || r.lines > 1 && len(lines) < 2 {
		return 0
	}
	return rows
}

// isProse reports whether the lines of a value in a file with commas are more likely a text than rows. At least
// half of them have a space after a comma, or a word in a column of numbers. With one column, each line would be a
// row.
func (s *survey) isProse(r record) bool {
	if s.separator != ',' {
		return s.separator == noSeparator
	}
	lines, prose := s.plainLines(r), 0
	for _, line := range lines {
		for i, cell := range strings.Split(line, ",") {
			if i > 0 && !s.spaced && strings.HasPrefix(cell, " ") || i >= s.width ||
				s.values[i] && classify(strings.Trim(cell, `"`)) == word {
				prose++
				break
			}
		}
	}
	return s.width == 1 || 2*prose >= len(lines)
}

// flawed reports whether the file has quotation marks that no program would write in this reading.
func (s *survey) flawed() bool { return s.broken != nil || s.stray.found() || s.bare.found() }

// needsQuoting reports whether only quoting gives some rows, and a record without a flaw confirms their width.
func (s *survey) needsQuoting() bool {
	return s.needed > 0 && s.stray.count+s.bare.count < s.records-s.misfits
}

// always reports whether nearly all records have a quoted value, as those of a program that quotes every text.
func (s *survey) always() bool {
	lacking := s.records - s.enclosed.count - s.stray.count
	return s.enclosed.count > 1 && (lacking <= 1 || 10*lacking <= s.records)
}

// blankSurvey returns what the first records show about the rows. Records with quotation marks count only if the others
// do not decide.
func blankSurvey(source Source, d dialect) (s survey) {
	head := func(unquoted bool) []record {
		d.unquoted = unquoted
		skipped, rest, _ := newSeparatedReader(source(), d).head() // the survey has the error
		return withSkippedRows(skipped, rest)
	}
	records, lines := head(false), head(true)
	plain := slices.DeleteFunc(slices.Clone(records), func(r record) bool { return r.quoted })
	s.width = max(1, usualWidth(records))
	other := usualWidth(lines)
	lone := countWidth(records, s.width) == 1 && countWidth(plain, s.width) == 0 && countWidth(lines, other) > 1
	if lone || countWidth(plain, other) > countWidth(plain, s.width) || len(records) == 0 {
		s.width = max(1, other)
	}
	rows := slices.DeleteFunc(records, func(r record) bool { return len(r.cells) != s.width })
	for i := range s.width {
		s.values = append(s.values, len(rows) > 1 && censusOf(rows[1:], i).onlyValues())
	}
	return s
}

// countWidth returns the number of records with some number of cells.
func countWidth(records []record, width int) (n int) {
	for _, r := range records {
		if len(r.cells) == width {
			n++
		}
	}
	return n
}

// chooseQuoting returns the dialect with the meaning that quotation marks have in a file, and perhaps a warning.
// refused tells that the scan with d has failed, which stray marks may have caused.
func (o *Options) chooseQuoting(source Source, d dialect, refused bool) (_ dialect, warning string, err error) {
	blank := blankSurvey(source, d)
	s, err := o.survey(source, blank, d)
	if err != nil || d.unquoted {
		return d, "", err
	}
	if s.flawed() && o.Backslash == 0 {
		escaped := d
		escaped.escaped = true
		e, err := o.survey(source, blankSurvey(source, escaped), escaped)
		if err != nil || e.escapedQuote && !e.flawed() && !e.unknownEscape {
			return escaped, "", err
		}
	}
	const inValue = "the quotation marks join lines or values that may be separate"
	switch {
	case s.broken != nil && o.Quotes == Yes:
	case s.broken != nil:
		return o.withoutQuoting(source, blank, s)
	case o.Quotes == Yes:
	case s.torn.found():
		reason := fmt.Sprintf("a quoted value has a quotation mark that is not doubled, and may continue in line %d",
			s.torn.line)
		err = o.unclearQuoting(source, d, s.stray.line, reason)
	case s.joined.found() && s.joined.count >= s.needed:
		err = o.unclearQuoting(source, d, s.joined.line, inValue)
	case s.joined.found():
		warning = o.at(s.joined.line, "%s, in %s", inValue, counted(s.joined.count, "row"))
	case s.stray.found() && !s.always() && (refused && s.needed == s.neededStray || !s.needsQuoting()):
		err = o.unclearQuoting(source, d, s.stray.line, "a value begins with a quotation mark, "+
			"and has one that is not doubled")
	case s.needsQuoting():
	case s.bare.found() && s.enclosed.found() && !s.always():
		reason := fmt.Sprintf("a value is in quotation marks, but line %d has such a mark in its text", s.bare.line)
		err = o.unclearQuoting(source, d, s.enclosed.line, reason)
	case s.prose.found() && s.width == 1 && o.extension() == ".txt":
		err = o.unclearQuoting(source, d, s.prose.line, inValue)
	case s.prose.found():
		warning = o.at(s.prose.line, "a quoted value spans lines in %s; --no-quotes reads each line as a row",
			counted(s.prose.count, "row"))
	case s.needless.found() && !s.always() && d.separator == '\t':
		warning = o.at(s.needless.line, "the quotation marks around values are removed in %s; --no-quotes keeps them",
			counted(s.enclosed.count, "row"))
	}
	return d, warning, err
}

// withoutQuoting returns the dialect without quoting for a file that cannot be read with it, if each line is then a row
// and the file does not look like one that quotes and is damaged.
func (o *Options) withoutQuoting(source Source, blank, quoted survey) (_ dialect, warning string, err error) {
	d := quoted.dialect
	d.unquoted = true
	s, err := o.survey(source, blank, d)
	switch tabs := d.separator == '\t'; {
	case err != nil:
		return d, "", err
	case s.misfits > 0, s.enclosed.found() && (!tabs || 10*s.enclosed.count > s.records):
	case tabs || errors.Is(quoted.broken, errMalformed) || quoted.stray.found():
		const kept = "a quotation mark begins a value but does not enclose it: all quotation marks are kept as text"
		return d, o.at(quoted.brokenLine, kept), nil
	}
	return d, "", o.unclearQuoting(source, quoted.dialect, quoted.brokenLine, quoted.broken.Error())
}

// unclearQuoting returns the error that shows the rows from a line on, in each reading that has some.
func (o *Options) unclearQuoting(source Source, d dialect, line int, reason string) error {
	unquoted, lenient, escaped := d, d, d
	unquoted.unquoted, lenient.lenient, escaped.escaped = true, true, true
	readings := []reading{readingOf("--no-quotes", o.recordsFrom(source, unquoted, line))}
	if rows := o.recordsFrom(source, lenient, line); len(rows) > 0 {
		readings = append(readings, readingOf("--quotes", rows))
	}
	rows := o.recordsFrom(source, escaped, line)
	if !d.escaped && slices.ContainsFunc(rows, func(r record) bool { return r.escapedQuote }) {
		readings = append(readings, readingOf("--backslash", rows))
	}
	return o.ambiguous(line, reason, readings...)
}

// recordsFrom returns some records from a line on, for a message. A reading that fails has those before its error.
func (o *Options) recordsFrom(source Source, d dialect, line int) (rows []record) {
	for reader := newSeparatedReader(source(), d); len(rows) < shownRows; {
		r, err := reader.read()
		if err != nil {
			break
		}
		if r.line+r.lines > line && !r.blank() {
			rows = append(rows, r.clone())
		}
	}
	return rows
}
