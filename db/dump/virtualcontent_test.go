package dump

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

// The dump of a full-text table loads although its content comes from a virtual table, which 'rebuild' cannot read.
func TestVirtualContent(t *testing.T) {
	load := func(sql string) *sqlite.Conn {
		conn, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		if err := conn.Exec(sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return conn
	}
	original := load(`CREATE VIEW v AS SELECT key, value FROM json_each('["one", "two"]');
		CREATE VIRTUAL TABLE f USING fts5(value, content=v, content_rowid=key);
		INSERT INTO f(rowid, value) SELECT * FROM v;
		CREATE TABLE t(a); INSERT INTO t VALUES ('ordinary');
		CREATE VIRTUAL TABLE g USING fts5(a, content='t'); INSERT INTO g(g) VALUES ('rebuild')`)
	var script strings.Builder
	if err := Write(t.Context(), original, &script, Options{}); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(script.String(), "ordinary"); n != 1 {
		t.Errorf("the dump has the content of an ordinary table %d times", n)
	}
	found := ""
	err := query(load(script.String()), "SELECT value FROM f('two')", func(row *sqlite.Stmt) error {
		found += row.ColumnText(0)
		return nil
	})
	if err != nil || found != "two" {
		t.Errorf("the search finds %q, %v", found, err)
	}
}
