//go:build verify

package verify

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// allRows selects everything that ./user stores. Texts and blobs are hexadecimal, so that no formatting hides a difference.
const allRows = `SELECT type, name, tbl_name, hex(sql) FROM sqlite_schema WHERE tbl_name NOT GLOB '_rsqld*' AND name NOT GLOB 'sqlite_stat*' ORDER BY name;
SELECT id, typeof(v), iif(typeof(v) = 'real', v, hex(v)) AS v, dice, hex(at) FROM vals ORDER BY id;
SELECT k, n, typeof(v), iif(typeof(v) = 'real', v, hex(v)) AS v, twice FROM pairs ORDER BY k, n;
SELECT rowid, * FROM child ORDER BY rowid;
SELECT * FROM notes ORDER BY note;
SELECT hex(at), yes FROM times;
SELECT rowid, body FROM texts WHERE texts MATCH 'note OR dice' ORDER BY rowid;
SELECT * FROM boxes WHERE x1 >= 0 ORDER BY id;
SELECT id, t, hex(b), r, dice FROM load ORDER BY id;
SELECT * FROM mirror ORDER BY id;
SELECT * FROM counter;
SELECT * FROM sqlite_sequence;
PRAGMA user_version;
PRAGMA integrity_check;
PRAGMA foreign_key_check;`

// lastingStatus matches the lines of .status that depend neither on the program nor on the moment.
var lastingStatus = regexp.MustCompile(`(?m)^(cluster|epoch|node|setting\.(sql\.(max_rows|recursive_triggers)|cluster\.replace_after|changes\.keep)),.*$`)

// content is what a store contains.
type content struct {
	rows, changes string
	// facts are the members, settings, users and tokens. A later program may have more of them.
	facts []string
}

func (n *node) rows(t *testing.T) string {
	t.Helper()
	return n.run(t, "sql", "--format", "csv", "--level", "strong", "-c", allRows)
}

// read returns the content of a node that was started with one of the stores.
func (s *stores) read(t *testing.T, n *node) content {
	t.Helper()
	c := content{rows: n.rows(t), facts: lastingStatus.FindAllString(n.run(t, "sql", "-c", ".status"), -1)}
	c.facts = append(c.facts, n.run(t, "sql", "-c", "PRAGMA application_id; SELECT * FROM sqlite_stat1 WHERE tbl NOT GLOB '_rsqld*' ORDER BY 1, 2"))
	c.facts = append(c.facts, columns(n.run(t, "nodes"), 0, 1, 3)...)
	if s.users {
		c.facts = slices.Concat(c.facts, columns(n.run(t, "user", "list"), 0, 1, 2, 3, 4), columns(n.run(t, "token", "list"), 0, 1, 2, 5, 6))
	}
	n.run(t, "sql", "-c", "INSERT INTO last_change VALUES (1)")
	if s.feed {
		if c.changes = s.old.use(t, "feed", dsn(n), s.firstChange); c.changes == "" {
			t.Fatal("the change feed is empty")
		}
	}
	return c
}

// columns returns some columns of each row of a table in CSV, without its header.
func columns(table string, indexes ...int) (rows []string) {
	for _, line := range strings.Split(strings.TrimSpace(table), "\n")[1:] {
		cells, row := strings.Split(line, ","), ""
		for _, i := range indexes {
			row += cells[i] + ","
		}
		rows = append(rows, row)
	}
	return rows
}

func (c content) compare(t *testing.T, want content) {
	t.Helper()
	sameLines(t, "rows", c.rows, want.rows)
	sameLines(t, "changes", c.changes, want.changes)
	for _, fact := range want.facts {
		if !slices.Contains(c.facts, fact) {
			t.Errorf("%q is not one of %q", fact, c.facts)
		}
	}
}

func sameLines(t *testing.T, what, got, want string) {
	t.Helper()
	gotLines, wantLines := strings.Split(got+"\n(end)", "\n"), strings.Split(want+"\n(end)", "\n")
	for i := range min(len(gotLines), len(wantLines)) {
		if gotLines[i] != wantLines[i] {
			t.Errorf("line %d of the %s is %.300s, want %.300s", i+1, what, gotLines[i], wantLines[i])
			return
		}
	}
}
