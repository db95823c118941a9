package stateless

import "github.com/rsqld/rsqld/db/sqltext"

// droppedTable returns the table of a DROP TABLE.
func droppedTable(statement string) (table string, ok bool) {
	s := sqltext.NewScanner(sqltext.Skip(statement))
	if !s.Take("drop") || !s.Take("table") {
		return "", false
	}
	if s.Take("if") {
		s.Take("exists")
	}
	return takeTable(&s)
}

// RenamedTable returns the old and the new name in ALTER TABLE ... RENAME TO.
func RenamedTable(statement string) (table, to string, ok bool) {
	s := sqltext.NewScanner(sqltext.Skip(statement))
	if !s.Take("alter") || !s.Take("table") {
		return "", "", false
	}
	if table, ok = takeTable(&s); !ok || !s.Take("rename") || !s.Take("to") {
		return "", "", false
	}
	to, ok = s.Next().Name()
	return table, to, ok
}

// takeTable reads the name of a table, which may follow that of a schema.
func takeTable(s *sqltext.Scanner) (table string, ok bool) {
	name := s.Next()
	if ahead := *s; ahead.Next().Text == "." {
		name = ahead.Next()
		*s = ahead
	}
	return name.Name()
}

// ChangesRows reports whether a statement is an INSERT, UPDATE or DELETE.
func ChangesRows(statement string) bool {
	return sqltext.First(statement).Is("insert", "replace", "update", "delete", "with") && !sqltext.IsSelect(statement)
}

// ChangesSchema reports whether a statement is a CREATE, ALTER or DROP.
func ChangesSchema(statement string) bool {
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
