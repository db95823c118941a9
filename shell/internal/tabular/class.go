package tabular

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// class is the kind of a cell by which a header differs from a row.
type class int

const (
	empty class = iota
	word
	code // mostly digits, or an address: 27 Feb 2018, $7.80, AB-1234, ann@example.org
	numeral
	date
)

var (
	dateForm = regexp.MustCompile(`^\d{1,4}[-/.]\d{1,2}[-/.]\d{1,4}([ T]\d.*)?$`)
	yearForm = regexp.MustCompile(`^\s*(19|20)\d\d\s*$`)
	// missingForm matches the usual ways to write that a value is not known.
	missingForm = regexp.MustCompile(`^(?i:n/?a|nan|null|none|nil|unknown|\\N|[-–—?.*]+|#.*)$`)
	addressForm = regexp.MustCompile(`^(\S+@\S+\.\w+|\w+://\S+)$`)
)

// longestValue is the size in bytes above which a cell is a word without further examination.
const longestValue = 400

func classify(cell string) class {
	switch cell = strings.TrimSpace(cell); {
	case len(cell) > longestValue:
		return word
	case cell == "" || missingForm.MatchString(cell):
		return empty
	case parseNumber(cell, '.').valid || parseNumber(cell, ',').valid:
		return numeral
	case dateForm.MatchString(cell):
		return date
	case mostlyDigits(cell) || addressForm.MatchString(cell):
		return code
	}
	return word
}

// mostlyDigits reports whether a text has no more letters than digits. A letter with a digit is a usual name.
func mostlyDigits(text string) bool {
	digits, letters := 0, 0
	for _, r := range text {
		if unicode.IsDigit(r) {
			digits++
		} else if unicode.IsLetter(r) {
			letters++
		}
	}
	return digits > letters || digits == letters && digits > 1
}

// classified sets the classes of some records, and returns them.
func classified(records []record) []record {
	for i, r := range records {
		records[i].classes = make([]class, len(r.cells))
		for j, cell := range r.cells {
			records[i].classes[j] = classify(cell)
		}
	}
	return records
}

// class returns the class of a cell.
func (r record) class(i int) class {
	if i < len(r.classes) {
		return r.classes[i]
	}
	return classify(r.cell(i))
}

// has reports whether a cell of the record has one of some classes.
func (r record) has(classes ...class) bool {
	for i := range r.cells {
		if slices.Contains(classes, r.class(i)) {
			return true
		}
	}
	return false
}

// hasValues reports whether a record contains a number or a date.
func (r record) hasValues() bool { return r.has(numeral, date) }

// census contains the number of cells of each class in a column.
type census [date + 1]int

func censusOf(rows []record, column int) (c census) {
	for _, r := range rows {
		c[r.class(column)]++
	}
	c[empty] = 0
	return c
}

// usual returns the class of most cells that are not empty, or empty if there are none.
func (c census) usual() class { return class(slices.Index(c[:], slices.Max(c[:]))) }

// onlyValues reports whether the column has numbers or dates, and no texts.
func (c census) onlyValues() bool { return c.usual() >= numeral && c[word]+c[code] == 0 }
