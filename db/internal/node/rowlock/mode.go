package rowlock

import (
	"math"
	"slices"

	"github.com/rsqld/rsqld/db/sqltext"
)

// columns is a set of the hashes of names, in ascending order. It is never changed, so statements can share it.
type columns []uint64

// allColumns is the set that contains every name.
var allColumns = columns{math.MaxUint64}

// maxColumns is the size above which a set becomes allColumns.
const maxColumns = 64

func newColumns(names []uint64) columns {
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > maxColumns || slices.Contains(names, allColumns[0]) {
		return allColumns
	}
	return slices.Clone(names) // a long statement has many equal ones
}

func (c columns) isAll() bool { return len(c) == 1 && c[0] == allColumns[0] }

func (c columns) has(name uint64) bool {
	_, found := slices.BinarySearch(c, name)
	return found || c.isAll()
}

// meets reports whether two sets have a column in common.
func (c columns) meets(other columns) bool {
	return slices.ContainsFunc(c, other.has) || c.isAll() && len(other) > 0
}

func (c columns) includes(other columns) bool {
	return !slices.ContainsFunc(other, func(name uint64) bool { return !c.has(name) })
}

func (c columns) union(other columns) columns {
	switch {
	case c.includes(other):
		return c
	case other.includes(c):
		return other
	}
	return newColumns(slices.Concat(c, other))
}

func (c columns) intersection(other columns) columns {
	switch {
	case !c.meets(other):
		return nil
	case c.includes(other):
		return other
	case other.includes(c):
		return c
	}
	return slices.DeleteFunc(slices.Clone(c), func(name uint64) bool { return !other.has(name) })
}

// mode contains the columns on which the result of a statement depends, and those that it changes.
type mode struct{ reads, writes columns }

// conflicts reports whether one of two statements changes the result of the other, if they use the same rows. Two
// writes do not conflict by themselves: a transaction repeats its own on top of the other.
func (a mode) conflicts(b mode) bool { return a.reads.meets(b.writes) || a.writes.meets(b.reads) }

// conflicting returns the columns for which conflicts is true.
func (a mode) conflicting(b mode) columns {
	return a.reads.intersection(b.writes).union(a.writes.intersection(b.reads))
}

// modeOf estimates the mode of a text from its words. Each one counts as a column that is read, except in the
// values of an INSERT and in the assignments of an UPDATE.
func modeOf(text string) mode {
	var reads, writes []uint64
	var previous sqltext.Token
	scanner, depth := sqltext.NewScanner(text), 0
	isResult, inSet, isTarget := true, false, false
	for range labelTokens {
		t := scanner.Next()
		if t.Kind == sqltext.End {
			break
		}
		isName := t.Kind == sqltext.Word || t.Kind == sqltext.Name
		switch {
		case t.Text == "(":
			depth++
		case t.Text == ")":
			depth--
		case depth == 0 && t.Is("delete"):
			writes = append(writes, allColumns...)
		case depth == 0 && t.Is("into"):
			writes, isResult = append(writes, allColumns...), false
		case depth == 0 && t.Is("set"):
			isResult, inSet, isTarget = false, true, true
		case t.Kind == sqltext.Semicolon, depth == 0 && t.Is("where", "returning"):
			isResult, inSet, isTarget = true, false, false
		case inSet && depth == 0 && (t.Text == "," || t.Text == "="):
			isTarget = t.Text == ","
		case isTarget && isName:
			writes = append(writes, hashName(t))
		case isResult && isName && !t.Is("update"): // a read for update must include the reads of its write
			reads = append(reads, hashName(t))
		case isResult && t.Text == "*" && precedesColumn(previous):
			reads = append(reads, allColumns...)
		}
		previous = t
	}
	return mode{newColumns(reads), newColumns(writes)}
}

// precedesColumn reports whether a star after a token stands for all columns.
func precedesColumn(t sqltext.Token) bool {
	return t.Is("select", "distinct", "all", "returning") || t.Text == "," || t.Text == "."
}
