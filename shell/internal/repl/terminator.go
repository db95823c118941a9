package repl

import (
	"regexp"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// terminator matches what ends a statement in mysql and psql besides a semicolon. \G and \gx also print a value per
// line. SQL itself has no backslash outside of quotes and comments. A semicolon before the backslash belongs to it.
var terminator = regexp.MustCompile(`^(;[ \t]*)?\\(G|gx?)\b`)

// newInputSplitter returns a Splitter for the input of the shell, whose statements may end with a terminator.
func newInputSplitter() *Splitter {
	s := NewSplitter()
	s.hasTerminators = true
	return s
}

// cutTerminator replaces the terminator of a statement by a semicolon, and reports whether it asks for records.
func cutTerminator(statement string) (sql string, wantsRecords bool) {
	at := strings.LastIndexByte(statement, '\\')
	if at <= 0 || terminator.FindString(statement[at:]) != statement[at:] {
		return statement, false
	}
	tokens := sqltext.NewScanner(statement)
	for t := tokens.Next(); t.Kind != sqltext.End; t = tokens.Next() {
		if t.Pos == at {
			return strings.TrimRight(statement[:at], "; \t") + ";", statement[at:] != `\g`
		}
	}
	return statement, false
}

// cutQueryTerminator removes the terminator of a query of mysql that the shell translates to a dot command. In other
// commands, a backslash may belong to a path.
func cutQueryTerminator(line string) (query string, wantsRecords bool) {
	if !sqltext.First(line).Is("show", "describe", "desc") {
		return line, false
	}
	return cutTerminator(strings.TrimRight(line, "; \t"))
}

// asRecords returns the layout that prints a value per line.
func (l layout) asRecords() layout {
	l.records = "on"
	if !l.tabular() {
		l.mode = "line"
	}
	return l
}
