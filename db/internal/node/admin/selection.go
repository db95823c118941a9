package admin

import "github.com/rsqld/rsqld/db/sqltext"

// tableSelection contains the folded names of the tables whose changes a client receives. If it is empty, it selects all tables.
type tableSelection map[string]bool

func selectTables(names []string) tableSelection {
	s := make(tableSelection)
	for _, name := range names {
		s[sqltext.FoldName(name)] = true
	}
	return s
}

func (s tableSelection) contains(table string) bool { return len(s) == 0 || s[sqltext.FoldName(table)] }

// renamedInto returns the new name of a table if a statement renames it from outside into the selection. The client then lacks
// its rows. SQLite has executed the statement, so it is valid.
func (s tableSelection) renamedInto(statement string) (table string, ok bool) {
	h := sqltext.ParseHead(statement)
	return h.NewName, h.HasNewName && s.contains(h.NewName) && !s.contains(h.Name)
}
