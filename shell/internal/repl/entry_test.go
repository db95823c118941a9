package repl

import (
	"slices"
	"strings"
	"testing"
)

func TestEntryEndsAtFirstError(t *testing.T) {
	script := writeFile(t, t.TempDir(), "script.sql", "bad;\n")
	for _, test := range [][2]string{
		{"bad; drop table t;", "1 statement: drop table t;"},
		{"bad;\r\ndrop\r\ntable t;\r\n.quit\r\n-- end\r\n", "2 statements, beginning with: drop table t;"},
		{"bad; drop table t", "1 statement: drop table t"},
		{".use shop\ndrop table t;", "1 statement: drop table t;"},
		{".read " + script + "\ndrop table t;", "1 statement: drop table t;"},
		{".bail off\n.read " + script + "\ndrop table t;", "1 statement: drop table t;"},
		{".watch 0.1 1 bad\ndrop table t;", "1 statement: drop table t;"},
	} {
		fake, out := newFake(), &transcript{}
		shell := newShell(t, Options{Client: fake, Stderr: out})
		if err := shell.Interact(t.Context(), &typist{lines: []string{test[0], ";", "^D"}, out: out}); err != nil {
			t.Fatal(err)
		}
		hasDropped := slices.ContainsFunc(fake.seen, func(sql string) bool { return strings.Contains(sql, "drop") })
		if hasDropped || !strings.Contains(out.String(), "-- skipped "+test[1]+"\n-- no transaction is open\n") {
			t.Errorf("the shell sends %q and shows\n%s", fake.seen, out)
		}
	}
}
