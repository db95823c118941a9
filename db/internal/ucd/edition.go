package ucd

import (
	_ "embed"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// An Edition is a fixed set of character properties.
type Edition uint8

const (
	// Unicode15 is what regular expressions know in Go 1.26. It lacks the scripts whose names have several words.
	Unicode15 Edition = iota
	// Unicode17 is what they know in Go 1.27.
	Unicode17
	// Unicode15AllScripts takes the scripts that Unicode15 lacks from Unicode17.
	Unicode15AllScripts
)

// Version returns the number of the edition in the form of unicode.Version.
func (e Edition) Version() string {
	if e == Unicode17 {
		return "17.0.0"
	}
	return "15.0.0"
}

// Class returns the characters of a category or a script, which the caller must not change. The case of the name and
// its separators do not matter.
func (e Edition) Class(name string, ignoreCase bool) (s Set, exists bool) {
	c, exists := e.tables().classes[classKey(name)]
	switch {
	case !exists && e == Unicode15AllScripts:
		return Unicode17.Class(name, ignoreCase)
	case ignoreCase:
		return c.folded, exists
	}
	return c.exact, exists
}

// Fold returns the characters of a set in all their cases.
func (e Edition) Fold(s Set) Set {
	t, all := e.tables(), slices.Clone(s)
	for _, r := range s {
		first, _ := slices.BinarySearch(t.cased, r.First)
		end, _ := slices.BinarySearch(t.cased, r.Last+1)
		for _, c := range t.cased[first:end] {
			if cases := t.cases[c]; cases[0].First < r.First || cases[len(cases)-1].Last > r.Last {
				all = append(all, cases...)
			}
		}
	}
	return SetOf(all...)
}

func classKey(name string) string {
	return strings.Map(func(c rune) rune {
		switch {
		case c == '_' || c == '-' || c == ' ':
			return -1
		case 'A' <= c && c <= 'Z':
			return c - 'A' + 'a'
		}
		return c
	}, name)
}

// tables is the content of a text file.
type tables struct {
	classes map[string]class
	cases   map[rune]Set
	cased   []rune // the sorted keys of cases
}

type class struct{ exact, folded Set }

var (
	//go:embed 15.0.0.txt
	text15 string
	//go:embed 17.0.0.txt
	text17 string

	tables15 = sync.OnceValue(func() *tables { return readTables(text15) })
	tables17 = sync.OnceValue(func() *tables { return readTables(text17) })
)

func (e Edition) tables() *tables {
	if e == Unicode17 {
		return tables17()
	}
	return tables15()
}

func readTables(text string) *tables {
	t := &tables{classes: make(map[string]class), cases: make(map[rune]Set)}
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if fields[0] == "class" {
			c := class{readSet(fields[2]), readSet(strings.Join(fields[2:], ","))}
			for name := range strings.SplitSeq(fields[1], ",") {
				t.classes[name] = c
			}
			continue
		}
		cases := readSet(fields[1])
		for _, r := range cases {
			for c := r.First; c <= r.Last; c++ {
				t.cases[c] = cases
			}
		}
	}
	t.cased = slices.Sorted(maps.Keys(t.cases))
	return t
}

// readSet reads a list such as "41-5a,aa".
func readSet(list string) Set {
	var ranges []Range
	for item := range strings.SplitSeq(list, ",") {
		first, last, isRange := strings.Cut(item, "-")
		if !isRange {
			last = first
		}
		ranges = append(ranges, Range{readCodePoint(first), readCodePoint(last)})
	}
	return SetOf(ranges...)
}

func readCodePoint(digits string) rune {
	c, err := strconv.ParseInt(digits, 16, 32)
	if err != nil {
		panic(err) // the files are fixed
	}
	return rune(c)
}
