package ucd

import (
	"cmp"
	"slices"
	"unicode/utf8"
)

// A Range contains the characters from First to Last.
type Range struct{ First, Last rune }

// A Set consists of ascending ranges that do not touch.
type Set []Range

// SetOf returns the union of ranges. It reuses their memory.
func SetOf(ranges ...Range) Set {
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	s := ranges[:0]
	for _, r := range ranges {
		if last := len(s) - 1; last >= 0 && r.First <= s[last].Last+1 {
			s[last].Last = max(s[last].Last, r.Last)
		} else {
			s = append(s, r)
		}
	}
	return s
}

// Has reports whether c is in the set.
func (s Set) Has(c rune) bool {
	i, _ := slices.BinarySearchFunc(s, c, func(r Range, c rune) int { return cmp.Compare(r.Last, c) })
	return i < len(s) && s[i].First <= c
}

// Len returns the number of characters.
func (s Set) Len() (n int) {
	for _, r := range s {
		n += int(r.Last-r.First) + 1
	}
	return n
}

// Complement returns all other characters.
func (s Set) Complement() (others Set) {
	var next rune
	for _, r := range s {
		if r.First > next {
			others = append(others, Range{next, r.First - 1})
		}
		next = r.Last + 1
	}
	if next <= utf8.MaxRune {
		others = append(others, Range{next, utf8.MaxRune})
	}
	return others
}
