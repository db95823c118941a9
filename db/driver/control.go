package driver

import (
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// parts divides a text before and after each statement that begins or ends a transaction. It returns nil if there is no
// such statement.
func (c *Conn) parts(text string) (parts []string) {
	savepoints := c.ownsSavepoints()
	begun := text // the part that is not complete
	for rest := text; rest != ""; {
		before := len(begun) - len(rest)
		var statement string
		statement, rest = sqltext.Split(rest)
		if sqltext.ParseControl(statement) == sqltext.NoControl && !(savepoints && isSavepoint(statement)) {
			continue
		}
		if before > 0 {
			parts = append(parts, begun[:before])
		}
		parts, begun = append(parts, statement), rest
	}
	if parts != nil && begun != "" {
		parts = append(parts, begun)
	}
	return parts
}

func isSavepoint(statement string) bool {
	_, _, is := sqltext.ParseSavepoint(statement)
	return is
}

// wholeTransactions returns a text that has the effect of these parts if it is executed as one atomic request. ok is
// false unless each transaction in it has one of these forms:
//
//	BEGIN; …; COMMIT
//	SAVEPOINT name; …; RELEASE name
func wholeTransactions(parts []string) (text string, ok bool) {
	var inner strings.Builder
	var savepoint sqltext.Savepoint
	within := false
	for _, part := range parts {
		kind := sqltext.ParseControl(part)
		s, _, is := sqltext.ParseSavepoint(part)
		switch {
		case !within && (kind.Begins() || s.Verb == sqltext.SetSavepoint):
			within, savepoint = true, s
		case within && (kind == sqltext.Commit || s.Verb == sqltext.ReleaseSavepoint && savepoint.Verb != "" && sqltext.FoldName(s.Name) == sqltext.FoldName(savepoint.Name)):
			within = false
		case kind != sqltext.NoControl || is:
			return "", false
		case within:
			part = withoutForeignKeys(part)
			fallthrough
		default:
			inner.WriteString(part)
		}
	}
	return inner.String(), !within
}

// withoutForeignKeys removes each PRAGMA foreign_keys with a value, which has no effect in a transaction.
func withoutForeignKeys(text string) string {
	var kept strings.Builder
	for text != "" {
		var statement string
		statement, text = sqltext.Split(text)
		if !sqltext.SetsForeignKeys(statement) {
			kept.WriteString(statement)
		}
	}
	return kept.String()
}
