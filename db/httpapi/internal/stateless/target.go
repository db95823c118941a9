package stateless

import "github.com/rsqld/rsqld/db/sqltext"

// DroppedTable returns the table of a DROP TABLE.
func DroppedTable(statement string) (table string, ok bool) {
	s := sqltext.NewScanner(sqltext.Skip(statement))
	if !s.Take("drop") || !s.Take("table") {
		return "", false
	}
	if s.Take("if") {
		s.Take("exists")
	}
	return takeTable(&s)
}

// RenamedTable returns the former name in an ALTER TABLE that renames a table.
func RenamedTable(statement string) (table string, ok bool) {
	s := sqltext.NewScanner(sqltext.Skip(statement))
	if !s.Take("alter") || !s.Take("table") {
		return "", false
	}
	table, ok = takeTable(&s)
	return table, ok && s.Take("rename") && s.Take("to")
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
