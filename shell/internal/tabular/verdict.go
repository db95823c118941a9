package tabular

import (
	"slices"
	"strconv"
	"strings"
)

// verdict tells what a record is, by a comparison with the rows below it.
type verdict int

const (
	undecided verdict = iota // it has texts above texts
	isHeader
	isRow
	mayBeHeader // its only name above values has a digit, and may be a code such as A7
)

// manyRows is the number of rows whose values show what else their column may contain.
const manyRows = 30

// judge compares a record with the rows below it.
func judge(r record, rows []record) verdict {
	rows = slices.DeleteFunc(slices.Clone(rows), func(row record) bool { return slices.Equal(row.cells, r.cells) })
	var names, values, doubts int // cells that are names, those that are like the values below, and those that may be
	var known, unknown int        // words that are among the repeated values of their columns, and those that are not
	var codes, periods []string   // names with a digit, and periods or ranges above numbers
	for i, cell := range r.cells {
		below, own := censusOf(rows, i), r.class(i)
		switch usual := below.usual(); {
		case own == empty:
		case own == word:
			switch seen, all := distinctValues(rows, i); {
			case seen[cell] && len(seen) < all:
				known++
			case usual > word && !strings.ContainsAny(cell, "0123456789"), below.onlyValues() && all >= manyRows:
				names++
			case below.onlyValues():
				codes = append(codes, cell)
			case all >= manyRows && 2*len(seen) <= all:
				unknown++
			}
		case yearForm.MatchString(cell) && lacksIntegers(rows, i):
			names++
		case yearForm.MatchString(cell) && usual != word && !mostlyYears(rows, i), usual == empty,
			usual == word && below[own] > 0:
			doubts++
		case below[own] > 0, own != numeral && usual != numeral && usual != word:
			values++
		case usual == numeral && own == code:
			periods = append(periods, cell)
		case usual == numeral:
			names++
		}
	}
	// One of these may be a code among numbers. As names they come in numbers, such as Q1 and Q2.
	for _, weak := range [][]string{periods, codes} {
		if names > 0 || slices.ContainsFunc(weak, func(cell string) bool { return cell != weak[0] }) {
			names += len(weak)
		}
	}
	switch indexed := isEmpty(r.cells[0]); {
	case names > values+known && !r.monotonous(),
		len(rows) > 0 && r.isSeries() && (values+known == 0 && doubts > 0 || names > 0 || indexed):
		return isHeader
	case values+doubts > 0, known > 0 && known >= unknown:
		return isRow
	case len(codes) > 0:
		return mayBeHeader
	}
	return undecided
}

// monotonous reports whether one text fills several cells and most of a record, as in the line below the questions of a
// survey. Such texts name no columns.
func (r record) monotonous() bool {
	counts := map[string]int{}
	return slices.ContainsFunc(r.cells, func(cell string) bool {
		counts[cell]++
		return !isEmpty(cell) && counts[cell] >= fewValues && 2*counts[cell] > len(r.cells)
	})
}

// lacksIntegers reports whether a column has several numbers or codes, and none is written as an integer.
func lacksIntegers(rows []record, column int) bool {
	below := censusOf(rows, column)
	return below[numeral]+below[code] >= fewValues && !slices.ContainsFunc(rows, func(r record) bool {
		return r.class(column) == numeral && !strings.ContainsAny(r.cell(column), ".,")
	})
}

// distinctValues returns the different values of a column that are not empty, and the number of all such values.
func distinctValues(rows []record, column int) (seen map[string]bool, all int) {
	seen = map[string]bool{}
	for _, r := range rows {
		if value := r.cell(column); !isEmpty(value) {
			seen[value], all = true, all+1
		}
	}
	return seen, all
}

func mostlyYears(rows []record, column int) bool {
	years := 0
	for _, r := range rows {
		if yearForm.MatchString(r.cell(column)) {
			years++
		}
	}
	return years > 0 && 2*years >= censusOf(rows, column)[numeral]
}

// isSeries reports whether the numbers of a record count columns. They are neighbours and integers: at least three in
// order, two that begin with 0 or 1, or two years with a usual distance. A series that has years and other numbers
// leaves out no number.
func (r record) isSeries() bool {
	var series []int
	years := 0
	first := slices.Index(r.classes, numeral)
	for i, cell := range r.cells {
		if r.class(i) != numeral {
			continue
		}
		n, err := strconv.Atoi(strings.TrimSpace(cell))
		if err != nil || i != first+len(series) {
			return false
		}
		series = append(series, n)
		if yearForm.MatchString(cell) {
			years++
		}
	}
	switch n := len(series); {
	case n == 1:
		return series[0] == 0 && len(r.cells) == 2 // a series of pandas
	case n == 2:
		step := series[1] - series[0]
		return step == 1 && series[0] <= 1 || years == n && slices.Contains([]int{1, 5, 10}, max(step, -step))
	case years > 0 && years < n && slices.Max(series)-slices.Min(series) >= n:
		return false
	case n > 2 && series[0] > series[1]:
		slices.Reverse(series)
	}
	return len(series) > 2 && slices.IsSorted(series) && len(slices.Compact(slices.Clone(series))) == len(series)
}

// countsColumns reports whether a record is a series that no row is by chance: a long one, or that of a data frame.
func (r record) countsColumns() bool {
	return r.isSeries() && (isEmpty(r.cells[0]) || r.class(slices.Index(r.classes, numeral)+3) == numeral)
}

// likeRows reports whether a record has the shape of some rows: it fills each column that most of them fill, or has
// values of the same classes as one of them. A single value needs both.
func likeRows(r record, rows []record) bool {
	if len(rows) == 0 {
		return r.filled() > 1
	}
	same := func(row record) bool {
		for i := range max(len(r.cells), len(row.cells)) {
			if r.class(i) != row.class(i) {
				return false
			}
		}
		return true
	}
	if r.filled() == 1 {
		return fillsUsual(r, rows) && slices.ContainsFunc(rows,
			func(row record) bool { return len(row.cells) == len(r.cells) && same(row) })
	}
	return fillsUsual(r, rows) || slices.ContainsFunc(rows, same)
}

// fillsUsual reports whether a record fills each column that most rows fill.
func fillsUsual(r record, rows []record) bool {
	filled := map[int]int{}
	for _, row := range rows {
		for i, cell := range row.cells {
			if !isEmpty(cell) && isEmpty(r.cell(i)) {
				if filled[i]++; 2*filled[i] > len(rows) {
					return false
				}
			}
		}
	}
	return true
}
