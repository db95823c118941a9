package tabular

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const totalWords = `(?i:(grand |sub)?totals?|sum|summe|gesamt|totale|totaal)`

var (
	// totalForm matches the label of a row of totals. totalWord matches a text that is one if the numbers agree.
	totalForm = regexp.MustCompile(`^\s*` + totalWords + `\s*(\(.*\))?\s*:?\s*$`)
	totalWord = regexp.MustCompile(`(^|\s)` + totalWords + `\b`)
)

// tailRows is the number of rows at the end of a file in which totals and notes are looked for.
const tailRows = 10

// tail contains the last rows of a file.
type tail struct {
	rows    [tailRows]tailRow
	sums    sums  // of the rows before these
	count   int64 // of all rows
	single  int64 // rows with one value
	records int64 // that are not empty, as --footer counts them
	gap     bool  // an empty line follows the last row
}

type tailRow struct {
	record
	position int64 // among the records that are not empty
	gap      bool  // an empty line precedes it
}

func (t *tail) add(r record) {
	row := &t.rows[t.count%tailRows]
	t.sums.add(row.record)
	t.count, t.records = t.count+1, t.records+1
	row.cells, row.line, row.number = append(row.cells[:0], r.cells...), r.line, r.number
	row.position, row.gap, t.gap = t.records, t.gap, false
	if (isEmpty(r.cell(0)) || isEmpty(r.cell(1))) && r.filled() == 1 {
		t.single++
	}
}

// last returns the last rows in their order.
func (t *tail) last() (rows []tailRow) {
	for i := max(0, t.count-tailRows); i < t.count; i++ {
		rows = append(rows, t.rows[i%tailRows])
	}
	return rows
}

// checkTail refuses a row of totals, which would double each sum, and notes below the table.
func (s *separatedFile) checkTail(t *tail) error {
	if s.options.Footer != nil || len(s.fields) < 2 {
		return nil
	}
	rows := t.last()
	notes := len(rows) // the first of the last rows that have one text
	for notes > 0 && rows[notes-1].filled() == 1 && !isEmpty(rows[notes-1].cell(0)) && !rows[notes-1].hasValues() {
		notes--
	}
	last := len(rows) - 1 // the last row with a number
	for last >= 0 && !rows[last].hasValues() {
		last--
	}
	if last >= 0 && t.count-int64(len(rows)-last) >= 2 {
		if err := s.checkTotals(t, rows, last); err != nil {
			return err
		}
	}
	count, first := int64(len(rows)-notes), s.fields[0]
	switch {
	case count == 0 || notes == 0 || count < t.single:
	case rows[notes].gap && !s.nullRows && strings.ContainsAny(rows[notes].cell(0), " :"),
		first.numbers > 0 && first.text.count == count && first.text.line == rows[notes].line:
		return s.unclearTail(t, rows, notes, "the line may be a note below the table, or a row")
	case len(rows[notes].cells) >= len(s.fields) && !s.export:
		s.warn(rows[notes].line, "the line has only %.40q and is loaded as a row; use --footer %d if it is a note",
			rows[notes].cell(0), t.records-rows[notes].position+1)
	}
	return nil
}

// checkEnd refuses a file that ends in the middle of a row, as an interrupted download does.
func (s *separatedFile) checkEnd(t *tally) error {
	if !t.unfinished || s.options.Footer != nil {
		return nil
	}
	rows := t.tail.last()
	reason := fmt.Sprintf("the file may be cut off, because its last line has only %d of %d values and no line end",
		t.fewest, len(s.fields))
	return s.unclearTail(&t.tail, rows, len(rows)-1, reason)
}

// checkTotals examines the last row with a number, which is one of the last rows.
func (s *separatedFile) checkTotals(t *tail, rows []tailRow, at int) error {
	above := slices.Clone(t.sums)
	for _, row := range rows[:at] {
		above.add(row.record)
	}
	r := rows[at]
	summed, footer := above.equalIn(r.record), t.records-r.position+1
	label := s.totalLabel(r.record, summed)
	// In a complete row, the columns 1, 1, 2 and 1, 2, 3 end with their sum by chance. The first one numbers the rows.
	byChance := func(i int) bool {
		return slices.Contains([]string{"2", "3"}, strings.TrimSpace(r.cells[i])) && r.filled() == len(r.cells)
	}
	summed = slices.DeleteFunc(summed, byChance)
	switch {
	case label != "" && s.export:
		s.warn(r.line, "the line is loaded as a row, because the file has the form of an export; "+
			"use --footer %d if it contains totals", footer)
	case label != "":
		return s.unclearTail(t, rows, at, fmt.Sprintf("the line looks like totals, because it contains %.40q", label))
	case len(summed) > 0 && !byChance(0):
		s.warn(r.line, "the line is loaded as a row, although %.40q is the sum of the values above it; "+
			"use --footer %d if it contains totals", r.cells[summed[0]], footer)
	}
	return nil
}

// totalLabel returns the text that marks a record as totals, or "". summed contains its columns with a sum. In an
// export, which has only rows, the numbers must agree.
func (s *separatedFile) totalLabel(r record, summed []int) string {
	isWord := func(cell string) bool { return classify(cell) == word }
	at := slices.IndexFunc(r.cells, isWord)
	if at < 0 || !totalWord.MatchString(r.cells[at]) {
		return ""
	}
	plain := !s.export && totalForm.MatchString(r.cells[at]) && !slices.ContainsFunc(r.cells[at+1:], isWord) &&
		(at == 0 || r.filled() < len(r.cells))
	if plain || len(summed) > 0 && slices.Max(summed) > at {
		return r.cells[at]
	}
	return ""
}

// unclearTail returns the error that shows the last rows without and with those from one on.
func (s *separatedFile) unclearTail(t *tail, rows []tailRow, at int, reason string) error {
	var records []record
	for _, row := range rows {
		records = append(records, row.record)
	}
	return s.options.ambiguous(rows[at].line, reason,
		readingOf(fmt.Sprint("--footer ", t.records-rows[at].position+1), records[max(0, at-shownRows):at]),
		readingOf("--footer 0", records[max(0, at-1):]))
}
