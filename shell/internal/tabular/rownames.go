package tabular

import (
	"slices"
	"strconv"
	"strings"
)

// rowNamesColumn is the name of a first column that the header leaves out, as R does.
const rowNamesColumn = "row_names"

// shortHeader returns the index of a record that has one cell less than all records below it, or -1.
func shortHeader(records []record) int {
	width := usualWidth(records)
	at := slices.IndexFunc(records, func(r record) bool { return len(r.cells) == width }) - 1
	if at < 0 || len(records[at].cells) != width-1 || records[at].filled() != width-1 || records[at].commented() ||
		slices.ContainsFunc(records[at+1:], func(r record) bool { return len(r.cells) != width }) {
		return -1
	}
	return at
}

// withRowNames returns records whose header also names the first column.
func withRowNames(records []record, at int) []record {
	records = slices.Clone(records)
	r := &records[at]
	r.cells, r.classes = slices.Concat([]string{rowNamesColumn}, r.cells), slices.Concat([]class{word}, r.classes)
	r.marks = nil
	return records
}

// findRowNames returns the index of a header that leaves out the first column, or -1. In another reading the last
// column has no name, or a separator has split a value of each row.
func (o *Options) findRowNames(records []record, separator byte) int {
	at := shortHeader(records)
	switch {
	case o.RowNames == No || o.Header == WithoutHeader || len(records) == 0:
		return -1
	case o.RowNames == Yes:
		return max(at, 0)
	case at < 0 || follows(records, at+1) && records[at+1].number > o.Skip+1:
		return -1
	case len(o.Table) > 0 && newMatcher(o.Table).match(records[at]).known == 0:
		return -1
	}
	header, rows := records[at], records[at+1:]
	last, names := len(header.cells), map[string]bool{}
	quoted, counting := header.quoted, true
	for i, r := range rows {
		n, err := strconv.ParseInt(r.cells[0], 10, 64)
		counting = counting && err == nil && n == r.number-header.number
		quoted = quoted && r.mark(0) == quotedCell
		if names[r.cells[0]] = true; len(names) <= i || isEmpty(r.cells[0]) {
			return -1
		}
	}
	whole := separator != ',' || !slices.ContainsFunc(rows, record.maybeSplit)
	switch values, first := censusOf(rows, last), judge(rows[0], rows[1:]); {
	case values.usual() == empty, first == isHeader, first == undecided && last == 1:
		return -1 // the rows end with a separator, or follow a title
	case quoted, whole && last > 1 && (counting && len(rows) > 1 || values.onlyValues()):
		return at
	}
	return -1
}

// maybeSplit reports whether two cells may be the parts of one value with a comma, as in 12,50 or "Doe, J.".
func (r record) maybeSplit() bool {
	for i := 2; i < len(r.cells); i++ {
		if digits, rest := cutDigits(r.cells[i]); digits != "" && rest == "" && r.class(i-1) == numeral {
			return true
		}
	}
	return slices.ContainsFunc(r.cells, func(cell string) bool { return strings.HasPrefix(cell, " ") })
}
