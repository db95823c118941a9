package tabular

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// amountForm matches the quoted text of a number with a currency or a unit.
var amountForm = regexp.MustCompile(`^"-?(\p{Sc} ?-?\d[\d.,]*|\d[\d.,]*(( |\\u00a0)?[%\p{Sc}]| [\pL°]{1,3}))"$`)

// newField returns a field for the column with an index in the existing table, or for a new column.
func (p *Plan) newField(name string, column int) *field {
	f := &field{name: name, column: column, position: noColumn}
	if p.creates() {
		f.mayBeNumeric = !p.options.Text && p.format == Separated
	} else if column != noColumn {
		f.mayBeNumeric = !p.options.Text && p.options.Table[column].numeric()
	}
	return f
}

func (p *Plan) creates() bool { return len(p.options.Table) == 0 }

// decideColumns sets p.Columns after all rows were seen.
func (p *Plan) decideColumns() error {
	if err := p.checkUnknown(); err != nil {
		return err
	}
	if err := p.decideDecimals(); err != nil {
		return err
	}
	for _, f := range p.fields {
		switch {
		case p.creates() && (!f.unnamed || f.filled.found()):
			f.position, p.Columns = len(p.Columns), append(p.Columns, Column{Name: f.name, Type: p.typeOf(f)})
		case f.column != noColumn:
			f.position, p.Columns = len(p.Columns), append(p.Columns, p.options.Table[f.column])
			p.warnAboutValues(f)
		}
	}
	switch n := len(p.Columns); {
	case n == 0 && p.creates():
		return fmt.Errorf("%s contains no names to create a table from", p.options.Name)
	case n == 0 && p.rows > 0:
		return fmt.Errorf("%s names no column of the table", p.options.Name)
	case n > maxColumns:
		return fmt.Errorf("%s has %d columns, but a table can have at most %d", p.options.Name, n, maxColumns)
	}
	return nil
}

// absent returns the names of the columns of the existing table for which the file has no values.
func (p *Plan) absent() (names []string) {
	for i, column := range p.options.Table {
		if !slices.ContainsFunc(p.fields, func(f *field) bool { return f.column == i }) {
			names = append(names, column.Name)
		}
	}
	return names
}

// checkUnknown reports the fields for which the existing table has no column. They may be other names of the absent columns.
func (p *Plan) checkUnknown() error {
	var unknown []string
	line := p.header.line
	for _, f := range p.fields {
		if !p.creates() && f.column == noColumn && (!f.unnamed || f.filled.found()) {
			if unknown = append(unknown, f.name); line == 0 {
				line = f.kinds.line
			}
		}
	}
	switch absent := p.absent(); {
	case len(unknown) == 0:
	case len(absent) == 0 || p.options.IgnoreExtra:
		p.warn(line, "the table has no column %s: these values are not loaded", quoteAll(unknown))
	case p.format == JSON:
		return p.options.errorAt(line, "the table has no column %s, and the file has no %s: correct the names, or use --ignore-extra to load the other columns",
			quoteAll(unknown), quoteAll(absent))
	default:
		return p.options.errorAt(line, "the table has no column %s, and the header has no %s: correct the names, use --ignore-extra to load the other columns, or --no-header --skip %d to load by position",
			quoteAll(unknown), quoteAll(absent), p.Before)
	}
	return nil
}

// decideDecimals sets the decimal separator of each field that is loaded as numbers.
func (p *Plan) decideDecimals() error {
	var numeric []*field
	var points, commas bool // what the fields prove
	for _, f := range p.fields {
		if f.mayBeNumeric && (!p.creates() || f.numbers > 0 && !f.text.found() && !f.long.found() && !f.isCode()) {
			numeric = append(numeric, f)
			points, commas = points || f.point.found(), commas || f.comma.found()
		}
	}
	for _, f := range numeric {
		if err := p.decideDecimal(f, points, commas); err != nil {
			return err
		}
	}
	return nil
}

// decideDecimal sets the decimal separator of a field. points and commas tell which ones the file is known to use.
func (p *Plan) decideDecimal(f *field, points, commas bool) error {
	const flags = "use --decimal point or --decimal comma, or --text to keep the values as they are written"
	ambiguous := func(at finding) error {
		return p.options.errorAt(at.line, "column %q has %s, which can have a decimal separator or a separator of thousands: %s", f.name, at.value, flags)
	}
	semicolons := p.dialect.separator == ';' // spreadsheets use them where the comma is the decimal separator
	f.decimal = '.'
	switch {
	case p.options.Decimal != 0:
		f.decimal = p.options.Decimal
	case f.point.found() && f.comma.found():
		return p.options.errorAt(f.comma.line, "column %q has %s here and %s in line %d, whose decimal separators differ: %s",
			f.name, f.comma.value, f.point.value, f.point.line, flags)
	case f.point.found():
	case f.comma.found():
		f.decimal = ','
	case f.commaOrGroup.found() && (points == commas || commas && f.pointOrGroup.found()):
		return ambiguous(f.commaOrGroup)
	case f.commaOrGroup.found() && commas:
		f.decimal = ','
	case !f.pointOrGroup.found():
	case commas:
		return ambiguous(f.pointOrGroup)
	case points || !semicolons && f.pointOrGroup.count == f.numbers:
	case semicolons && (p.creates() || p.options.Table[f.column].integer()):
		return ambiguous(f.pointOrGroup)
	default:
		p.warn(f.pointOrGroup.line, "column %q has %s, which is read with a decimal point; use --decimal comma if the point separates thousands", f.name, f.pointOrGroup.value)
	}
	return nil
}

// typeOf returns the type of a new column.
func (p *Plan) typeOf(f *field) string {
	switch {
	case p.options.Text:
	case p.format == JSON:
		return p.jsonType(f)
	case f.decimal != 0:
		name, reason := f.newType()
		if name != "" {
			return name
		}
		f.decimal = 0
		p.warn(f.filled.line, "column %q is TEXT, because %s", f.name, reason)
	case f.isCode():
	case f.text.found() && f.numbers >= f.text.count:
		p.warn(f.text.line, "column %q is TEXT, because it has %s among its numbers, first %s; --null TEXT reads a text as NULL",
			f.name, counted(f.text.count, "text"), f.text.value)
	case f.text.found() && amountForm.MatchString(f.text.value):
		p.warn(f.text.line, "column %q is TEXT, because its numbers have a unit, first %s", f.name, f.text.value)
	case f.long.found() && !f.text.found():
		p.warn(f.long.line, "column %q is TEXT, because %s has too many digits for a number", f.name, f.long.value)
	}
	return "TEXT"
}

// warnAboutValues reports the values that do not suit a numeric column of the existing table.
func (p *Plan) warnAboutValues(f *field) {
	column := p.options.Table[f.column]
	if f.text.found() {
		p.warn(f.text.line, "column %q is %s, but gets %s instead of a number, first %s; --null TEXT reads a text as NULL",
			column.Name, column.Type, counted(f.text.count, "text"), f.text.value)
	}
	if f.long.found() {
		p.warn(f.long.line, "column %q is %s, and rounds %s with too many digits, first %s", column.Name, column.Type, counted(f.long.count, "number"), f.long.value)
	}
}

// Misfit describes the value of a row that the type of its column refuses, or returns "". A row id refuses all but integers in
// every table, so the primary key is examined first.
func (p *Plan) Misfit(values []any) string {
	for _, key := range []bool{true, false} {
		for i, column := range p.Columns {
			if _, absent := values[i].(Default); column.Key != key || !column.numeric() || values[i] == nil || absent {
				continue
			}
			text := fmt.Sprint(values[i])
			n := parseNumber(strings.TrimSpace(text), '.')
			_, fraction, _ := strings.Cut(text, ".")
			if n.literal && (!column.integer() || !n.long && strings.Trim(fraction, "0") == "") {
				continue
			}
			misfit := fmt.Sprintf("column %q is %s and cannot store %.40q", column.Name, column.Type, text)
			if p.format == Separated && p.header.number == 0 {
				misfit += "; the values are loaded by position, because no header names the columns"
			}
			return misfit
		}
	}
	return ""
}
