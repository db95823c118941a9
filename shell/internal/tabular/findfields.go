package tabular

import (
	"fmt"
	"slices"
	"strings"
)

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
		s.top, err = s.options.findNewHeader(rest, s.separator)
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
	if odd >= 0 && s.creates() && o.Header == 0 && !header.countsColumns() {
		s.warn(header.line, "a column is named %.40q; use %s--no-header if the line is a row",
			header.cells[odd], skipFlag(header))
	}
	if header.number == 0 && s.assumed {
		s.warn(records[0].line, "the line is loaded as a row; use --skip %d if it is a header",
			records[0].number)
	}
	splits := func(cell string) bool { return strings.IndexByte(cell, s.separator) >= 0 }
	if len(records) == 1 && header.number == 0 && o.Quotes == 0 && slices.ContainsFunc(records[0].cells, splits) &&
		records[0].quoted && s.creates() {
		s.warn(records[0].line, "a quoted value of the only row contains the separator; --no-quotes splits it")
	}
	if len(records) > 0 && len(o.Table) != 1 && !o.OneColumn && (len(s.fields) == 1 || header.number == 0) {
		if line, separator := o.otherSeparator(records); separator != "" {
			s.warn(line, "the line has one column; --separator %q sets another separator", separator)
		}
	}
}

// otherSeparator returns what may separate the values of records that were read as one column, or "", and the line that
// shows it: the first one, or a single row between what may be a title and a note.
func (o *Options) otherSeparator(records []record) (line int, separator string) {
	whole := func(r record) bool { return len(r.cells) == 1 && !r.quoted }
	for i, r := range records[:min(len(records), 2)] {
		at := strings.IndexAny(r.cells[0], string(separators))
		if at >= 0 && whole(r) && (i == 0 || len(records) <= 3) {
			return r.line, r.cells[0][at : at+1]
		}
	}
	words := len(strings.Fields(records[0].cells[0]))
	if !whole(records[0]) || o.Separator != "" || len(records) < 2 || words < 2 ||
		slices.ContainsFunc(records, func(r record) bool { return len(strings.Fields(r.cells[0])) < words }) {
		return 0, ""
	}
	return records[0].line, " "
}
