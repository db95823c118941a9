package policy

import (
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/internal/ucd"
	"github.com/rsqld/rsqld/db/sqltext"
)

// generatedSizes returns how many tokens SQLite compiles at each use of the virtual generated columns of a table. The
// expression of a column is compiled again for each column that refers to it, so a few columns that use each other
// twice can expand to millions of tokens. The names are in lower case.
func generatedSizes(create string) map[string]int {
	expressions := virtualColumns(create)
	sizes := make(map[string]int, len(expressions))
	var measure func(name string) int
	measure = func(name string) (size int) {
		if size, known := sizes[name]; known {
			return size
		}
		sizes[name] = 0 // SQLite refuses columns that refer to each other in a circle
		s := sqltext.NewScanner(expressions[name])
		for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
			size = add(size, 1)
			if other := columnName(t); expressions[other] != "" {
				size = add(size, measure(other))
			}
		}
		sizes[name] = size
		return size
	}
	for _, name := range slices.Sorted(maps.Keys(expressions)) {
		measure(name)
	}
	return sizes
}

// virtualColumns returns the expressions of the virtual generated columns in a CREATE TABLE by their names in lower
// case.
func virtualColumns(create string) map[string]string {
	expressions := make(map[string]string)
	column, depth, begin := "", 0, -1
	s := sqltext.NewScanner(create)
	for previous, t := (sqltext.Token{}), s.Next(); t.Kind != sqltext.End; previous, t = t, s.Next() {
		switch {
		case t.Text == "(":
			depth++
			if depth == 2 && previous.Is("as") {
				begin = t.Pos
			}
		case t.Text == ")":
			depth--
			if depth == 1 && begin >= 0 {
				expressions[column], begin = create[begin:t.Pos+1], -1
			}
		case depth == 1 && (previous.Text == "(" || previous.Text == ","):
			column = columnName(t)
		case depth == 1 && t.Is("stored"):
			delete(expressions, column)
		}
	}
	return expressions
}

func columnName(t sqltext.Token) string {
	name, _ := t.Name()
	return ucd.ToLower(name)
}
