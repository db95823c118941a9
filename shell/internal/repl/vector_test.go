package repl

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
)

// TestVectorColumns proves that the modes for people show the vectors of vector columns as numbers, and that the declared type
// changes nothing else.
func TestVectorColumns(t *testing.T) {
	const tenth, minusTwo, nan = "\xcd\xcc\xcc\x3d", "\x00\x00\x00\xc0", "\x00\x00\xc0\x7f" // IEEE 754, little-endian
	output := func(mode, declared string, values ...any) string {
		t.Helper()
		a := &answer{columns: []driver.Column{{Name: "v", DeclaredType: declared}}}
		for _, v := range values {
			a.rows = append(a.rows, []any{v})
		}
		var out bytes.Buffer
		client := newFake()
		client.prefix["select"] = a
		if err := runScript(t, newShell(t, Options{Client: client, Stdout: &out, Mode: mode}), "select v from t;"); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	short, long := []byte(tenth+minusTwo), []byte(strings.Repeat(minusTwo, 7))
	others := []any{nil, 1.5, "[1, 2]", []byte{}, []byte(tenth + "x"), []byte(strings.Repeat(tenth, 7) + nan)}
	for _, mode := range Modes {
		want := []any{short, long}
		if slices.Contains([]string{"box", "column", "table"}, mode) {
			want = []any{"[0.1,-2]", "[-2,-2,-2,-2,-2,-2,…] (7 dimensions)"}
		} else if slices.Contains([]string{"html", "line", "markdown"}, mode) {
			want = []any{"[0.1,-2]", "[-2,-2,-2,-2,-2,-2,-2]"}
		}
		for _, declared := range []string{"F32_BLOB(2)", "FLOAT32 (2)", "F32_BLOB"} {
			got, want := output(mode, declared, append([]any{short, long}, others...)...), output(mode, "", append(want, others...)...)
			if got != want {
				t.Errorf("mode %s, type %s:\n%s\nwant\n%s", mode, declared, got, want)
			}
		}
		if got, want := output(mode, "F64_BLOB(1)", short), output(mode, "", short); got != want {
			t.Errorf("mode %s, another type:\n%s\nwant\n%s", mode, got, want)
		}
	}
}

// TestLoadLibSQL proves that a script and a restore load a dump of libSQL with its vector index, but without the index's tables.
func TestLoadLibSQL(t *testing.T) {
	const path, warning = "../../../db/dump/testdata/libsql.sql", "searches exactly without them: movie_idx_shadow, libsql_vector_meta_shadow"
	check := func(c *plainCluster, told string, err error) {
		t.Helper()
		if err != nil || !strings.Contains(told, warning) {
			t.Fatalf("%v: %s", err, told)
		}
		got := c.answer("SELECT name FROM sqlite_schema; SELECT id FROM vector_top_k('movie_idx', '[3,0.5]', 3); PRAGMA integrity_check")
		if want := c.answer("VALUES('movie'), ('movie_idx'), (1), (2), (3), ('ok')"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	script, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	c, dir := newCluster(t), t.TempDir()
	told, err := c.load(string(script), Options{})
	check(c, told, err)

	r := &receiver{}
	told, err = restoreShell(t, r, nil, ".restore --yes "+path)
	conn, opened := sqlite.Open(writeFile(t, dir, "restored.sqlite", r.file.String()), sqlite.Options{})
	if opened != nil {
		t.Fatal(opened)
	}
	defer conn.Close()
	check(&plainCluster{t: t, conn: conn}, told, err)
}
