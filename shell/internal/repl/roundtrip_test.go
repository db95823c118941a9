package repl

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// randomDatabase is a script that creates a database, and queries that show its content.
type randomDatabase struct {
	*rand.Rand
	script, queries []string
}

// searchWords contains words whose stems are not their own stems, and words that tokenizers change.
var searchWords = strings.Fields(`green tea draft universities agreed agree running generalizations conditional dying skies
	falling controlling decisiveness ceased Übel naïve 東京都 a-b x 42 representative hopefulness`)

var oddValues = []string{
	"NULL", "0", "-9223372036854775808", "9223372036854775807", "0.1", "1e300", "-9e999", "100.0", "''", "x''", "x'00ff'", "'007'",
	"'it''s'", "'a' || char(13, 10) || 'b'", "'a' || char(0) || 'b'", "cast(x'ff' AS text)", "char(10) || '.quit' || char(10)", "'; COMMIT;'",
}

func (d *randomDatabase) pick(list ...string) string { return list[d.IntN(len(list))] }

func (d *randomDatabase) do(format string, args ...any) {
	d.script = append(d.script, fmt.Sprintf(format, args...))
}

func (d *randomDatabase) ask(format string, args ...any) {
	d.queries = append(d.queries, fmt.Sprintf(format, args...))
}

func (d *randomDatabase) sentence() string {
	words := make([]string, d.IntN(6))
	for i := range words {
		words[i] = d.pick(searchWords...)
	}
	return "'" + strings.Join(words, d.pick(" ", ", ")) + "'"
}

func (d *randomDatabase) addTable(name string) {
	key := d.pick("k", "k INTEGER PRIMARY KEY", "k INTEGER PRIMARY KEY AUTOINCREMENT", "k INTEGER PRIMARY KEY DESC", "k TEXT PRIMARY KEY", "k PRIMARY KEY")
	rowid, options := "rowid, ", ""
	if key == "k PRIMARY KEY" {
		rowid, options = "", " WITHOUT ROWID"
	}
	d.do(`CREATE TABLE "%s"(%s, a %s, g AS (typeof(a)) %s)%s`, name, key, d.pick("", "TEXT", "REAL", "INT", "COLLATE NOCASE"), d.pick("", "STORED"), options)
	for i := range d.IntN(8) {
		d.do(`INSERT INTO "%s"(k, a) VALUES(%d, %s)`, name, 3*i-4, d.pick(oddValues...))
	}
	d.do(`DELETE FROM "%s" WHERE k IN (%d, %d)`, name, 3*d.IntN(8)-4, 3*d.IntN(8)-4)
	d.do(`CREATE INDEX "%s i" ON "%[1]s"(a) %s; CREATE VIEW "%[1]s v" AS SELECT a FROM "%[1]s" ORDER BY k`, name, d.pick("", "WHERE k > 0"))
	d.do(`CREATE TRIGGER "%s t" AFTER INSERT ON "%[1]s" BEGIN UPDATE "%[1]s" SET a = 'fired' WHERE k = new.k; END`, name)
	d.ask(`INSERT INTO "%s"(k) VALUES(%s); SELECT %s* FROM "%[1]s" ORDER BY k; SELECT * FROM "%[1]s v"`, name,
		map[bool]string{true: "1000", false: "NULL"}[rowid == ""], rowid)
}

// addSearch adds an FTS5 table. Its index may leave out rows of its content, or contain other texts.
func (d *randomDatabase) addSearch(name string) {
	tokenizer := d.pick("unicode61", "porter", "porter ascii", "trigram", "unicode61 remove_diacritics 0 tokenchars '- '")
	detail := "full"
	if tokenizer != "trigram" {
		detail = d.pick("full", "full", "column", "none")
	}
	content := d.pick("", ", content=''", ", content='', contentless_delete=1", ", content=@_rows, content_rowid=id", ", content=@_content, content_rowid=id")
	source := name + "_rows"
	if strings.Contains(content, "@_content") {
		source = name + "_content"
	}
	d.do("CREATE TABLE %s(id INTEGER PRIMARY KEY, a, b, c)", source)
	d.do(`CREATE VIRTUAL TABLE %s USING fts5(a, "b", c UNINDEXED, tokenize="%s", detail=%s%s%s)`, name, tokenizer, detail,
		strings.ReplaceAll(content, "@", name), d.pick("", ", prefix=2"))
	faithful := d.IntN(3) == 0
	for id := range d.IntN(12) {
		a, b := d.sentence(), d.sentence()
		d.do("INSERT INTO %s VALUES(%d, %s, %s, 'c')", source, 2*id-3, a, b)
		if !faithful && d.IntN(3) == 0 {
			a = d.sentence()
		}
		if faithful || d.IntN(4) > 0 {
			d.do("INSERT INTO %s(rowid, a, b, c) VALUES(%d, %s, %s, 'c')", name, 2*id-3, a, b)
		}
	}
	d.ask("SELECT * FROM %s", source)
	for _, word := range searchWords {
		searches := []string{`"` + word + `"`, `"` + word + `"*`}
		if detail == "full" {
			other := d.pick(searchWords...)
			searches = append(searches, fmt.Sprintf(`"%s %s"`, word, other), fmt.Sprintf(`b: ^"%s"`, word), fmt.Sprintf(`NEAR("%s" "%s", 1)`, word, other))
		} else if word == "a-b" { // a phrase
			continue
		}
		for _, search := range searches {
			d.ask("SELECT rowid, a, c, rank FROM %s('%s') ORDER BY rowid", name, search)
		}
	}
}

func newRandomDatabase(seed uint64) *randomDatabase {
	d := &randomDatabase{Rand: rand.New(rand.NewPCG(seed, 0))}
	for i := range 1 + d.IntN(2) {
		d.addTable(fmt.Sprint(d.pick("t", "sel ect", "ü'"), i))
		d.addSearch(fmt.Sprint("f", i))
	}
	d.do("CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1, +label); INSERT INTO boxes VALUES(%d, 0.1, 2.5, %s)", d.IntN(9), d.pick(oddValues[:8]...))
	d.do("PRAGMA user_version=%d", d.IntN(2))
	d.ask("SELECT * FROM boxes WHERE x0 < 1; PRAGMA user_version; SELECT type, name, sql FROM sqlite_schema WHERE name NOT GLOB 'f?_*' ORDER BY name")
	return d
}

// plainSQLite returns a database without restrictions that has executed a script, and its path.
func plainSQLite(t *testing.T, script string) (*plainCluster, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "plain.sqlite")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true, Pragmas: []sqlite.Pragma{{Name: "synchronous", Value: "off"}}})
	if err == nil {
		t.Cleanup(func() { conn.Close() })
		err = conn.Exec(script)
	}
	if err != nil {
		t.Fatalf("%v:\n%s", err, script)
	}
	return &plainCluster{t: t, conn: conn}, path
}

func (c *plainCluster) answer(sql string) string {
	c.t.Helper()
	rows, err := c.run(driver.Request{SQL: sql})
	if err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
	return fmt.Sprintf("%#v", rows)
}

func gzipped(t *testing.T, content string) string {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := w.Write([]byte(content)); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return b.String()
}

// TestRoundTrip proves that queries and searches in a random database have the same results after a dump and a load, as one
// request or in parts. SQLite also executes the dump with protected shadow tables, as a node does for HTTP.
func TestRoundTrip(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d := newRandomDatabase(seed)
			original, _ := plainSQLite(t, strings.Join(d.script, ";\n"))
			script := dumped(t, original.conn)
			loaded, executed := newCluster(t), newCluster(t)
			if seed%2 == 0 {
				inParts(t)
			}
			if told, err := loaded.load(gzipped(t, script), Options{}); err != nil || strings.Contains(told, "warning") {
				t.Fatalf("%v: %s\n%s", err, told, script)
			}
			executed.answer(script)
			for _, query := range d.queries {
				want := original.answer(query)
				if got, other := loaded.answer(query), executed.answer(query); got != want || other != want {
					t.Fatalf("%s:\nloaded   %s\nexecuted %s\nwant     %s\n%s", query, got, other, want, script)
				}
			}
		})
	}
}

// TestLoadIndexOfSqlite3 proves that a dump of the installed sqlite3, which contains the index as shadow tables, gives the same
// searches.
func TestLoadIndexOfSqlite3(t *testing.T) {
	shell, err := exec.LookPath("sqlite3")
	if err != nil {
		machine.Lacks(t, "the program sqlite3")
	}
	const statements = `CREATE TABLE post(body); INSERT INTO post VALUES('green tea'), ('green draft');
		CREATE VIRTUAL TABLE some USING fts5(body, content=post); INSERT INTO some(rowid, body) VALUES(1, 'green coffee');
		CREATE VIRTUAL TABLE bare USING fts5(body, content='', tokenize=porter); INSERT INTO bare VALUES('universities agreed'), ('agr');
		CREATE VIRTUAL TABLE terms USING fts5vocab(bare, row)`
	original, _ := plainSQLite(t, statements)
	script, err := exec.Command(shell, ":memory:", statements, ".dump").Output()
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t)
	if told, err := c.load(string(script), Options{}); err != nil || strings.Count(told, "warning") != 1 || !strings.Contains(told, "warning: table terms") {
		t.Fatalf("%v: %s", err, told)
	}
	for _, search := range []string{"some('green')", "some('coffee')", "some('tea')", `bare('"university agree"')`, "bare('agr')"} {
		if query := "SELECT rowid, rank FROM " + search; c.answer(query) != original.answer(query) {
			t.Errorf("%s: %s, want %s", search, c.answer(query), original.answer(query))
		}
	}
}

// TestLoadUnusualIndex proves that a load warns exactly if it cannot build an index again, and finds the same words.
func TestLoadUnusualIndex(t *testing.T) {
	const rows = "); INSERT INTO f(rowid, a, b) VALUES(1, 'one two', 'kept'), (2, 'two', NULL), (3, 'three', 5), (4, '', '');"
	for script, warning := range map[string]string{
		"a, b, content='', columnsize=0);INSERT INTO f(rowid, a) VALUES(7, 'two')":        "",
		"a, b UNINDEXED, content='', contentless_unindexed=1" + rows:                      "",
		"a, b, content=gone" + rows + "CREATE TABLE gone(a, b)":                           "",
		"a, b, content='', contentless_delete=1" + rows + "DELETE FROM f WHERE rowid = 2": "",
		"a, b, content=''" + rows + "INSERT INTO f(rowid, a) VALUES(3, 'three')":          "find the same rows, but ranks differ",
		"a, b, content=''" + rows + "INSERT INTO f(rowid, a) VALUES(3, 'two')":            "find the same words",
	} {
		original, _ := plainSQLite(t, "CREATE VIRTUAL TABLE f USING fts5("+script)
		c := newCluster(t)
		told, err := c.load(dumped(t, original.conn), Options{})
		if err != nil || !strings.Contains(told, warning) || strings.Contains(told, "warning") != (warning != "") {
			t.Fatalf("%s: %v: %s", script, err, told)
		}
		query := "SELECT rowid FROM f('two'); SELECT rowid FROM f('three')"
		if !strings.Contains(script, "gone") {
			query += "; SELECT b FROM f('one')"
		}
		if warning == "" {
			query += "; SELECT rank FROM f('one')"
		}
		if c.answer(query) != original.answer(query) {
			t.Errorf("%s: %s, want %s", script, c.answer(query), original.answer(query))
		}
	}
}

// TestLoadAtomic proves that a dump leaves nothing if the cluster refuses its last object, and that it is loaded in parts if the
// cluster refuses its size.
func TestLoadAtomic(t *testing.T) {
	script := frame("CREATE TABLE t(a);\nINSERT INTO t VALUES(1);\nCREATE VIEW late AS SELECT 1;")
	c := newCluster(t)
	c.refuse = func(r driver.Request) error {
		if r.Atomic {
			c.answer("CREATE TABLE IF NOT EXISTS late(a)") // by another client
		}
		return nil
	}
	told, err := c.load(script, Options{})
	if err == nil || !strings.Contains(told, "nothing of d.sql was loaded") || c.answer("SELECT name FROM sqlite_schema") != c.answer("SELECT 'late'") {
		t.Errorf("%v: %s", err, told)
	}
	for class, says := range map[driver.Class]string{driver.ClassTooLarge: "is loaded in parts", driver.ClassOutcomeUnknown: "either all or nothing"} {
		c = newCluster(t)
		c.refuse = func(r driver.Request) error {
			if len(r.Statements) > 1 {
				return &driver.Error{Class: class, Offset: -1}
			}
			return nil
		}
		told, err = c.load(script, Options{})
		if !strings.Contains(told, says) || (err == nil) != (class == driver.ClassTooLarge) || err == nil && dumped(t, c.conn) != staged(t, script) {
			t.Errorf("%s: %v: %s", class, err, told)
		}
	}
}

// TestLoadDamagedGzip proves that nothing of a dump is loaded if its checksum, which follows the COMMIT, is wrong.
func TestLoadDamagedGzip(t *testing.T) {
	packed := []byte(gzipped(t, frame("CREATE TABLE t(a);\n"+strings.Repeat("INSERT INTO t VALUES('"+strings.Repeat("x", 1000)+"');\n", 300))))
	packed[len(packed)-6]++
	c := newCluster(t)
	if told, err := c.load(string(packed), Options{KeepGoing: true}); err == nil || c.requests > 0 || !strings.Contains(told, "checksum") {
		t.Errorf("%v, %d requests: %s", err, c.requests, told)
	}
}

// TestModeInsert proves that the output of the mode insert loads with the same values.
func TestModeInsert(t *testing.T) {
	from, to := newCluster(t), newCluster(t)
	from.answer("CREATE TABLE t(x); INSERT INTO t VALUES(" + strings.Join(oddValues, "), (") + ")")
	script, err := from.load(".headers off\n.mode insert t\nSELECT * FROM t;", Options{})
	if err != nil {
		t.Fatal(err, script)
	}
	told, err := to.load("CREATE TABLE t(x);\n"+script, Options{})
	if got, want := to.answer("SELECT * FROM t"), from.answer("SELECT * FROM t"); err != nil || got != want {
		t.Errorf("%v, %s: %s, want %s", err, told, got, want)
	}
}
