package repl

import (
	"context"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// TestImportDryRun proves that a dry run prints what was detected, the types and the first rows, and writes nothing.
func TestImportDryRun(t *testing.T) {
	c := newCluster(t)
	c.refuse = func(request driver.Request) error {
		if !request.ReadOnly {
			t.Errorf("it sends %s", request.SQL)
		}
		return nil
	}
	said, err := importText(t, c, "Sales\n\nzip;price;n\n"+strings.Repeat("08001;2,50;7\n", 11),
		"--dry-run --type n=real")
	want := `stdin: separated by semicolons, header in line 3, decimal commas in "price", ` +
		`new table (zip TEXT, price REAL, n REAL)
stdin: 14 lines: 11 rows, 1 header, 1 empty, 1 skipped
stdin:1: skipped (a title above the header): "Sales"
'column','type'
'zip','TEXT'
'price','REAL'
'n','REAL'
'zip','price','n'
` + strings.Repeat("'08001',2.5,7.0\n", previewRows) + "dry run: nothing was changed\n"
	if err != nil || said != want {
		t.Errorf("%v\n%s", err, said)
	}
}

// TestImportContinues proves that an import that fails half way, and continues with the flags that it prints, gives the
// table of one that does not fail.
func TestImportContinues(t *testing.T) {
	for _, file := range []string{
		"n,t\n1,\n,\n2,stop\n3,\n,\n4,x\n",
		"n,t\n1,\"\"\n2,stop\n3,\n,\n",
		"n\tt\n1\t\"a\" b\n2\tstop\n3\t\"c\n",
		"\"n\" \"t\"\n\"a\" 1 \"x\"\n\"b\" 2 \"stop\"\n\"c\" 3 \"y\"\n",
		`{"t": [{"n": 1, "t": "x"}, {"n": 2, "t": "stop"}, {"n": 3}]}`,
		`{"a": {"t": "x"}, "b": {"t": "stop"}, "c": {"t": "y"}}`,
		`[["n", "t"], [1, "x"], [2, "stop"], [3, null]]`,
	} {
		whole, c := newCluster(t), newCluster(t)
		if said, err := importText(t, whole, file, ""); err != nil {
			t.Fatal(said)
		}
		c.refuse = func(request driver.Request) error {
			for _, arg := range request.Args {
				if arg == "stop" {
					return &driver.Error{Class: driver.ClassSQL, Message: "refused", Offset: -1}
				}
			}
			return nil
		}
		said, _ := importText(t, c, file, "")
		_, flags, _ := strings.Cut(said, "continue with ")
		flags, _, _ = strings.Cut(flags, "\n")
		c.refuse = nil
		said, err := importText(t, c, file, flags)
		const all = "SELECT * FROM t"
		if got, want := c.answer(all), whole.answer(all); err != nil || flags == "" || got != want {
			t.Errorf("%q with %s gives %s, want %s\n%s", file, flags, got, want, said)
		}
	}
}

// limited is a cluster whose rows may have 2 MiB and 10 bytes.
type limited struct{ *plainCluster }

func (limited) Control(context.Context, string, ...string) (Results, error) {
	rows := [][]any{{"setting.sql.max_value_bytes", "2097162"}}
	return &fakeResults{answer: &answer{columns: statusColumns, rows: rows}, at: -1}, nil
}

// TestImportLargeRow proves that a row above the limit of the cluster is refused before the table is created.
func TestImportLargeRow(t *testing.T) {
	c := limited{newCluster(t)}
	said, err := importText(t, c, `{"a": "x"}`+"\n"+`{"a": "`+strings.Repeat("x", importAnyRow+11)+`"}`, "")
	const want = "stdin:2: the row has 2,097,163 bytes, but a row can have at most 2,097,162"
	if err == nil || !strings.Contains(said, want) || c.requests != 1 {
		t.Errorf("%v after %d requests: %s", err, c.requests, said)
	}
}

// TestImportFlags proves that the flags reach the scan, and that wrong values are refused.
func TestImportFlags(t *testing.T) {
	for _, test := range []struct{ flags, file, says string }{
		{"--no-quotes --backslash", "a,n\n\"x\",1\n", "without quoting, with backslash escapes"},
		{"--row-names --empty null", "a,b\nx,,1\n", "are NULL, new table (row_names TEXT, a TEXT, b INTEGER)"},
		{"--by-columns --path $.a[0] --key id", `{"a": [{"n": {"x": 1}}]}`, "at a.0, new table (id TEXT, n INTEGER)"},
		{"--type 'a=b=f32_blob(1)'", `{"a=b": "0000803f"}`, "new table (a=b F32_BLOB(1))"},
		{"--type 'a=TEXT); DROP TABLE u'", "a\n", "is not NAME=TYPE"},
		{"", `{"a": 1, "": 2}`, `new table (a INTEGER, "" INTEGER)`},
		{"--empty nothing", "a\n", "is not null or text"},
		{"--path a..b", "{}", "is not a path"},
		{"--csv --path a", "a\n", "are for JSON"},
		{"--no-quotes", `{"a": 1}`, "contains JSON"},
	} {
		if said, _ := importText(t, newCluster(t), test.file, "--dry-run "+test.flags); !strings.Contains(said,
			test.says) {
			t.Errorf("%s: %s", test.flags, said)
		}
	}
}

// TestImportInTransaction proves that the advice after a failure in a transaction says what a rollback does.
func TestImportInTransaction(t *testing.T) {
	l := newLoader(t, 2)
	l.transaction, l.refuse["2"] = driver.TxOpen, &driver.Error{Class: driver.ClassSQL, Message: "refused", Offset: -1}
	said, _ := importFile(t, l, numbered(4), "")
	if !strings.Contains(said, "a script fails, retry the whole import") ||
		!strings.Contains(said, "only within this transaction or after its COMMIT, continue with --skip 2") {
		t.Error(said)
	}
}

// TestImportDropped proves that the rows which a table ignores or replaces are reported, and no others.
func TestImportDropped(t *testing.T) {
	const ignored = "table t has ignored 1 of 3 rows because of ON CONFLICT IGNORE or a trigger, " +
		"first in lines 2 to 4\nimported 2 rows"
	for schema, want := range map[string]string{
		"CREATE TABLE t(a INT UNIQUE ON CONFLICT IGNORE, b)":      ignored,
		"CREATE TEMP TABLE T(a INT UNIQUE ON CONFLICT IGNORE, b)": ignored,
		"CREATE TABLE t(a INT, b); CREATE TRIGGER t BEFORE INSERT ON t WHEN new.a = 2 " +
			"BEGIN SELECT raise(IGNORE); END": ignored,
		"CREATE TABLE t(a INT UNIQUE ON CONFLICT REPLACE, b); INSERT INTO t VALUES(2, 0)": "has replaced 2 rows",
		"CREATE TABLE t(a INT, b UNIQUE ON CONFLICT REPLACE)":                             "1 header\nimported 3 rows",
		"CREATE TABLE u(a); CREATE VIEW t AS SELECT a, a AS b FROM u; CREATE TRIGGER i INSTEAD OF INSERT ON t " +
			"BEGIN INSERT INTO u VALUES(new.a); END": "its triggers decide which rows are stored\nimported 3 rows",
	} {
		c := newCluster(t)
		if err := c.conn.Exec(schema); err != nil {
			t.Fatal(err)
		}
		if said, err := importText(t, c, "a,b\n1,x\n2,y\n1,z\n", ""); err != nil || !strings.Contains(said, want) {
			t.Errorf("%s: %v\n%s", schema, err, said)
		}
	}
}

// TestImportTwice proves that a file with empty values gives the same rows again, whether it has created its table or
// not.
func TestImportTwice(t *testing.T) {
	for _, schema := range []string{"SELECT 1", "CREATE TABLE t(name TEXT, city TEXT)"} {
		c := newCluster(t)
		if err := c.conn.Exec(schema); err != nil {
			t.Fatal(err)
		}
		for i := range 2 {
			said, err := importText(t, c, "name,city\nAl,\nBo,LA\n", "")
			if err != nil || i > 0 && !strings.Contains(said, "--empty") {
				t.Fatal(said)
			}
		}
		if got := c.answer("SELECT count(DISTINCT quote(city)) FROM t"); got != c.answer("SELECT 2") {
			t.Errorf("%s: %s different values", schema, got)
		}
	}
}
