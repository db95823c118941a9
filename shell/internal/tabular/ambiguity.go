package tabular

import (
	"fmt"
	"slices"
	"strings"
)

// shownRows is the number of rows that an error shows of each reading.
const shownRows = 3

// reading is one way to read a file.
type reading struct {
	flags string   // that select it
	shown []string // its first rows
}

// readingOf returns the reading whose rows begin with some records.
func readingOf(flags string, rows []record) reading {
	r := reading{flags: flags}
	for _, row := range rows[:min(len(rows), shownRows)] {
		r.shown = append(r.shown, fmt.Sprintf("line %d: %s", row.line, row.text()))
	}
	return r
}

// headedReading returns the reading in which the first record is the header.
func headedReading(flags string, records []record) reading {
	r := readingOf(flags, records[1:min(len(records), shownRows)])
	r.shown = slices.Insert(r.shown, 0, "names: "+records[0].text())
	return r
}

// ambiguous returns the error for a file that has several readings. It names the flags of each, and shows its rows.
func (o *Options) ambiguous(line int, reason string, readings ...reading) error {
	var flags []string
	var shown strings.Builder
	for _, r := range readings {
		if slices.Contains(flags, r.flags) {
			continue
		}
		flags = append(flags, r.flags)
		fmt.Fprintf(&shown, "\n  with %s", r.flags)
		for _, row := range r.shown {
			fmt.Fprintf(&shown, "\n    %s", row)
		}
	}
	return o.errorAt(line, "%s: use %s%s", reason, strings.Join(flags, " or "), shown.String())
}
