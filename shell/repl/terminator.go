package repl

import (
	"regexp"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// terminator matches what ends a statement in mysql and psql besides a semicolon. \G and \gx also print a value per
// line. SQL itself has no backslash outside of quotes and comments.
var terminator = regexp.MustCompile(`^\\(G|gx?)\b`)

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
			return statement[:at] + ";", statement[at:] != `\g`
		}
	}
	return statement, false
}

// asRecords returns the layout that prints a value per line.
func (l layout) asRecords() layout {
	l.records = "on"
	if !l.tabular() {
		l.mode = "line"
	}
	return l
}
