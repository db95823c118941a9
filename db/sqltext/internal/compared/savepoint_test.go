package compared

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Statements about savepoints are known in all their forms, and nothing else is taken for one.
func TestParseSavepoint(t *testing.T) {
	for text, want := range map[string]string{
		"savepoint a":                                "SAVEPOINT a|",
		" /* c */ SavePoint -- x\n a ; select 1":     "SAVEPOINT a|select 1",
		"release a;":                                 "RELEASE a|",
		"release savepoint a":                        "RELEASE a|",
		"release savepoint":                          "RELEASE savepoint|",
		"rollback to a":                              "ROLLBACK TO a|",
		"rollback transaction to savepoint [a b]; x": "ROLLBACK TO a b|x",
		`rollback to "a""b"`:                         `ROLLBACK TO a"b|`,
		"savepoint 'it''s'":                          "SAVEPOINT it's|",
		"savepoint `a`":                              "SAVEPOINT a|",
		"savepoint":                                  "",
		"savepoint 1":                                "",
		"savepoint a b":                              "",
		"savepoint \"a":                              "",
		"rollback":                                   "",
		"rollback transaction":                       "",
		"savepoints a":                               "",
		"select 'savepoint a'":                       "",
	} {
		m, rest, is := sqltext.ParseSavepoint(text)
		got := ""
		if is {
			got = string(m.Verb) + " " + m.Name + "|" + rest
		}
		if got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// What is taken for a savepoint is one for SQLite too, whose name is the same.
func FuzzParseSavepoint(f *testing.F) {
	for _, seed := range []string{"savepoint a", "release savepoint \"a\"\"b\"", "rollback to [a]", "savepoint 'x' -- c"} {
		f.Add(seed)
	}
	conn, err := sqlite.Open(filepath.Join(f.TempDir(), "x"), sqlite.Options{Create: true})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = conn.Close() })
	var told string
	conn.SetAuthorizer("fuzz", func(a sqlite.Action) sqlite.Decision {
		if a.Op == sqlite.OpSavepoint {
			told = fmt.Sprintf("%s %s", a.Arg1, a.Arg2)
		}
		return sqlite.Allow
	})
	f.Fuzz(func(t *testing.T, text string) {
		m, _, is := sqltext.ParseSavepoint(text)
		if !is {
			return
		}
		told = ""
		stmt, _, err := conn.Prepare(sqltext.Skip(text))
		if err != nil {
			return // a keyword as a name, or no UTF-8: it is refused when it runs
		}
		if stmt != nil {
			defer stmt.Release()
		}
		verb := map[sqltext.SavepointVerb]string{sqltext.SetSavepoint: "BEGIN", sqltext.ReleaseSavepoint: "RELEASE", sqltext.RollbackTo: "ROLLBACK"}[m.Verb]
		if told != verb+" "+m.Name {
			t.Errorf("%q is %v, and for SQLite %q", text, m, told)
		}
	})
}
