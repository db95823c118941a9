package tabular

import (
	"slices"
	"strings"
)

// cellMark tells how a cell is written.
type cellMark uint8

const (
	plainCell cellMark = iota
	quotedCell
	nullCell // \N, with backslash escapes
)

// record is one record of separated values.
type record struct {
	cells  []string
	marks  []cellMark // for each cell; empty if all are plain
	line   int        // at which it begins, from 1
	lines  int        // that it has
	number int64      // from 1
	// markup is the reason why a line that describes the file is no row.
	markup string
	// classes contains the class of each cell, in the first records of a file.
	classes []class

	quoted    bool // a cell is quoted
	stray     bool // a quotation mark in a quoted cell is not doubled
	bare      bool // a cell that is not quoted has a quotation mark
	cut       bool // a malformed cell of a skipped record was ended with its line
	unended   bool // the file ends without a line end
	backslash bool // a cell has a backslash
	// With backslash escapes: a quoted cell has an escaped quotation mark, and an escape has no meaning.
	escapedQuote, unknownEscape bool
	// In a dialect with spaces: a space follows a separator, and a cell without quotation marks follows one directly.
	spaced, tight bool
}

// clone returns a record that stays valid after the next read.
func (r record) clone() record {
	r.cells, r.marks = slices.Clone(r.cells), slices.Clone(r.marks)
	return r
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

// blank reports whether the record contains only separators and spaces. A quoted empty text and \N are values.
func (r record) blank() bool {
	return !slices.ContainsFunc(r.cells, func(cell string) bool { return !isEmpty(cell) }) &&
		!slices.ContainsFunc(r.marks, func(mark cellMark) bool { return mark != plainCell })
}

// cell returns a cell, or "" if the record is shorter.
func (r record) cell(i int) string {
	if i < len(r.cells) {
		return r.cells[i]
	}
	return ""
}

func (r record) mark(i int) cellMark {
	if i < len(r.marks) {
		return r.marks[i]
	}
	return plainCell
}

// commented reports whether the record begins as a comment does.
func (r record) commented() bool { return strings.HasPrefix(r.cell(0), "#") && r.mark(0) == plainCell }

// remark reports whether the record is a comment whatever its width. Values such as #1 have no space after the sign.
func (r record) remark() bool {
	return r.commented() && (len(r.cells) == 1 || strings.HasPrefix(r.cells[0], "# "))
}

// text returns the values for a message.
func (r record) text() string { return quoteAll(r.cells) }
