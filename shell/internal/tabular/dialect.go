package tabular

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// sampleSize is the number of bytes from which the format and the dialect are detected. The scan verifies them in all records.
const sampleSize = 256 << 10

// fence begins the lines around a block of code in Markdown.
const fence = "```"

// dialect is the way in which a file writes separated values.
type dialect struct {
	separator byte
	cr        bool // CR alone ends a line too
	spaced    bool // a space follows each separator
	declared  bool // the first line is sep=
	fenced    bool // the values are in a block of Markdown
}

var (
	separators     = []byte{',', ';', '\t', '|'}
	separatorNames = map[byte]string{',': "commas", ';': "semicolons", '\t': "tabs"}

	declaration  = regexp.MustCompile(`^"?(?i:sep)=([^\r\n"])"?[,;\t]*(\r|\n|$)`)
	beginsAsJSON = regexp.MustCompile("^\\s*((```|//|/\\*|#).*\\s+)*(\\{\\s*(\"|\\}\\s*(\\{|$))|\\[\\s*(\\{|\\[|\\]\\s*$))")
	textComma    = regexp.MustCompile(`(^|\D),|,(\D|$)`)
)

func separatorName(separator byte) string {
	if name, known := separatorNames[separator]; known {
		return name
	}
	return fmt.Sprintf("%q", string([]byte{separator}))
}

// detectFormat returns the format of a file that begins with sample.
func (o *Options) detectFormat(sample []byte) Format {
	switch extension, begin := o.extension(), bytes.TrimSpace(sample); {
	case o.Format != 0:
		return o.Format
	case extension == ".jsonl" || extension == ".ndjson":
		return JSON
	case o.Separator != "" && len(o.Table) == 1:
		return Separated // the user loads lines as texts
	case extension == ".json" && (len(begin) == 0 || begin[0] == '[' || begin[0] == '{'):
		return JSON
	case o.Separator == "" && o.usualSeparator() == ',' && beginsAsJSON.Match(sample):
		return JSON
	}
	return Separated
}

// usualSeparator returns the separator that the name of the file suggests.
func (o *Options) usualSeparator() byte {
	if extension := o.extension(); extension == ".tsv" || extension == ".tab" {
		return '\t'
	}
	return ','
}

// detectDialect returns the dialect of separated values that begin with sample.
func (o *Options) detectDialect(sample []byte) (d dialect, err error) {
	d = dialect{cr: endsLinesWithCR(sample), fenced: bytes.HasPrefix(sample, []byte(fence))}
	switch n := len(o.Separator); {
	case n > 1:
		return d, fmt.Errorf("the separator %q has %d bytes, but values in a file must be separated by one", o.Separator, n)
	case strings.ContainsAny(o.Separator, "\"\r\n"):
		return d, fmt.Errorf("%q cannot separate the values in a file", o.Separator)
	case n == 1:
		d.separator = o.Separator[0]
	}
	if found := declaration.FindSubmatch(sample); found != nil && len(found[1]) == 1 {
		if d.declared = true; d.separator == 0 {
			d.separator = found[1][0]
		}
	}
	if d.separator != 0 {
		return o.try(sample, d).dialect, nil
	}
	var trials []trial
	for _, d.separator = range separators {
		trials = append(trials, o.try(sample, d))
	}
	return o.choose(trials)
}

// endsLinesWithCR reports whether the first line end outside of quotation marks is CR alone.
func endsLinesWithCR(sample []byte) bool {
	quoted := false
	for i, b := range sample {
		switch {
		case b == '"':
			quoted = !quoted
		case !quoted && (b == '\n' || b == '\r'):
			return b == '\r' && !bytes.HasPrefix(bytes.TrimLeft(sample[i:], "\r"), []byte("\n"))
		}
	}
	return bytes.IndexByte(sample, '\n') < 0 && bytes.IndexByte(sample, '\r') >= 0
}

// trial is the result of reading a sample with one separator.
type trial struct {
	dialect
	records []record
	width   int // the usual number of cells, or 0 if no record is split
	regular int // records of that width whose quotation marks are in order
	names   int // the most columns of the table that one record names
}

// try reads a sample with the separator of d, and finds out whether spaces follow it.
func (o *Options) try(sample []byte, d dialect) trial {
	if d.separator != ' ' && d.separator != '\t' && bytes.Contains(sample, []byte{d.separator, ' '}) {
		spaced := d
		spaced.spaced = true
		if t := o.tryExactly(sample, spaced); t.followedBySpaces() {
			return t
		}
	}
	return o.tryExactly(sample, d)
}

func (o *Options) tryExactly(sample []byte, d dialect) trial {
	// The sample may end in the middle of a record. The scan reports the errors that are real.
	skipped, rest, _ := newSeparatedReader(bytes.NewReader(sample), d).head(o.Skip)
	t := trial{dialect: d}
	if len(o.Table) > 0 {
		table := newMatcher(o.Table)
		for _, r := range slices.Concat(skipped, rest) {
			if m := table.match(r); m.isHeader() {
				t.names = max(t.names, m.known)
				break
			}
		}
	}
	// Skipped records count if they are like the others, so that an import continues with the same dialect.
	if len(rest) > 0 {
		width := usualWidth(rest)
		skipped = slices.DeleteFunc(skipped, func(r record) bool { return len(r.cells) != width })
	}
	t.records = slices.Concat(skipped, rest)
	t.width = usualWidth(t.records)
	for _, r := range t.records {
		if len(r.cells) == t.width && !r.stray {
			t.regular++
		}
	}
	return t
}

// usualWidth returns the number of cells, above 1, of the records that contain the most cells together. It is 0 if there is none.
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

// followedBySpaces reports whether several records have spaces after their separators, and none lacks one.
func (t trial) followedBySpaces() bool {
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

// plausible reports whether the separator splits most records alike, or all records after an empty line.
func (t trial) plausible() bool {
	first := len(t.records) - t.regular
	return t.regular > first || t.regular > 1 && t.records[first].number > t.records[first-1].number+1 &&
		!slices.ContainsFunc(t.records[first:], func(r record) bool { return len(r.cells) != t.width })
}

// commasAreDecimal reports whether all commas in the cells are between digits.
func (t trial) commasAreDecimal() bool {
	return !slices.ContainsFunc(t.records, func(r record) bool { return slices.ContainsFunc(r.cells, textComma.MatchString) })
}

// choose returns the dialect of the best trial.
func (o *Options) choose(trials []trial) (dialect, error) {
	usual := trials[slices.Index(separators, o.usualSeparator())]
	if named := best(trials, func(t trial) int { return t.names }); len(named) == 1 {
		return named[0].dialect, nil
	}
	trials = slices.DeleteFunc(trials, func(t trial) bool { return !t.plausible() })
	if len(trials) == 0 || len(o.Table) == 1 && usual.width == 0 {
		return usual.dialect, nil
	}
	trials = best(trials, func(t trial) int { return t.regular })
	for _, prefer := range []func(trial) bool{
		func(t trial) bool { return t.separator == '\t' },
		func(t trial) bool { return t.separator == ';' && t.commasAreDecimal() },
		func(t trial) bool { return t.width == len(o.Table) },
	} {
		if slices.ContainsFunc(trials, prefer) {
			trials = slices.DeleteFunc(trials, func(t trial) bool { return !prefer(t) })
		}
	}
	if len(trials) == 1 {
		return trials[0].dialect, nil
	}
	var names, flags []string
	for _, t := range trials {
		names = append(names, fmt.Sprintf("%s (%d columns)", separatorName(t.separator), t.width))
		flags = append(flags, fmt.Sprintf("--separator %q", string(t.separator)))
	}
	return dialect{}, o.errorAt(trials[0].records[0].line, "the separator is ambiguous, because all lines can be split at %s: use %s",
		strings.Join(names, " or "), strings.Join(flags, " or "))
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
