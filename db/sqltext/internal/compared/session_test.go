package compared

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// plainSQLite returns a connection to an empty database.
func plainSQLite(t testing.TB) *sqlite.Conn {
	conn, err := sqlite.Open(filepath.Join(t.TempDir(), "x"), sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// A Nesting knows when SQLite has an open transaction, and which statement commits it.
func TestNesting(t *testing.T) {
	conn, random := plainSQLite(t), rand.New(rand.NewPCG(1, 2))
	statements := []string{"begin", "commit", "rollback", "select 1"}
	for _, name := range []string{"a", "[A]", "é", "É"} {
		statements = append(statements, "savepoint "+name, "release "+name, "rollback to "+name)
	}
	var n sqltext.Nesting
	for i := range 5000 {
		statement := statements[random.IntN(len(statements))]
		open, commits := n.Open(), n.Commits(statement)
		if conn.Exec(statement) == nil {
			n.Add(statement)
		}
		if committed := open && conn.Autocommit() && statement != "rollback"; n.Open() == conn.Autocommit() || commits != committed {
			t.Fatalf("statement %d, %s: open %t, commits %t", i, statement, n.Open(), commits)
		}
	}
}

// The parameters of a SELECT have the positions and the names that SQLite gives them.
func FuzzParameterNames(f *testing.F) {
	for _, seed := range []string{":a, @a, $a, :a, :A", "?3, ?, ?1, ?01, :a", ":a, ?1, ?2", "'?', $a::b(c) -- :x", "?32766", "1"} {
		f.Add(seed)
	}
	conn := plainSQLite(f)
	f.Fuzz(func(t *testing.T, columns string) {
		text, _ := sqltext.Split("select " + columns)
		got := sqltext.Parameters(text)
		stmt, _, err := conn.Prepare(text)
		if err != nil {
			return // only SQLite decides what is valid
		}
		defer stmt.Release()
		var want []string
		for i := range stmt.ParamCount() {
			want = append(want, stmt.ParamName(i+1))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q has the parameters %q, and for SQLite %q", text, got, want)
		}
	})
}

// A pragma has a value, and a name, if SQLite says so.
func FuzzPragmaWithValue(f *testing.F) {
	for _, seed := range []string{"foreign_keys=0", "main.'Foreign_Keys'(on)", "foreign_keys", "main . x; y", "[a b] = -1"} {
		f.Add(seed)
	}
	conn, want := plainSQLite(f), ""
	conn.SetAuthorizer("fuzz", func(a sqlite.Action) sqlite.Decision {
		if a.Op == sqlite.OpPragma && a.HasArg2 {
			want = sqltext.FoldName(a.Arg1)
		}
		return sqlite.Ignore
	})
	f.Fuzz(func(t *testing.T, rest string) {
		want = ""
		got := sqltext.PragmaWithValue("pragma " + rest)
		if stmt, _, err := conn.Prepare("pragma " + rest); err == nil {
			if stmt.Release(); got != want {
				t.Errorf("pragma %q sets %q, and for SQLite %q", rest, got, want)
			}
		}
	})
}
