package admin

import "testing"

// SQLite ignores the case of names only for ASCII letters.
func TestSelectedTables(t *testing.T) {
	s := selectTables([]string{"t", "U", "Ä", "k"})
	for table, want := range map[string]bool{"T": true, "u": true, "Ä": true, "ä": false, "\u212a": false, "x": false} {
		if s.contains(table) != want || !selectTables(nil).contains(table) {
			t.Errorf("%s: want %t, and true without a selection", table, want)
		}
	}
}

// A client must copy a table that gets a selected name, unless it has received its rows under the former one.
func TestRenamedIntoSelection(t *testing.T) {
	for statement, want := range map[string]string{
		"alter table new rename to t":                        "t",
		`/**/ ALTER TABLE "main" . [old] RENAME /**/ TO 'T'`: "T",
		"alter table t rename to old":                        "",
		"alter table t rename to u":                          "",
		"alter table x rename to y":                          "",
		"alter table x rename a to t":                        "",
		"alter table x rename column a to t":                 "",
		"alter table x add t":                                "",
		"create table t(a)":                                  "",
	} {
		if got, ok := selectTables([]string{"t", "U"}).renamedInto(statement); ok != (want != "") || ok && got != want {
			t.Errorf("%s: got %q, %t", statement, got, ok)
		}
		if _, ok := selectTables(nil).renamedInto(statement); ok {
			t.Errorf("%s: a client of all tables lacks rows", statement)
		}
	}
}
