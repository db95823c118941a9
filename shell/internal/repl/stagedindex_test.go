package repl

import (
	"strings"
	"testing"
)

// A dump loads with the indexes that SQLite makes of it, and an index that refuses a row still stops it before the
// cluster changes.
func TestStagedIndexes(t *testing.T) {
	const table = "CREATE TABLE t(a, \"b c\");\nINSERT INTO t VALUES(1,'x'),(1,'{');\n"
	for index, isEmpty := range map[string]bool{
		"CREATE INDEX i ON t(a);": true,
		`create index if not exists "(" on t ("b c" collate nocase desc, a);`: true,
		"CREATE INDEX i ON t(a) ;":           false,
		"CREATE INDEX i ON t(a) WHERE (a);":  false,
		"CREATE INDEX i ON t(abs(a));":       false,
		"CREATE INDEX i ON t(a + 1);":        false,
		`CREATE UNIQUE INDEX i ON t("b c");`: false,
	} {
		if got := leftEmpty(index); (got != index) != isEmpty {
			t.Errorf("%s is staged as %s", index, got)
		}
		c := newCluster(t)
		if told, err := c.load(frame(table+index), Options{}); err != nil {
			t.Fatal(told)
		}
		if got, want := dumped(t, c.conn), staged(t, table+index); got != want {
			t.Errorf("the cluster has\n%s\nwant\n%s", got, want)
		}
	}
	for _, index := range []string{
		"CREATE UNIQUE INDEX i ON t(a);", `CREATE INDEX i ON t(json("b c"));`, "CREATE INDEX i ON t(missing);",
	} {
		c := newCluster(t)
		told, err := c.load(frame(table+index), Options{})
		if err == nil || !strings.Contains(told, "d.sql:5") || dumped(t, c.conn) != staged(t, "") {
			t.Errorf("%s: %v, %s", index, err, told)
		}
	}
}
