package tabular

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var textComma = regexp.MustCompile(`(^|\D),|,(\D|$)`)

// trial is the result of reading a sample with one separator.
type trial struct {
	dialect
	records []record
	width   int // the usual number of cells, or 0 if no record is split
	regular int // records of that width whose quotation marks are in order
	names   int // the most columns of the table that one record names
	// malformed is set if a quoted value is not in order, and spanning if one continues after its line.
	malformed, spanning bool
}

// try reads a sample with the separator of d, and finds out whether spaces follow it.
func (o *Options) try(sample []byte, d dialect) trial {
	exact := o.tryExactly(sample, d)
	if d.spaced = true; d.separator == '\t' || d.separator != ' ' && !bytes.Contains(sample, []byte{d.separator, ' '}) {
		return exact
	}
	t := o.tryExactly(sample, d)
	if t.aligned() && (t.regular > exact.regular || t.regular == exact.regular && o.Separator == "") ||
		t.followedBySpaces() {
		return t
	}
	return exact
}

// retryUnquoted repeats the trials that a stray quotation mark may have spoiled, unless one shows that values are
// quoted. Only the separator is decided here, and the meaning of the marks from the whole file.
func (o *Options) retryUnquoted(sample []byte, trials []trial) {
	quotes := func(t trial) bool { return (t.plausible() || o.namesOnlyColumn(t)) && !t.malformed && t.hasQuoted() }
	if o.Quotes != 0 || slices.ContainsFunc(trials, quotes) {
		return
	}
	for i, t := range trials {
		if !t.malformed && !t.spanning && (t.regular == 0 || !t.hasQuoted()) {
			continue
		}
		t.spaced = false
		unquoted, escaped := t.dialect, t.dialect
		unquoted.unquoted, escaped.escaped = true, t.escaped || o.Backslash == 0
		for _, d := range []dialect{escaped, unquoted} {
			if again := o.try(sample, d); again.surpasses(trials[i]) {
				trials[i], trials[i].unquoted, trials[i].escaped = again, false, t.escaped
			}
		}
	}
}

// dropPadding empties the trial with tabs if they only pad the values between other separators.
func (o *Options) dropPadding(trials []trial) {
	tabs := &trials[slices.Index(separators, '\t')]
	if o.usualSeparator() != '\t' && tabs.names < 2 && slices.ContainsFunc(trials, tabs.pads) {
		*tabs = trial{dialect: tabs.dialect}
	}
}

// pads reports whether a trial splits the lines only beside the separators of another one, and at their ends.
func (t trial) pads(other trial) bool {
	if other.separator == t.separator || !other.plausible() && !other.mayBeTable() {
		return false
	}
	for _, r := range t.records {
		inside := false // of a value of the other trial
		for _, cell := range r.cells {
			cell = strings.Trim(cell, `" `)
			if cell == "" {
				continue
			}
			if inside && cell[0] != other.separator {
				return false
			}
			inside = cell[len(cell)-1] != other.separator
		}
	}
	return true
}

// surpasses reports whether a trial is better than another one with the same separator.
func (t trial) surpasses(other trial) bool {
	switch {
	case t.plausible() != other.plausible():
		return t.plausible()
	case !t.plausible() && t.mayBeTable() != other.mayBeTable():
		return t.mayBeTable()
	}
	return t.regular > other.regular
}

func (t trial) hasQuoted() bool {
	return slices.ContainsFunc(t.records, func(r record) bool { return r.quoted })
}

func (o *Options) tryExactly(sample []byte, d dialect) trial {
	// The sample may end in the middle of a record. The scan reports the errors that are real.
	skipped, rest, err := newSeparatedReader(bytes.NewReader(sample), d).head()
	t := trial{dialect: d, malformed: errors.Is(err, errMalformed), spanning: err != nil}
	if len(o.Table) > 0 {
		table := newMatcher(o.Table)
		for _, r := range slices.Concat(skipped, rest) {
			if m := table.match(r); m.isHeader() {
				t.names = max(t.names, m.known)
				break
			}
		}
	}
	t.records = withoutNotes(withSkippedRows(skipped, rest))
	t.width = usualWidth(t.records)
	if t.width > 0 {
		comment := func(r record) bool { return r.commented() && len(r.cells) != t.width }
		t.records = slices.DeleteFunc(t.records, comment)
	}
	for _, r := range t.records {
		if len(r.cells) == t.width && !r.stray {
			t.regular++
		}
		t.malformed, t.spanning = t.malformed || r.stray, t.spanning || r.lines > 1
	}
	return t
}

// withSkippedRows returns the first records of a file after the skipped ones that are like them. Those count, so that
// an import continues with the same dialect.
func withSkippedRows(skipped, rest []record) []record {
	if len(rest) > 0 {
		width := usualWidth(rest)
		skipped = slices.DeleteFunc(skipped, func(r record) bool { return len(r.cells) != width })
	}
	return slices.Concat(skipped, rest)
}

// usualWidth returns the number of cells, above 1, of the records that contain the most cells together. It is 0 if
// there is none.
func usualWidth(records []record) (width int) {
	cells := map[int]int{}
	for _, r := range records {
		if n := len(r.cells); n > 1 {
			if cells[n] += n; cells[n] > cells[width] {
				width = n
			}
		}
	}
	return width
}

// followedBySpaces reports whether several records have spaces after their separators, and none lacks one. A quoted value
// may lack it, but not all names in the header of an existing table, which the shell exports like that.
func (t trial) followedBySpaces() bool {
	if t.names > 1 && len(t.records) > 0 && t.records[0].filled() > 1 && !t.records[0].spaced {
		return false
	}
	spaced := 0
	for _, r := range t.records {
		if r.tight {
			return false
		}
		if r.spaced {
			spaced++
		}
	}
	return spaced > 1
}

// plausible reports whether the separator splits most records alike, or several after an empty line.
func (t trial) plausible() bool {
	first := len(t.records) - t.regular
	return t.regular > first || t.regular > 1 && t.endsRegular() && follows(t.records, first)
}

// endsRegular reports whether the records of the usual width are the last ones.
func (t trial) endsRegular() bool {
	return t.regular > 0 && !slices.ContainsFunc(t.records[len(t.records)-t.regular:], func(r record) bool {
		return len(r.cells) != t.width
	})
}

// mayBeTable reports whether a trial that is not plausible ends with what may be a short table below its titles.
func (t trial) mayBeTable() bool {
	if !t.endsRegular() {
		return false
	}
	first := len(t.records) - t.regular
	r := t.records[first]
	return follows(t.records, first) || first <= 2 && (t.separator == '\t' || r.quoted || r.has(code, numeral, date))
}

// commasAreDecimal reports whether all commas in the cells are between digits.
func (t trial) commasAreDecimal() bool {
	hasText := func(r record) bool { return slices.ContainsFunc(r.cells, textComma.MatchString) }
	return !slices.ContainsFunc(t.records, hasText)
}

// namesOnlyColumn reports whether the table has one column, and the first record of a trial is its name.
func (o *Options) namesOnlyColumn(t trial) bool {
	return len(o.Table) == 1 && len(t.records) > 0 && len(t.records[0].cells) == 1 &&
		newMatcher(o.Table).match(t.records[0]).isHeader()
}

// choose returns the dialect of the best trial.
func (o *Options) choose(trials []trial) (dialect, error) {
	usual := trials[slices.Index(separators, o.usualSeparator())]
	if named := best(trials, func(t trial) int { return t.names }); len(named) == 1 {
		return named[0].dialect, nil
	}
	if len(o.Table) == 1 && usual.width == 0 || o.namesOnlyColumn(usual) {
		return usual.dialect, nil
	}
	if !slices.ContainsFunc(trials, trial.plausible) {
		short := func(t trial) bool { return t.mayBeTable() || t.endsRegular() && t.width == len(o.Table) }
		if at := slices.IndexFunc(trials, short); at >= 0 && usual.width == 0 {
			t := trials[at]
			return dialect{}, o.ambiguous(t.records[0].line, "the file has one column, or a table below some titles",
				t.reading(), readingOf("--one-column", usual.records))
		}
		return usual.dialect, nil
	}
	trials = slices.DeleteFunc(trials, func(t trial) bool { return !t.plausible() })
	trials = best(trials, func(t trial) int { return t.regular })
	for _, prefer := range []func(trial) bool{
		func(t trial) bool { return t.separator == '\t' },
		func(t trial) bool { return t.separator == ';' && t.commasAreDecimal() },
		func(t trial) bool { return t.width == len(o.Table) },
		func(t trial) bool { return t.outnumbers(trials) },
	} {
		if slices.ContainsFunc(trials, prefer) {
			trials = slices.DeleteFunc(slices.Clone(trials), func(t trial) bool { return !prefer(t) })
		}
	}
	if len(trials) == 1 {
		return trials[0].dialect, nil
	}
	var names []string
	var readings []reading
	for _, t := range trials {
		names = append(names, fmt.Sprintf("%s (%d columns)", separatorName(t.separator), t.width))
		readings = append(readings, t.reading())
	}
	reason := "the separator is ambiguous, because all lines can be split at " + strings.Join(names, " or ")
	return dialect{}, o.ambiguous(trials[0].records[0].line, reason, readings...)
}

func (t trial) reading() reading {
	return readingOf(fmt.Sprintf("--separator %q", string(t.separator)), t.records)
}

// outnumbers reports whether a trial has at least four times the columns of each other one.
func (t trial) outnumbers(trials []trial) bool {
	return !slices.ContainsFunc(trials, func(other trial) bool {
		return other.separator != t.separator && 4*other.width > t.width
	})
}

// even reports whether all records are split alike. The first may lack the name of a column.
func (t trial) even() bool {
	return len(t.records) > 1 && !t.malformed &&
		(t.regular == len(t.records) || t.regular == len(t.records)-1 && shortHeader(t.records) == 0 && t.width > 2)
}

// hasColumns reports whether a trial with spaces splits all records alike, into quoted values or into a column of
// numbers, although the lines are not single values such as 27 Feb 2018.
func (t trial) hasColumns() bool {
	if t.quotedColumns() {
		return true
	}
	several := func(r record) bool {
		line := strings.Join(r.cells, " ")
		return classify(line) < numeral && !spacedValue.MatchString(line)
	}
	return t.even() && t.valueColumns() > 0 && slices.ContainsFunc(t.records[1:], several)
}

// spacedValue matches dates with the name of a month, telephone numbers, and numbers with a unit.
var spacedValue = regexp.MustCompile(`^(\d\d?\.? \pL+\.? \d{4}|\pL+\.? \d\d?, \d{4}|` +
	`(\+|0\d|\()[\d ()-]+|[\d.,]+ [\pL\p{Sc}%°]{1,3})$`)

func (t trial) quotedColumns() bool {
	rest := t.records[min(1, len(t.records)):]
	return len(rest) > 0 && !t.malformed && t.regular >= len(rest) &&
		!slices.ContainsFunc(rest, func(r record) bool { return !r.quoted || r.bare })
}

// valueColumns returns the number of columns that have only numbers or dates below the first record.
func (t trial) valueColumns() (n int) {
	for i := range t.width {
		if censusOf(t.records[1:], i).onlyValues() {
			n++
		}
	}
	return n
}

// checkSpaces refuses a file whose lines may be texts with a number, such as addresses. whole has them as they are.
func (o *Options) checkSpaces(spaces, whole trial) error {
	if spaces.quotedColumns() || spaces.valueColumns() > 1 {
		return nil
	}
	return o.ambiguous(spaces.records[0].line, "the file has one column, or is separated by spaces",
		spaces.reading(), readingOf("--one-column", whole.records))
}

// best returns the trials with the highest score.
func best(trials []trial, score func(trial) int) (found []trial) {
	for _, t := range trials {
		switch {
		case len(found) == 0 || score(t) > score(found[0]):
			found = []trial{t}
		case score(t) == score(found[0]):
			found = append(found, t)
		}
	}
	return found
}
