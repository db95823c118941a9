package tabular

import (
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
)

// totalForm matches the label of a row of totals.
var totalForm = regexp.MustCompile(`^\s*(?i:(grand )?totals?|sum|summe|gesamt|totale|totaal)\s*:?\s*$`)

// shape is what the scan notes about whole rows.
type shape struct {
	first, last        record
	short, long, stray finding
}

// scanSeparated detects the dialect and the header, and examines all rows.
func (p *Plan) scanSeparated(source Source, sample []byte) (err error) {
	if p.dialect, err = p.options.detectDialect(sample); err != nil {
		return err
	}
	if err := p.findFields(source); err != nil {
		return err
	}
	if err := p.findEnd(source); err != nil {
		return err
	}
	var s shape
	blanks := int64(0) // after the last row
	err = p.records(source, func(r record) error {
		switch {
		case r.number <= p.header.number:
		case r.number <= p.Before:
			p.observeSkipped(r)
		case r.blank() && len(p.fields) == 1 && len(r.cells) == 1:
			blanks++
		case r.blank():
			p.blanks++
		default:
			p.rows, blanks = p.rows+blanks+1, 0
			p.observeRow(r, &s)
		}
		return nil
	})
	if err != nil {
		return err
	}
	p.last, p.blanks = s.last.number, p.blanks+blanks
	if err := p.checkFirst(s.first); err != nil {
		return err
	}
	if err := p.checkLast(s.last); err != nil {
		return err
	}
	return p.checkWidths(s)
}

// records calls visit for each record up to p.last.
func (p *Plan) records(source Source, visit func(record) error) error {
	for reader := newSeparatedReader(source(), p.dialect); reader.record.number < p.last; {
		r, err := reader.read()
		if err == io.EOF {
			break
		}
		if err != nil {
			return p.options.errorAt(r.line, "%w", err)
		}
		if err := visit(r); err != nil {
			return err
		}
	}
	return nil
}

// findFields finds the header, and creates a field for each of its cells or for each position.
func (p *Plan) findFields(source Source) error {
	reader := newSeparatedReader(source(), p.dialect)
	skipped, rest, err := reader.head(p.options.Skip)
	switch {
	case err != nil:
		return p.options.errorAt(reader.record.line, "%w", err)
	case p.creates():
		p.top, err = p.options.findNewHeader(rest)
	default:
		p.top, err = p.options.findHeader(skipped, rest)
	}
	if err != nil {
		return err
	}
	p.Before = max(p.Before, p.header.number)
	switch {
	case p.header.number > 0:
		p.nameFields()
	case p.creates():
		for i := range max(usualWidth(rest), len(rest[0].cells)) {
			p.fields = append(p.fields, p.newField(fmt.Sprint("c", i+1), noColumn))
		}
	default:
		for i, column := range p.options.Table {
			p.fields = append(p.fields, p.newField(column.Name, i))
		}
	}
	if len(rest) > 0 && len(rest[0].cells) == 1 && len(p.options.Table) != 1 && p.titles == 0 {
		if at := strings.IndexAny(rest[0].cells[0], string(separators)); at >= 0 && !rest[0].quoted {
			p.warn(rest[0].line, "the line has one column; --separator %q sets another separator", rest[0].cells[0][at:at+1])
		}
	}
	return nil
}

func (p *Plan) nameFields() {
	var renamed []string
	for i, name := range columnNames(p.header.cells) {
		column := noColumn
		if !p.creates() {
			column = p.columns[i]
		}
		f, written := p.newField(name, column), strings.TrimSpace(p.header.cells[i])
		if f.unnamed = written == ""; !f.unnamed && name != written {
			renamed = append(renamed, fmt.Sprintf("%.40q to %.40q", written, name))
		}
		p.fields = append(p.fields, f)
	}
	if len(renamed) > 0 && p.creates() {
		p.warn(p.header.line, "columns renamed: %s", list(renamed))
	}
}

// findEnd sets p.last to the record before the footer.
func (p *Plan) findEnd(source Source) error {
	p.last = math.MaxInt64
	if p.options.Footer == nil || *p.options.Footer == 0 {
		return nil
	}
	footer := []int64{0} // the last records that are not empty
	err := p.records(source, func(r record) error {
		if !r.blank() {
			if footer = append(footer, r.number); int64(len(footer)) > *p.options.Footer {
				footer = footer[1:]
			}
		}
		return nil
	})
	p.last = footer[0] - 1
	return err
}

func (p *Plan) observeSkipped(r record) {
	if len(r.cells) == len(p.fields) {
		for i, f := range p.fields {
			f.observeSkipped(r.cells[i], r.line, p.options.Decimal)
		}
	}
}

func (p *Plan) observeRow(r record, s *shape) {
	if s.first.number == 0 {
		s.first = r
		s.first.cells = slices.Clone(r.cells)
	}
	cells := append(s.last.cells[:0], r.cells...)
	s.last, s.last.cells = r, cells
	if r.stray {
		s.stray.add(r.line, "")
	}
	if n := len(r.cells); n < len(p.fields) && !p.fields[n].unnamed {
		s.short.add(r.line, r.cells[n-1])
	}
	for i, cell := range r.cells {
		if i >= len(p.fields) && !isEmpty(cell) {
			s.long.add(r.line, cell)
			break
		}
		if i < len(p.fields) && !p.isNull(cell) {
			p.fields[i].observe(cell, r.line, p.options.Decimal)
		}
	}
}

// checkFirst refuses a first row that has words where all others have numbers. It is a header with other names, or contains units.
func (p *Plan) checkFirst(r record) error {
	if r.number == 0 || r.hasValues() || p.options.Header != 0 || p.options.Skip > 0 && !p.creates() {
		return nil
	}
	var odd *field
	words := false // in the columns of text
	for i, f := range p.fields {
		switch {
		case classify(r.cell(i)) != word:
		case f.text.count == 1 && f.numbers > 0 && !strings.ContainsAny(r.cell(i), "0123456789"):
			odd = f
		default:
			words = true
		}
	}
	switch {
	case odd != nil && p.header.number == 0:
		return p.options.errorAt(r.line, "the line looks like a header, because column %q has %s above its numbers, but it does not name the columns of the table: use --skip %d to load the rest by position, or --no-header to load it too",
			odd.name, odd.text.value, r.number)
	case odd != nil && !words && len(p.fields) > 1 && odd.numbers > 1:
		return p.options.errorAt(r.line, "the line looks like units or a second header, because column %q has %s above its numbers: remove the line, or use --header to load it as a row",
			odd.name, odd.text.value)
	case p.header.number == 0 && newMatcher(p.options.Table).match(r).known > 0:
		p.warn(r.line, "the line contains the name of a column and is loaded as a row; use --skip %d if it is a header", r.number)
	}
	return nil
}

// checkLast refuses a last row of totals, which would double each sum.
func (p *Plan) checkLast(r record) error {
	isWord := func(cell string) bool { return classify(cell) == word }
	label := slices.IndexFunc(r.cells, isWord)
	if p.options.Footer != nil || p.rows < 3 || label < 0 || !totalForm.MatchString(r.cells[label]) || !r.hasValues() ||
		slices.ContainsFunc(r.cells[label+1:], isWord) || label > 0 && r.filled() == len(r.cells) {
		return nil
	}
	return p.options.errorAt(r.line, "the last line looks like totals, because it contains %q: use --footer 1 to leave it out, or --footer 0 to load it", r.cells[label])
}

// checkWidths reports the rows that do not have one value for each field. Some rows with more values indicate a separator in a
// value, which shifts the following ones.
func (p *Plan) checkWidths(s shape) error {
	if s.long.found() && !p.options.IgnoreExtra && (p.header.number > 0 || s.long.count < p.rows) {
		return p.options.errorAt(s.long.line, "the row has more values than the %s, and %s is left over: quote the values that contain %s, or use --ignore-extra to drop the last values",
			counted(int64(len(p.fields)), "column"), s.long.value, separatorName(p.dialect.separator))
	}
	if s.long.found() {
		p.warn(s.long.line, "more than %s in %s: the extra values are not loaded, first %s", counted(int64(len(p.fields)), "value"), counted(s.long.count, "row"), s.long.value)
	}
	if s.short.found() {
		p.warn(s.short.line, "fewer than %d values in %s, first after %s: the rest is NULL", len(p.fields), counted(s.short.count, "row"), s.short.value)
	}
	if s.stray.found() {
		p.warn(s.stray.line, "a quotation mark inside a quoted field is not doubled in %s: it is kept", counted(s.stray.count, "row"))
	}
	return nil
}

func (p *Plan) separatedRows(source Source, visit func(Row) error) error {
	values := make([]any, len(p.Columns))
	return p.records(source, func(r record) error {
		if r.number <= p.Before || r.blank() && (len(p.fields) > 1 || len(r.cells) > 1) {
			return nil
		}
		clear(values)
		for i, f := range p.fields[:min(len(p.fields), len(r.cells))] {
			if f.position != noColumn && !p.isNull(r.cells[i]) {
				values[f.position] = f.convert(r.cells[i])
			}
		}
		return visit(Row{values, r.line, r.number})
	})
}

func (p *Plan) separatedFacts() []string {
	facts := []string{"separated by " + separatorName(p.dialect.separator)}
	if p.dialect.spaced {
		facts[0] += " and spaces"
	}
	if p.dialect.declared {
		facts = append(facts, "sep= in line 1")
	}
	if p.titles > 0 {
		facts = append(facts, counted(int64(p.titles), "title row")+" skipped")
	}
	switch {
	case p.header.number == 0 && p.creates():
		facts = append(facts, "no header")
	case p.header.number == 0:
		facts = append(facts, "columns by position")
	case p.creates():
		facts = append(facts, fmt.Sprint("header in line ", p.header.line))
	default:
		facts = append(facts, fmt.Sprint("columns by the header in line ", p.header.line))
	}
	if p.blanks > 0 {
		facts = append(facts, counted(p.blanks, "empty row")+" skipped")
	}
	return facts
}
