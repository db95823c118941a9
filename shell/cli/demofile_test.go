package cli

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster"
)

// TestFileThatIsNoDatabase proves that the content of a file selects the hint, before a cluster is started.
func TestFileThatIsNoDatabase(t *testing.T) {
	for content, hint := range map[string]string{
		"name,people\nLima,1\n":               "`.import ",
		"update,delete\n1,2\n":                "`.import ",
		`[{"a": 1}]`:                          "`.import ",
		"\ufeff-- schema\nCREATE TABLE t(a);": "`rsqld sql -f FILE`",
		".mode csv\nselect 1;":                "`.read ",
		"\xff\xfea\x00,\x00":                  "`.import ",
		"\x01\x02\x03\x04\x00\x05":            "no text",
	} {
		newWorld(writeFile(t, t.TempDir(), "file", content)).expect(t, 1, "", hint)
	}
	for _, content := range []string{"SQLite format 3\x00", "PRAGMA foreign_keys=OFF;\nBEGIN;", "BEGIN TRANSACTION;",
		"PRAGMA defer_foreign_keys=TRUE;"} {
		if err := checkDemoFile(writeFile(t, t.TempDir(), "file", content)); err != nil {
			t.Errorf("%q: %v", content, err)
		}
	}
}

func TestScriptIsToldOfTheCopy(t *testing.T) {
	const dump = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nCOMMIT;\n"
	t.Chdir(t.TempDir())
	writeFile(t, ".", "app.sql", dump)
	w := newWorld("demo", "1", "app.sql")
	w.connect, w.Stdin = connect, strings.NewReader("insert into t values(1);")
	w.startDemo = func(ctx context.Context, nodes, _ int, dir string, log *slog.Logger) (demoCluster, error) {
		c, err := testcluster.Start(ctx, testcluster.Config{Nodes: nodes, Dir: dir})
		if err != nil {
			return nil, err
		}
		return serveDemo(c, log)
	}
	if code := w.run(); code != 0 || !strings.Contains(w.err.String(), "app.sql itself does not change") {
		t.Errorf("it exits with %d: %s", code, w.err.String())
	}
}
