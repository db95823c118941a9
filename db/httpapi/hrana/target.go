package hrana

import "github.com/rsqld/rsqld/db/sqltext"

// These functions tell from the text of a statement what it changes.

func changesRows(statement string) bool {
	return sqltext.First(statement).Is("insert", "replace", "update", "delete", "with") && !sqltext.IsSelect(statement)
}

func changesSchema(statement string) bool {
	return sqltext.First(statement).Is("create", "alter", "drop")
}

// countName returns the number of tokens in a text that can mean a name.
func countName(text, name string) (count int) {
	s := sqltext.NewScanner(text)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if found, ok := t.Name(); ok && sqltext.FoldName(found) == sqltext.FoldName(name) {
			count++
		}
	}
	return count
}
