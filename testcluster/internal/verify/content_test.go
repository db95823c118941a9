//go:build verify

package verify

import (
	"fmt"
	"maps"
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

// statistics selects what only the tests of data directories compare.
const statistics = "PRAGMA application_id; SELECT * FROM sqlite_stat1 WHERE tbl NOT GLOB '_rsqld*' ORDER BY 1, 2"

// lastingStatus matches the lines of .status that depend neither on the program nor on the moment.
var lastingStatus = regexp.MustCompile(`(?m)^(cluster|epoch|node|setting\.(cluster\.replace_after|changes\.keep|` +
	`databases\.max|sql\.(max_rows|max_result_bytes|recursive_triggers))),.*$`)

// content is what a store contains.
type content struct {
	// rows and changes have a text for each database. The key of default is empty.
	rows, changes map[string]string
	// facts are the members, settings, databases, users and tokens. A later program may have more of them.
	facts []string
}

// rows returns the rows of the node's database.
func (s *stores) rows(t *testing.T, n *node) string {
	t.Helper()
	queries := allRows
	if s.old.Execution >= 3 {
		queries += version3Rows
	}
	if s.old.Execution >= 4 {
		queries += version4Rows
	}
	if s.old.Execution >= 5 {
		queries += version5Rows
	}
	if s.old.Execution >= 6 {
		queries += version6Rows
	}
	return n.Run(t, "sql", "--format", "csv", "--level", "strong", "-c", queries)
}

// checkRows compares the rows of some databases.
func (s *stores) checkRows(t *testing.T, n *node, want map[string]string) {
	t.Helper()
	for name, rows := range want {
		sameLines(t, fmt.Sprintf("rows of the database %q", name), s.rows(t, n.in(name)), rows)
	}
}

// read returns the content of a node that was started with one of the stores.
func (s *stores) read(t *testing.T, n *node) content {
	t.Helper()
	c := content{rows: map[string]string{}, changes: map[string]string{}, facts: s.facts(t, n)}
	for _, name := range s.databases(t, n) {
		n := n.in(name)
		c.rows[name] = s.rows(t, n)
		c.facts = append(c.facts, name+": "+n.Run(t, "sql", "-c", statistics))
		n.Run(t, "sql", "-c", "INSERT INTO last_change VALUES (1)")
		if s.feed && slices.Contains(s.lasting(), name) {
			if c.changes[name] = s.old.use(t, "feed", dsn(n), s.firstChange); c.changes[name] == "" {
				t.Fatalf("the change feed of the database %q is empty", name)
			}
		}
	}
	return c
}

func (s *stores) facts(t *testing.T, n *node) []string {
	t.Helper()
	facts := lastingStatus.FindAllString(n.Run(t, "sql", "-c", ".status"), -1)
	facts = append(facts, columns(n.Run(t, "nodes"), 0, 1, 3)...)
	if s.users {
		facts = append(facts, columns(n.Run(t, "user", "list"), 0, 1, 2, 3, 4)...)
		facts = append(facts, columns(n.Run(t, "token", "list"), 0, 1, 2, 5, 6)...)
	}
	if s.old.Databases {
		facts = append(facts, columns(n.Run(t, "database", "list"), 0, 1, 3, 4)...)
		facts = append(facts, columns(n.Run(t, "user", "list"), 0, 6)...)
	}
	return facts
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
	sameTexts(t, "rows", c.rows, want.rows)
	sameTexts(t, "changes", c.changes, want.changes)
	for _, fact := range want.facts {
		if !slices.Contains(c.facts, fact) {
			t.Errorf("%q is not one of %q", fact, c.facts)
		}
	}
}

// sameTexts compares the texts of all databases.
func sameTexts(t *testing.T, what string, got, want map[string]string) {
	t.Helper()
	names := slices.Sorted(maps.Keys(want))
	if have := slices.Sorted(maps.Keys(got)); !slices.Equal(have, names) {
		t.Errorf("there are %s of the databases %q, want %q", what, have, names)
	}
	for _, name := range names {
		sameLines(t, fmt.Sprintf("%s of the database %q", what, name), got[name], want[name])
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
