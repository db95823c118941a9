package tabular

import (
	"fmt"
	"slices"
	"strings"
)

// titleRecords is the number of records among which a second header is looked for.
const titleRecords = 20

// top describes the records above the rows.
type top struct {
	header  record // its number is 0 if there is none
	columns []int  // for each cell of the header of an existing table
	// assumed is set if nothing shows whether the first record is a header or a row.
	assumed bool
}

// findNewHeader finds the header among the first records of a file from which a table is created.
func (o *Options) findNewHeader(records []record, separator byte) (top, error) {
	switch {
	case len(records) == 0:
		return top{}, fmt.Errorf("%s has no header line to create a table from", o.Name)
	case o.Header == WithoutHeader:
		return top{}, nil
	case o.Header == WithHeader:
		return top{header: records[0]}, nil
	}
	at, sure := placeHeader(records)
	header, rows := records[at], records[at+1:]
	switch found, later := judge(header, rows), laterStart(records, at); {
	case found == isRow:
		const reason = "the line looks like a row and not like a header"
		return top{}, o.unclearHeader(records, separator, header.line, reason, at, later)
	case !sure, later > at:
		const reason = "the line may be a title or the header"
		return top{}, o.unclearHeader(records, separator, records[0].line, reason, later, at)
	default:
		return top{header: header, assumed: found != isHeader}, nil
	}
}

// withoutNotes returns the first records of a file without single texts that follow the last empty line.
func withoutNotes(records []record) []record {
	for i := len(records) - 1; i > 0 && records[i].filled() == 1; i-- {
		if follows(records, i) && records[i-1].filled() > 1 {
			return records[:i]
		}
	}
	return records
}

// fullest returns the index of the first record that fills the most cells, and their number. The first column may have
// no name: it is the index of a data frame.
func fullest(records []record) (at, most int) {
	width := usualWidth(records)
	for _, r := range records {
		if len(r.cells) == width {
			most = max(most, r.filled())
		}
	}
	return slices.IndexFunc(records, func(r record) bool {
		return r.filled() >= most && !strings.HasPrefix(r.cells[0], "# ") ||
			r.filled() == most-1 && len(r.cells) == width && isEmpty(r.cells[0]) ||
			r.number == records[len(records)-1].number
	}), most
}

// placeHeader returns the index of the first record that is no title. A title has fewer values than the header, and not
// the shape of the rows. sure is false if the records above may as well belong to the table.
func placeHeader(records []record) (at int, sure bool) {
	full, most := fullest(records)
	if full == 0 || records[0].filled() >= most && judge(records[full], records[full+1:]) != isHeader {
		return 0, true
	}
	above, rows := records[:full], records[full+1:]
	like := func(r record) bool { return !r.remark() && likeRows(r, rows) }
	wide := func(r record) bool { return !r.remark() && r.filled() > 1 }
	first := slices.IndexFunc(above, func(r record) bool { return wide(r) || like(r) })
	found, apart := judge(records[full], rows), follows(records, full)
	switch begun := slices.ContainsFunc(above, like); {
	case first < 0:
		return full, setOff(records, full, most)
	case found == isHeader:
		return full, !begun
	case found == isRow:
		return first, setOff(records, first, most)
	case begun || !apart:
		return first, setOff(records, first, most) && !apart && 2*records[first].filled() > most
	}
	return full, !slices.ContainsFunc(above, func(r record) bool {
		return wide(r) && 2*r.filled() > most && !r.labelled() && (first < full-1 || !r.hasValues())
	})
}

// follows reports whether an empty line precedes a record that is not the first one.
func follows(records []record, at int) bool { return records[at].number > records[at-1].number+1 }

// setOff reports whether a record differs clearly from the single texts above it. These could also be the header and
// the rows of one column, whose values contain separators.
func setOff(records []record, at, most int) bool {
	if at == 0 {
		return true
	}
	above := records[at-1]
	return above.remark() || follows(records, at) || judge(records[at], records[at+1:]) == isHeader ||
		len(above.cells) == len(records[at].cells) && most > 2
}

// labelled reports whether a record begins like "Account:".
func (r record) labelled() bool {
	ends := func(i int) bool { return strings.HasSuffix(strings.TrimSpace(r.cell(i)), ":") }
	return ends(0) && !ends(1)
}

// onlyNames reports whether a record has a word for each column of the rows below it, except perhaps the first.
func (r record) onlyNames(rows []record) bool {
	indexed := record{cells: slices.Concat([]string{"index"}, r.cells[1:])}
	return !r.hasValues() && !r.labelled() && fillsUsual(indexed, rows)
}

// laterStart returns the index of another record with which the table may begin, or at. A header that names all columns
// leaves only one after an empty line.
func laterStart(records []record, at int) int {
	header := records[at]
	for i := min(at+titleRecords, len(records)-1); i > at; i-- {
		r, rows, apart := records[i], records[i+1:], follows(records, i)
		if r.filled() < 2 || slices.Equal(r.cells, header.cells) {
			continue
		}
		named := header.onlyNames(records[i:])
		if (apart || !named && i <= at+3) && r.onlyNames(rows) && judge(r, rows) == isHeader ||
			apart && !named && isPreamble(records[at:i], records[i:]) {
			return i
		}
	}
	return at
}

// isPreamble reports whether some records above an empty line may describe the file and be no part of its table: one is
// labelled, none has the columns that all rows fill, or each has fewer values than a line of names below them.
func isPreamble(above, rows []record) bool {
	if slices.ContainsFunc(above, record.labelled) && !slices.ContainsFunc(rows, record.labelled) {
		return true
	}
	last := above[len(above)-1]
	for i := range rows[0].cells {
		below := censusOf(rows, i)
		always := !slices.ContainsFunc(rows, func(r record) bool { return isEmpty(r.cell(i)) })
		if always && !slices.ContainsFunc(above, func(r record) bool { return !isEmpty(r.cell(i)) }) ||
			len(above) > 1 && below[word] == 0 && below.usual() > word && last.class(i) == word {
			return true
		}
	}
	fuller := !slices.ContainsFunc(above, func(r record) bool { return r.filled() >= rows[0].filled() })
	return fuller && !rows[0].hasValues() ||
		len(rows[0].cells) > len(last.cells) && len(rows[0].cells) > len(above[0].cells)
}

// unclearHeader returns the error that offers each place at which the table may begin.
func (o *Options) unclearHeader(records []record, separator byte, line int, reason string, places ...int) error {
	full, _ := fullest(records)
	places = append(places, full, 0)
	places = append(places, starts(records)...)
	var readings []reading
	for _, at := range places {
		r, flags := records[at], skipFlag(records[at])
		if judge(r, records[at+1:]) != isHeader {
			readings = append(readings, readingOf(flags+"--no-header", records[at:]))
		}
		if len(r.cells) == 1 && usualWidth(records) > 1 {
			readings = append(readings, headedReading(flags+"--header --one-column", joined(records[at:], separator)))
		} else {
			readings = append(readings, headedReading(flags+"--header", records[at:]))
		}
	}
	if at := shortHeader(records); at >= 0 && o.RowNames == 0 &&
		(len(records[at].cells) > 1 || records[at+1].hasValues()) {
		readings = append(readings, headedReading("--row-names", withRowNames(records, at)[at:]))
	}
	return o.ambiguous(line, reason, readings...)
}

// joined returns the records that an error shows, each as one value.
func joined(records []record, separator byte) (whole []record) {
	for _, r := range records[:min(len(records), shownRows)] {
		between := string([]byte{separator})
		if r.spaced {
			between += " "
		}
		whole = append(whole, record{cells: []string{strings.Join(r.cells, between)}, line: r.line})
	}
	return whole
}

// starts returns the indexes of the first record after an empty line, and of the first one after single texts.
func starts(records []record) (found []int) {
	for i := 1; i < min(len(records), titleRecords); i++ {
		if follows(records, i) && records[i].filled() > 1 {
			found = append(found, i)
			break
		}
	}
	if i := slices.IndexFunc(records, func(r record) bool { return r.filled() > 1 }); i > 0 {
		found = append(found, i)
	}
	return found
}

// skipFlag returns the flag that begins a file at a record, with a space after it, or "" for the first one.
func skipFlag(r record) string {
	if r.number == 1 {
		return ""
	}
	return fmt.Sprintf("--skip %d ", r.number-1)
}

// findHeader finds the header among the first records of a file for an existing table. Without one, values are loaded
// by position.
func (o *Options) findHeader(skipped, rest []record) (top, error) {
	table := newMatcher(o.Table)
	named := func(r record) bool { return table.match(r).isHeader() }
	switch {
	case o.Header == WithoutHeader:
		return top{}, nil
	case o.Header == WithHeader && len(rest) > 0 && !slices.ContainsFunc(skipped, named):
		return top{header: rest[0], columns: table.match(rest[0]).columns}, nil
	}
	records := slices.Concat(skipped, rest)
	for i, r := range records {
		m := table.match(r)
		if !m.isHeader() || i > len(skipped) && m.known == 1 {
			continue
		}
		if i < len(skipped) && m.unknown > 0 && !m.all && m.inPlace() && !o.IgnoreExtra {
			return top{}, nil // the user skips a header with other names
		}
		rows := records[i+1:]
		row := slices.IndexFunc(rest[:max(0, i-len(skipped))], func(above record) bool {
			return !above.remark() && (above.filled() >= r.filled() || len(rows) > 0 && likeRows(above, rows))
		})
		switch {
		case row < 0:
			return top{header: r, columns: m.columns}, nil
		case m.unknown == 0:
			reason := fmt.Sprintf("the line names the columns, but line %d above it looks like a row", rest[row].line)
			return top{}, o.ambiguous(r.line, reason,
				headedReading(fmt.Sprint("--skip ", r.number-1), records[i:]), readingOf("--no-header", rest))
		}
	}
	return o.checkPositional(rest)
}

// checkPositional refuses a header that does not name the columns of the existing table, and titles.
func (o *Options) checkPositional(records []record) (top, error) {
	if o.Skip > 0 || len(records) < 2 {
		return top{}, nil
	}
	at := 0
	var others []reading // in which the rows begin below some titles
	skip := func(n int64, rows []record) reading { return readingOf(fmt.Sprint("--skip ", n), rows) }
	for _, start := range starts(records) {
		above, rows := records[:start], records[start:]
		single := func(r record) bool { return r.filled() == 1 }
		title := func(r record) bool { return single(r) && (r.has(word) || r.commented()) }
		titles := !slices.ContainsFunc(above, func(r record) bool { return !title(r) })
		if titles && !slices.ContainsFunc(rows, single) || follows(records, start) && isPreamble(above, rows) {
			at, others = max(at, start), append(others, skip(rows[0].number-1, rows))
		}
	}
	r, rows := records[at], records[at+1:]
	readings := slices.Concat([]reading{skip(r.number, rows)}, others, []reading{readingOf("--no-header", records)})
	switch found := judge(r, rows); {
	case found == isHeader, found == mayBeHeader:
		const reason = "the line looks like a header, but does not name the columns of the table"
		return top{}, o.ambiguous(r.line, reason, readings...)
	case at > 0 && found == isRow:
		readings = readings[1:]
		fallthrough
	case at > 0:
		return top{}, o.ambiguous(records[0].line, "the line may be a title or a row", readings...)
	default:
		return top{assumed: found == undecided}, nil
	}
}
