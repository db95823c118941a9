package repl

import (
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// The temporary database of a script exists to find its errors, and the cluster builds each index again. So an index
// that can refuse no row gets a condition there that leaves it empty.
const emptyCondition = " WHERE 0 = 'empty while staged'"

// leftEmpty returns a CREATE INDEX with emptyCondition if the index is not unique and has only columns. It returns any
// other statement unchanged.
func leftEmpty(sql string) string {
	s := sqltext.NewScanner(sql)
	if !s.Take("create") || !s.Take("index") {
		return sql
	}
	t := s.Next()
	for t.Kind != sqltext.End && t.Text != "(" {
		t = s.Next()
	}
	for t.Text == "(" || t.Text == "," {
		if column := s.Next(); column.Kind != sqltext.Word && column.Kind != sqltext.Name {
			return sql
		}
		if s.Take("collate") {
			s.Next()
		}
		s.Take("asc", "desc")
		if t = s.Next(); t.Text == "(" {
			return sql
		}
	}
	if sql[t.Pos:] != ");" { // SQLite would store white space and comments before the semicolon
		return sql
	}
	return sql[:t.Pos+1] + emptyCondition + ";"
}

// withAllRows returns the stored definition of a staged index as the script has it.
func withAllRows(sql string) string { return strings.TrimSuffix(sql, emptyCondition) }
