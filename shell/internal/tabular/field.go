package tabular

import (
	"fmt"
	"strings"
)

// finding counts the occurrences of something, and keeps the first one.
type finding struct {
	count int64
	line  int
	value string // the first characters, quoted
}

func (f *finding) add(line int, value string) {
	if f.count++; f.count == 1 {
		f.line, f.value = line, fmt.Sprintf("%.40q", value)
	}
}

func (f finding) found() bool { return f.count > 0 }

// field is a column of the file, with what the scan has seen in it.
type field struct {
	name    string
	unnamed bool
	// column is its index in the existing table, or noColumn.
	column int
	// mayBeNumeric is set if the texts of the field are examined.
	mayBeNumeric bool

	filled   finding // values that are not empty
	numbers  int64
	literals int64   // numbers that are SQL literals with a decimal point
	text     finding // values that are no numbers
	long     finding
	// point and comma are the numbers that are valid with only that decimal separator. Numbers such as 1,234 are valid with
	// both, and have two values.
	point, comma, pointOrGroup, commaOrGroup finding
	withPoint, withComma                     traits
	kinds                                    jsonKinds

	// position is its index in a row, or noColumn if it is not loaded.
	position int
	// decimal is the decimal separator if the field is loaded as numbers, and otherwise 0.
	decimal byte
}

// observe examines a text. decimal is the decimal separator, or 0 if it is not known.
func (f *field) observe(cell string, line int, decimal byte) {
	if cell = strings.TrimSpace(cell); cell == "" {
		return
	}
	if f.filled.add(line, cell); !f.mayBeNumeric {
		return
	}
	var point, comma number
	if decimal != ',' {
		point = parseNumber(cell, '.')
	}
	if point.valid && !point.marked {
		comma = point
	} else if decimal != '.' {
		comma = parseNumber(cell, ',')
	}
	switch {
	case !point.valid && !comma.valid:
		f.text.add(line, cell)
		return
	case !point.valid:
		f.comma.add(line, cell)
	case !comma.valid:
		f.point.add(line, cell)
	case point.marked && strings.Contains(cell, "."):
		f.pointOrGroup.add(line, cell)
	case point.marked:
		f.commaOrGroup.add(line, cell)
	}
	if f.numbers++; point.literal {
		f.literals++
	}
	f.withPoint.add(point.traits)
	f.withComma.add(comma.traits)
	if point.long || comma.long {
		f.long.add(line, cell)
	}
}

// observeSkipped notes the decimal separator of a row that is skipped, so that an import continues with the same one.
func (f *field) observeSkipped(cell string, line int, decimal byte) {
	other := field{mayBeNumeric: f.mayBeNumeric, point: f.point, comma: f.comma}
	other.observe(cell, line, decimal)
	f.point, f.comma = other.point, other.comma
}

// isCode reports whether the numbers of a new column would lose something.
func (f *field) isCode() bool { return f.withPoint.code || f.withComma.code }

// newType returns the type of a new column whose texts are all numbers with f.decimal, or "" and the reason why it is TEXT.
func (f *field) newType() (name, reason string) {
	t := f.withPoint
	if f.decimal == ',' {
		t = f.withComma
	}
	switch {
	case t.wide && t.real:
		return "", "it has fractions, and integers with more digits than a REAL keeps"
	case t.spaced && !t.real:
		return "", "it has spaces between digits"
	case t.real:
		return "REAL", ""
	}
	return "INTEGER", ""
}

// convert returns the value of a text.
func (f *field) convert(cell string) any {
	if f.decimal == 0 {
		return cell
	}
	trimmed := strings.TrimSpace(cell)
	switch {
	case trimmed == "":
		return nil
	case f.decimal == '.' && f.literals == f.filled.count:
		return trimmed
	}
	switch n := parseNumber(trimmed, f.decimal); {
	case !n.valid:
		return cell
	case n.literal:
		return trimmed
	}
	return toLiteral(trimmed, f.decimal)
}
