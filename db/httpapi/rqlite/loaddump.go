package rqlite

import (
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// withoutForeignKeys returns the dump of another program with foreign keys off. Such a dump relies on SQLite's default,
// and may fill a table before the one that it refers to. It begins with BEGIN or a pragma for foreign keys, only
// creates and fills tables, and turns foreign keys on at most at its end. Other scripts are returned unchanged, so that
// their foreign keys are checked.
func withoutForeignKeys(script string) string {
	var kept strings.Builder
	created, begun, on := map[string]bool{}, false, false
	for statement := range sqltext.Statements(script) {
		pragma, control := sqltext.PragmaWithValue(statement), sqltext.ParseControl(statement)
		keys := pragma == "foreign_keys" || pragma == "defer_foreign_keys"
		on = on || pragma == "foreign_keys" && !turnsOff(statement)
		switch {
		case !begun && !keys && !control.Begins():
			return script
		case !keys && control == sqltext.NoControl && (on || !isDumped(statement, created)):
			return script
		case !keys:
			kept.WriteString(statement)
		}
		begun = true
	}
	if len(created) == 0 {
		return script
	}
	return "PRAGMA foreign_keys=OFF;" + kept.String()
}

// turnsOff reports whether a pragma has the value off.
func turnsOff(pragma string) bool {
	s := sqltext.NewScanner(pragma)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Is("off", "false", "no") || t.Text == "0" {
			return true
		}
	}
	return false
}

// isDumped reports whether a statement changes no rows but those of the tables that were created before it and of
// SQLite's own. It adds the table that the statement creates.
func isDumped(statement string, created map[string]bool) bool {
	s := sqltext.NewScanner(sqltext.Skip(statement))
	table := func(keywords ...string) string {
		for s.Take(keywords...) {
		}
		name, _ := s.Next().Name()
		return sqltext.FoldName(name)
	}
	switch first := s.Next(); {
	case first.Is("create"):
		if s.Take("virtual"); s.Take("table") {
			created[table("if", "not", "exists")] = true
		}
	case first.Is("insert"):
		name := table("or", "ignore", "replace", "into")
		return created[name] || strings.HasPrefix(name, "sqlite_")
	case first.Is("delete"):
		return table("from") == "sqlite_sequence"
	case first.Is("drop"):
		s.Next()
		return s.Take("if")
	default:
		return first.Is("pragma", "analyze")
	}
	return true
}
