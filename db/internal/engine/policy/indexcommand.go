package policy

import (
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// indexCommand returns the first two tokens of the values of a statement that has the form of a command to FTS5:
// INSERT INTO t(t, ...) VALUES(...), or the same with SELECT. Otherwise they are empty.
func indexCommand(statement string) (command, next string) {
	s := sqltext.NewScanner(statement)
	if !s.Take("insert") || !s.Take("into") {
		return "", ""
	}
	table, isName := s.Next().Name()
	opening := s.Next()
	if opening.Text == "." {
		table, isName = s.Next().Name()
		opening = s.Next()
	}
	column, _ := s.Next().Name()
	if !isName || opening.Text != "(" || sqltext.FoldName(column) != sqltext.FoldName(table) {
		return "", ""
	}
	for s.Next().Text == "," {
		s.Next()
	}
	if s.Take("select") || s.Take("values") && s.Next().Text == "(" {
		return s.Next().Text, s.Next().Text
	}
	return "", ""
}

// MaintainsIndex reports whether a statement looks like a command that reads or writes a whole full-text index. The
// meter counts little of this work.
func MaintainsIndex(statement string) bool {
	command, _ := indexCommand(statement)
	switch sqltext.FoldName(strings.Trim(command, `'"`)) {
	case "rebuild", "optimize", "merge", "integrity-check":
		return true
	}
	return false
}
