package repl

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// loader is a fake cluster with one table that refuses some rows.
type loader struct {
	*fakeClient
	columns int
	rows    []string // first value of each row, in order
	batches []int
	sizes   []int
	refuse  map[string]*driver.Error
}

func newLoader(t *testing.T, columns int) *loader {
	l := &loader{fakeClient: newFake(), columns: columns, refuse: map[string]*driver.Error{}}
	names := &answer{columns: []driver.Column{{Name: "name"}, {Name: "type"}, {Name: "dflt_value"}, {Name: "pk"},
		{Name: "notnull"}, {Name: "hidden"}}}
	for i := range columns {
		names.rows = append(names.rows, []any{fmt.Sprintf("c%d", i), "", nil, int64(0), int64(0), int64(0)})
	}
	l.prefix["SELECT name, type, dflt_value, pk, \"notnull\", hidden FROM builtin.pragma_table_xinfo"] = names
	l.prefix["INSERT INTO"], l.answers[definitionSQL] = &answer{}, &answer{}
	l.onExecute = l.load
	return l
}

func (l *loader) load(_ context.Context, request driver.Request) error {
	if !strings.HasPrefix(request.SQL, "INSERT") {
		return nil
	}
	if !request.Atomic {
		return errors.New("the batch is not atomic")
	}
	var first []string
	size := 0
	for i := 0; i < len(request.Args); i += l.columns {
		value := request.Args[i].(string)
		if err := l.refuse[value]; err != nil {
			return err
		}
		first = append(first, value)
		size += len(value)
	}
	if n := strings.Count(request.SQL, "("+strings.Repeat("?,", l.columns-1)+"?)"); n != len(first) {
		return fmt.Errorf("INSERT has %d rows of parameters for %d rows", n, len(first))
	}
	l.rows = append(l.rows, first...)
	l.batches, l.sizes = append(l.batches, len(first)), append(l.sizes, size)
	return nil
}

// importFile runs .import with a file and returns the output.
func importFile(t *testing.T, client Client, content []byte, arguments string) (said string, err error) {
	t.Helper()
	path := writeFile(t, t.TempDir(), "data.csv", string(content))
	var out bytes.Buffer
	shell := newShell(t, Options{Client: client, Stdout: &out, Stderr: &out})
	err = runScript(t, shell, fmt.Sprintf(".import --csv %s '%s' t", arguments, path))
	return out.String(), err
}

func numbered(n int) []byte {
	var b bytes.Buffer
	for i := range n {
		fmt.Fprintf(&b, "%d,x\n", i)
	}
	return b.Bytes()
}

// TestImportBatches proves that the rows of a file are sent in order, in INSERT statements of at most 500 rows, 256 KiB
// and 30,000 parameters.
func TestImportBatches(t *testing.T) {
	l := newLoader(t, 2)
	if said, err := importFile(t, l, numbered(1234), ""); err != nil {
		t.Fatal(said)
	}
	if got := fmt.Sprint(l.batches); got != "[500 500 234]" {
		t.Errorf("1234 rows are sent as %s", got)
	}
	for i, row := range l.rows {
		if row != fmt.Sprint(i) {
			t.Fatalf("row %d is %s", i, row)
		}
	}
	l = newLoader(t, 1)
	if said, err := importFile(t, l, bytes.Repeat([]byte(strings.Repeat("y", 100_000)+"\n"), 10), ""); err != nil {
		t.Fatal(said)
	}
	for i, size := range l.sizes {
		if size > importBytes+100_000 {
			t.Errorf("INSERT %d holds %d bytes", i, size)
		}
	}
	l = newLoader(t, 1000)
	if said, err := importFile(t, l, bytes.Repeat([]byte(strings.Repeat("z,", 999)+"z\n"), 70), ""); err != nil {
		t.Fatal(said)
	}
	if got := fmt.Sprint(l.batches); got != "[30 30 10]" {
		t.Errorf("rows of 1000 columns are sent as %s", got)
	}
}

// TestImportRefused proves that if the cluster refuses a row, the error contains its line, all rows before it are
// loaded and none after it, and that the import can continue there.
func TestImportRefused(t *testing.T) {
	for _, bad := range []int{0, 1, 499, 500, 777, 999} {
		l := newLoader(t, 2)
		l.refuse[fmt.Sprint(bad)] = &driver.Error{Class: driver.ClassSQL, Message: "UNIQUE constraint failed: t.c0", Offset: -1}
		said, err := importFile(t, l, numbered(1000), "")
		if exitCode(err) != 1 {
			t.Errorf("row %d: the import ends with %v", bad, err)
		}
		if len(l.rows) != bad || bad > 0 && l.rows[bad-1] != fmt.Sprint(bad-1) {
			t.Errorf("row %d is refused: %d rows are loaded", bad, len(l.rows))
		}
		if want := fmt.Sprintf("data.csv:%d: UNIQUE constraint failed: t.c0", bad+1); !strings.Contains(said, want) {
			t.Errorf("%q is not in\n%s", want, said)
		}
		if want := fmt.Sprintf("continue with --skip %d\n", bad); bad > 0 && !strings.Contains(said, want) {
			t.Errorf("%q is not in\n%s", want, said)
		}
		clear(l.refuse)
		if said, err := importFile(t, l, numbered(1000), fmt.Sprintf("--skip %d", bad)); err != nil || len(l.rows) != 1000 {
			t.Errorf("continued at %d: %d rows, %v\n%s", bad, len(l.rows), err, said)
		}
	}
}

// TestImportUnknownOutcome proves that a batch with an unknown outcome is not sent again.
func TestImportUnknownOutcome(t *testing.T) {
	l := newLoader(t, 2)
	l.refuse["600"] = &driver.Error{Class: driver.ClassOutcomeUnknown, Message: "the leader was lost", Offset: -1}
	said, err := importFile(t, l, numbered(1000), "")
	if err == nil || len(l.rows) != 500 || !strings.Contains(said, "data.csv:501: the leader was lost") {
		t.Errorf("%d rows, %v\n%s", len(l.rows), err, said)
	}
	inserts := 0
	for _, request := range l.seen {
		if strings.Contains(request, "INSERT") {
			inserts++
		}
	}
	if inserts != 2 {
		t.Errorf("%d INSERTs were sent, want 2", inserts)
	}
}

// TestImportGzip proves that a gzipped file is decompressed, and that a damaged one returns an error.
func TestImportGzip(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write(numbered(700)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	l := newLoader(t, 2)
	if said, err := importFile(t, l, packed.Bytes(), ""); err != nil || len(l.rows) != 700 {
		t.Errorf("%d rows, %v\n%s", len(l.rows), err, said)
	}
	l = newLoader(t, 2)
	said, err := importFile(t, l, packed.Bytes()[:packed.Len()-9], "")
	if err == nil || !strings.Contains(said, "unexpected EOF") || len(l.rows) > 0 {
		t.Errorf("half a gzip file gives %v\n%s", err, said)
	}
}

// TestImportWarnings proves that the number of printed warnings is limited.
func TestImportWarnings(t *testing.T) {
	columns := func(cell string) string { return strings.Repeat(cell+",", 24) + cell + "\n" }
	said, err := importFile(t, newCluster(t), []byte(columns("a")+columns("1")+columns("x")), "")
	if err != nil || strings.Count(said, "warning: ") != importWarnings || !strings.Contains(said, "16 more warnings") {
		t.Errorf("%v\n%s", err, said)
	}
}

// TestImportValues proves with SQLite what a table contains after an import from standard input, and what the shell says.
func TestImportValues(t *testing.T) {
	const defaults = `CREATE TABLE t(n, a DEFAULT word, b DEFAULT "it's", c DEFAULT (1 + 2 -- three
		), d DEFAULT true, e DEFAULT -1.5, f DEFAULT x'00', g DEFAULT 'a''b');`
	for _, test := range []struct{ before, flags, file, rows, says string }{
		{"", "", "zip;price;n\r\n08001;1.234,50;\r\n10001;-2;7\r\n", "'08001',1234.5,NULL '10001',-2.0,7", "stdin: separated by semicolons"},
		{"", "--text", "a,b\n1,\n", "'1',''", "new table (a TEXT, b TEXT)"},
		{"", "--encoding=koi8-r", "city\n\xf5\xc6\xc1\n", "'Уфа'", "imported 1 row"},
		{"", `--separator '\t' --decimal comma --null - --null NA --no-header --footer 1`, "1.234\t-\nNA\tx\nend", "1234,NULL NULL,'x'", "no header"},
		{".separator |", "", "a|b;c\nx|y;z\n", "'x','y;z'", `separated by "|"`},
		{"CREATE TABLE t(id INTEGER PRIMARY KEY, b INT DEFAULT 5, a REAL) STRICT;", "", "A\n\"1,5\"\n", "1,5,1.5", `defaults for "id", "b"`},
		{defaults, "", `[{"n": 1}, {"n": 2, "a": 0, "b": 0, "c": 0, "d": 0, "e": 0, "f": 0, "g": null}]`,
			"1,'word','it''s',3,1,-1.5,X'00','a''b' 2,0,0,0,0,0,0,NULL", "a JSON array"},
		{"CREATE TABLE t(n REAL, id INTEGER PRIMARY KEY);", "", "1,1\n?,2.5\n", "1.0,1", `stdin:2: datatype mismatch: column "id" is INTEGER and cannot store "2.5"`},
		{"CREATE TABLE t(a, b);", "", "1,2\n3,4,5\n", "", `stdin:2: the row has more values`},
	} {
		var out, says strings.Builder
		shell := newShell(t, Options{Client: newCluster(t), Stdin: strings.NewReader(test.file), Stdout: &out, Stderr: &says, Mode: "quote", KeepGoing: true})
		err := runScript(t, shell, fmt.Sprintf(".headers off\n%s\n.import %s - t\n.separator\nSELECT * FROM t;", test.before, test.flags))
		if got := strings.Join(strings.Fields(out.String()), " "); err != nil || got != test.rows || !strings.Contains(says.String(), test.says) {
			t.Errorf("%q: %v, rows %s, says %s", test.file, err, got, says.String())
		}
	}
}

// An import that would change a value of its last row writes nothing, and the option that it names loads the file.
func TestImportChangesNoValue(t *testing.T) {
	const existing = "CREATE TABLE t(id INTEGER, name TEXT);"
	rows := "id,name\n" + strings.Repeat("1,a\n", 2*importRows)
	for _, test := range []struct{ before, file, option string }{
		{"", rows + "2,\xc8\xe2\xe0\xed\n", "--encoding windows-1251"},
		{existing, strings.Repeat(`{"id": 1}`+"\n", 2*importRows) + `{"phone": 5}`, "--ignore-extra"},
		{existing, rows + "12345678901234567891,b\n", "--type id=REAL"},
		{"", rows + "\"1,234\",b\n", "--decimal point"},
		{"", rows + "2", "--footer 0"},
	} {
		c, _ := plainSQLite(t, test.before)
		before := dumped(t, c.conn)
		said, err := importText(t, c, test.file, "")
		flag, _, _ := strings.Cut(test.option, " ")
		if after := dumped(t, c.conn); err == nil || !strings.Contains(said, flag) || after != before {
			t.Errorf("without %s: %v, %s\nthe database is %.200s", test.option, err, said, after)
		}
		if said, err = importText(t, c, test.file, test.option); err != nil || !strings.Contains(said, "1,001 rows into") {
			t.Errorf("with %s: %v, %s", test.option, err, said)
		}
	}
}
