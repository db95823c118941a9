package tabular

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// class is the kind of a cell by which a header differs from a row.
type class int

const (
	word class = iota
	empty
	numeral
	date
)

var (
	dateForm = regexp.MustCompile(`^\d{1,4}[-/.]\d{1,2}[-/.]\d{1,4}([ T]\d.*)?$`)
	yearForm = regexp.MustCompile(`^\s*(19|20)\d\d\s*$`)
	// missingForm matches the usual ways to write that a value is not known.
	missingForm = regexp.MustCompile(`^(?i:n/?a|nan|null|none|nil|unknown|\\N|[-?.]+|#.*)$`)
)

func classify(cell string) class {
	switch cell = strings.TrimSpace(cell); {
	case cell == "" || missingForm.MatchString(cell):
		return empty
	case parseNumber(cell, '.').valid || parseNumber(cell, ',').valid:
		return numeral
	case dateForm.MatchString(cell):
		return date
	}
	return word
}

// hasValues reports whether a record contains a number or a date.
func (r record) hasValues() bool {
	return slices.ContainsFunc(r.cells, func(cell string) bool { return classify(cell) >= numeral })
}

// classBelow returns the class of most cells of a column that are not empty.
func classBelow(rows []record, column int) class {
	var count [date + 1]int
	for _, r := range rows {
		count[classify(r.cell(column))]++
	}
	count[empty] = 0
	return class(slices.Index(count[:], slices.Max(count[:])))
}

// compare counts the columns of numbers or dates in which r has a name, and those in which it has a value like the rows.
func (r record) compare(rows []record) (names, values int) {
	for i, cell := range r.cells {
		below, own := classBelow(rows, i), classify(cell)
		switch {
		case below == word || own == empty:
		case own != below || yearForm.MatchString(cell) && !yearForm.MatchString(rows[0].cell(i)):
			names++
		default:
			values++
		}
	}
	return names, values
}

// top describes the records above the rows.
type top struct {
	header  record // its number is 0 if there is none
	columns []int  // for each cell of the header of an existing table
	titles  int
}

// findNewHeader finds the header among the first records of a file from which a table is created.
func (o *Options) findNewHeader(records []record) (top, error) {
	switch {
	case len(records) == 0:
		return top{}, fmt.Errorf("%s has no header line to create a table from", o.Name)
	case o.Header == WithoutHeader:
		return top{}, nil
	case o.Header == WithHeader:
		return top{header: records[0]}, nil
	}
	titles, err := o.countTitles(records)
	if err != nil {
		return top{}, err
	}
	header := records[titles]
	names, values := header.compare(records[titles+1:])
	if names == 0 && values > 0 && !isEmpty(header.cells[0]) {
		return top{}, o.errorAt(header.line, "the line looks like a row and not like a header (%s): use --no-header to load it, or %s to name the columns after it",
			quoteAll(header.cells), headerFlags(header))
	}
	return top{header: header, titles: titles}, nil
}

// countTitles returns the number of records above the header. A title has fewer cells than the header, which names all columns.
func (o *Options) countTitles(records []record) (int, error) {
	width, most := usualWidth(records), 0
	for _, r := range records {
		if len(r.cells) == width {
			most = max(most, r.filled())
		}
	}
	// The first column may have no name: it is the index of a data frame.
	full := slices.IndexFunc(records, func(r record) bool {
		return r.filled() >= most || r.filled() == most-1 && len(r.cells) == width && isEmpty(r.cells[0])
	})
	if full <= 0 {
		return 0, nil
	}
	header, above := records[full], records[full-1]
	names, _ := header.compare(records[full+1:])
	switch isRow := names == 0 && header.hasValues(); {
	case isRow && full > 1 && records[0].filled() == 1 && most > 2:
		header = records[1] // it lacks a name
	case isRow:
		return 0, nil
	case slices.ContainsFunc(records[:full], func(r record) bool { return r.filled() > 2 && r.hasValues() }):
		return 0, nil // the rows have begun
	case names > 0 || header.number > above.number+1 || above.filled() == 1 && len(above.cells) == width && most > 2:
		return full, nil
	case len(above.cells) == 1 && strings.HasPrefix(above.cells[0], "#"):
		return full, nil // a comment
	case 2*records[0].filled() > most:
		return 0, nil
	}
	return 0, o.errorAt(records[0].line, "the line may be a title or the header (%s): use --skip %d if the header is in line %d, or else %s, with --csv if there is only one column",
		quoteAll(records[0].cells), header.number-1, header.line, headerFlags(records[0]))
}

// headerFlags returns the flags that make a record the header.
func headerFlags(r record) string {
	if r.number == 1 {
		return "--header"
	}
	return fmt.Sprintf("--skip %d --header", r.number-1)
}

// findHeader finds the header among the first records of a file for an existing table. Without one, values are loaded by position.
func (o *Options) findHeader(skipped, rest []record) (top, error) {
	table := newMatcher(o.Table)
	switch {
	case o.Header == WithoutHeader:
		return top{}, nil
	case o.Header == WithHeader && len(rest) > 0 && !slices.ContainsFunc(skipped, func(r record) bool { return table.match(r).isHeader() }):
		return top{header: rest[0], columns: table.match(rest[0]).columns}, nil
	}
	records := slices.Concat(skipped, rest)
	for i, r := range records {
		m := table.match(r)
		if !m.isHeader() || i > len(skipped) && m.known == 1 {
			continue
		}
		found := top{header: r, columns: m.columns, titles: max(0, i-len(skipped))}
		if i < len(skipped) && m.unknown > 0 && !m.all && m.inPlace() && !o.IgnoreExtra {
			return top{}, nil // the user skips a header with other names
		}
		row := slices.IndexFunc(rest[:found.titles], func(above record) bool { return above.filled() >= r.filled() })
		switch {
		case row < 0:
			return found, nil
		case m.unknown == 0:
			return top{}, o.errorAt(r.line, "the line names the columns, but line %d above it looks like a row: use --skip %d to begin at this header, or --no-header to load all lines",
				rest[row].line, r.number-1)
		}
	}
	return top{}, nil
}
