package tabular

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The mode csv of the shell writes NULL as nothing, an empty text as "", and a blob as X'00FF'. Other programs write
// an empty text as nothing, and a line of separators for an empty row. A file is therefore read as an export only if
// the shell could have written it.

// exportedNumber matches an integer or a real as the shell writes it.
var exportedNumber = regexp.MustCompile(`^(0|-?[1-9]\d*|-?(0|[1-9]\d*)\.(0|\d*[1-9])(e[+-]\d+)?|-?Inf)$`)

// origin is what the rows show about the program that wrote them.
type origin struct {
	emptyText bool // a value is ""
	foreign   bool // a value has quotation marks that it does not need
}

// isBlobLiteral reports whether a text is a blob in the syntax of SQL.
func isBlobLiteral(text string) bool {
	return len(text) > 2 && text[0] == 'X' && text[1] == '\'' && text[len(text)-1] == '\'' && isHex(text[2:len(text)-1])
}

func isHex(text string) bool {
	return len(text)%2 == 0 && strings.TrimLeft(text, "0123456789abcdefABCDEF") == ""
}

// decodeHex returns the bytes of a text for which isHex is true.
func decodeHex(text string) []byte {
	blob, _ := hex.DecodeString(text) // cannot fail
	return blob
}

// numberOf returns the value of a text that the shell may have written for a number.
func numberOf(text string) (value any, is bool) {
	if !exportedNumber.MatchString(text) {
		return nil, false
	}
	if !strings.ContainsAny(text, ".I") {
		n, err := strconv.ParseInt(text, 10, 64)
		return n, err == nil
	}
	f, err := strconv.ParseFloat(text, 64)
	return f, err == nil && !parseNumber(text, '.').long
}

// observeCell examines a cell of a row, and returns the size of its value.
func (s *separatedFile) observeCell(f *field, cell string, mark cellMark, line int) (size int) {
	switch {
	case mark == nullCell || s.isNull(cell):
		return 0
	case mark == quotedCell && cell == "":
		s.origin.emptyText = true
	case mark == quotedCell:
		needed := strings.ContainsAny(cell, ",\"\r\n") || strings.IndexByte(cell, s.separator) >= 0 ||
			isBlobLiteral(cell)
		s.origin.foreign = s.origin.foreign || !needed
	case cell == "":
		f.empties = true
	case isBlobLiteral(cell):
		f.blobs.add(line, cell)
		f.observe(cell, line, s.options.Decimal)
		return len(cell) / 2
	case f.target != nil && f.target.untyped():
		if _, is := numberOf(cell); is {
			f.exported.add(line, cell)
		}
	}
	if f.mayBeNumeric && isEmpty(cell) && (cell != "" || mark == quotedCell) {
		f.altered.add(line, cell)
	}
	f.observe(cell, line, s.options.Decimal)
	return len(cell)
}

// exportDialect reports whether the shell could have written the beginning of the file.
func (s *separatedFile) exportDialect() bool {
	d := s.dialect
	return (d.separator == ',' || s.options.Separator != "") && !d.cr && !d.crlf && !d.spaced && !d.unquoted &&
		!d.escaped && s.header.number <= 1
}

// mayBeExport reports whether the shell could have written the file.
func (s *separatedFile) mayBeExport(t *tally) bool {
	return s.exportDialect() && !s.origin.foreign && !t.short.found() && !t.long.found() && !t.stray.found() &&
		s.lines.empty == 0 && (s.skipped == 0 || s.options.Skip > 0) && !slices.ContainsFunc(s.fields, s.foreignValues)
}

// foreignValues reports whether a column has a value that no export of it has: a number such as 2.50, or NULL although
// it is NOT NULL or the rowid.
func (s *separatedFile) foreignValues(f *field) bool {
	return f.target != nil && f.padded || f.empties && f.column != noColumn && s.options.excludesNull(f.column)
}

// excludesNull reports whether a column of the existing table cannot contain NULL.
func (o *Options) excludesNull(column int) bool {
	c := o.Table[column]
	otherKey := func(other Column) bool { return other.Key && other != c }
	return c.NotNull || c.Key && strings.EqualFold(c.Type, "integer") && !slices.ContainsFunc(o.Table, otherKey)
}

// formatted reports whether a column for numbers has one such as 1,234, which an export has only as a text.
func formatted(f *field) bool { return f.target != nil && f.numbers > f.literals }

// decideAltered decides about the texts in the columns for numbers, in a file that may be an export of the table. They
// stay texts if it surely is one, and are otherwise converted with a warning.
func (p *Plan) decideAltered(sure bool) {
	o := &p.options
	for _, f := range p.fields {
		switch {
		case !f.altered.found() || f.column == noColumn || f.target != &o.Table[f.column]:
		case o.Decimal != 0 || o.EmptyIsNull != 0:
		case sure:
			f.verbatim, f.mayBeNumeric, f.code = true, false, finding{}
			p.warn(f.altered.line, "column %q is %s, but keeps %s of the export as text, first %s; %s converts them",
				f.name, f.target.Type, counted(f.altered.count, "value"), f.altered.value, typeFlag(f, "NUMERIC"))
		default:
			p.warn(f.altered.line, "column %q is %s, and converts %s to a number or NULL, first %s; %s keeps them",
				f.name, f.target.Type, counted(f.altered.count, "text"), f.altered.value, typeFlag(f, "TEXT"))
		}
	}
}

// namesTable reports whether the header has exactly the names of all columns of the existing table, in their order.
func (s *separatedFile) namesTable() bool {
	cells := s.header.cells
	for _, column := range s.options.Table { // the export also has the generated columns
		at := slices.Index(cells, column.Name)
		if at < 0 {
			return false
		}
		cells = cells[at+1:]
	}
	return !s.creates()
}

// decideOrigin decides what empty values, blob literals and numbers in columns without a type mean.
func (s *separatedFile) decideOrigin(t *tally) {
	o, possible := &s.options, s.mayBeExport(t)
	free := !o.Text && o.EmptyIsNull != No
	// Other programs quote an empty text only if they quote all texts, or if it is alone in its line.
	sure := s.origin.emptyText && len(s.fields) > 1
	if free && possible && s.namesTable() {
		s.decideAltered(sure)
	}
	possible = possible && (sure || !slices.ContainsFunc(s.fields, formatted))
	s.export = free && possible && s.namesTable()
	s.nulls = o.EmptyIsNull == Yes || s.export || free && s.origin.emptyText
	s.nullRows = s.nulls && (possible || o.EmptyIsNull == Yes) && !slices.ContainsFunc(s.fields, func(f *field) bool {
		return f.column != noColumn && (o.Table[f.column].NotNull || o.Table[f.column].Key)
	})
	for _, f := range s.fields {
		switch {
		case o.Text || !f.blobs.found():
		case f.target == nil:
			f.binary = f.blobs.count == f.filled.count
		default:
			f.binary = s.export || f.target.binary() || f.target.untyped()
		}
		if s.export && f.exported.found() {
			s.warn(f.exported.line, "column %q has no type, and gets %s, first %s; %s keeps them as text",
				f.name, counted(f.exported.count, "number"), f.exported.value, typeFlag(f, "TEXT"))
		}
	}
	s.warnAboutNulls()
	// The rest of the file may look like an export of the table, also of one that is created from its header.
	empties := t.blanks > 0 || slices.ContainsFunc(s.fields, func(f *field) bool { return f.empties })
	if free && empties && !s.nulls && s.exportDialect() && s.header.number == 1 && (s.creates() || s.namesTable()) {
		s.Resume = "--empty text"
	}
}

// warnAboutNulls reports the empty values that are NULL although other programs write the same file for empty texts.
func (s *separatedFile) warnAboutNulls() {
	hasBlobs := func(f *field) bool { return f.blobs.found() }
	if !s.export || s.options.EmptyIsNull != 0 || s.origin.emptyText || slices.ContainsFunc(s.fields, hasBlobs) {
		return
	}
	for _, f := range s.fields {
		if f.empties && f.column != noColumn && !f.mayBeNumeric && !f.vector {
			s.AssumedNull = append(s.AssumedNull, s.options.Table[f.column].Name)
		}
	}
	if len(s.AssumedNull) > 0 {
		s.Warnings = append(s.Warnings, fmt.Sprintf("%s: empty values in %s are NULL, because the file has the "+
			"form of an export of the table; --empty text stores empty texts", s.options.Name, quoteAll(s.AssumedNull)))
	}
}

// nullFact describes what the empty values in columns of text become, or returns "" if none is NULL.
func (s *separatedFile) nullFact() string {
	var nulls, texts []string
	for _, f := range s.fields {
		switch {
		case !s.nulls || !f.empties || f.decimal != 0 || f.position == noColumn:
		case s.emptyIsNull(f):
			nulls = append(nulls, f.name)
		default:
			texts = append(texts, f.name)
		}
	}
	const fact = "empty values without quotation marks are NULL"
	switch {
	case len(nulls) == 0:
		return ""
	case len(texts) > 0:
		return fact + " except in " + quoteAll(texts)
	}
	return fact
}

// value returns the value of a cell.
func (s *separatedFile) value(f *field, cell string, mark cellMark) any {
	switch {
	case mark == nullCell || s.isNull(cell):
		return nil
	case mark == quotedCell:
	case cell == "" && s.emptyIsNull(f):
		return nil
	case f.binary && isBlobLiteral(cell):
		return decodeHex(cell[2 : len(cell)-1])
	case s.export && f.exported.found(), f.verbatim:
		if number, is := numberOf(cell); is {
			return number
		}
	}
	return f.convert(cell)
}

// emptyIsNull reports whether an empty value without quotation marks is NULL, even if the column is not for numbers.
func (s *separatedFile) emptyIsNull(f *field) bool {
	if f.column != noColumn && s.options.Table[f.column].NotNull && s.options.EmptyIsNull != Yes {
		return false
	}
	return s.nulls || f.binary || f.target != nil && f.target.vector()
}
