package repl

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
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
