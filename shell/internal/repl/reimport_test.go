package repl

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// randomValue returns a value that a column of a type keeps as it is. JSON has blobs only in the columns for them.
func randomValue(r *rand.Rand, declared, mode string) any {
	if declared == "" {
		if declared = oneOfThese(r, "INTEGER", "REAL", "word", "BLOB"); declared == "BLOB" && mode != "csv" {
			declared = "word"
		}
	}
	switch {
	case r.IntN(4) == 0:
		return nil
	case declared == "INTEGER":
		return oneOfThese(r, int64(r.Uint64()), r.Int64N(3000), math.MaxInt64, math.MinInt64, 0)
	case declared == "REAL":
		bits := math.Float64frombits(r.Uint64()&^(1<<52) | 1) // neither NaN nor zero
		return oneOfThese(r, bits, bits, r.Float64(), float64(r.Int64N(1e15))/math.Pow10(r.IntN(19)),
			float64(r.IntN(3000))/1000,
			3, 1e15, math.MaxFloat64, math.SmallestNonzeroFloat64, math.Inf(1), math.Inf(-1))
	case declared == "BLOB":
		return binary.AppendUvarint([]byte{}, r.Uint64())[:r.IntN(8)]
	case declared == "F32_BLOB(2)":
		vector, _ := binary.Append(nil, binary.LittleEndian, []float32{r.Float32(), -1}) // cannot fail
		return vector
	case declared == "word":
		return oneOfThese(r, "", "tea", "007", "X'00'", "1.50")
	}
	text := ""
	for range r.IntN(4) {
		text += oneOfThese(r, "a", "Zoë", " ", ",", ";", "\t", `"`, "\n", "\r\n", "\r", "007", "1.10", "NULL", `\N`,
			`\`, "# ",
			"X'00'", "c0ffee", "😀", "\x1a", "c0", "Total")
	}
	return text
}

// exportedText returns rows as a mode writes them.
func exportedText(t *testing.T, mode string, columns []driver.Column, rows [][]any) string {
	var text strings.Builder
	w := bufio.NewWriter(&text)
	renderer := layout{mode: mode, headers: "auto", null: nullUnset}.renderer(w, "")
	renderer.begin(columns)
	for _, row := range rows {
		renderer.row(row)
	}
	renderer.end()
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// TestReimport proves with SQLite that what the modes csv, json and jsonl write comes back unchanged into a table with
// the same columns.
func TestReimport(t *testing.T) {
	c, refused, all := newCluster(t), 0, 0
	if err := c.conn.Exec("PRAGMA synchronous=off"); err != nil {
		t.Fatal(err)
	}
	for seed := range seeds(60, 2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		mode, rows := oneOfThese(r, "csv", "csv", "json", "jsonl"), make([][]any, r.IntN(oneOfThese(r, 4, 30)))
		var columns []driver.Column
		var defined []string
		for i := range 1 + r.IntN(5) {
			name := fmt.Sprint(oneOfThese(r, "c", "c", "a, b", `"q"`, "Größe "), i)
			declared := oneOfThese(r, "INTEGER", "REAL", "TEXT", "TEXT", "BLOB", "F32_BLOB(2)", "")
			columns, defined = append(columns, driver.Column{Name: name}), append(defined, sqltext.QuoteName(name)+" "+declared)
			for j := range rows {
				rows[j] = append(rows[j], randomValue(r, declared, mode))
			}
		}
		if err := c.conn.Exec("DROP TABLE IF EXISTS t; CREATE TABLE t(" + strings.Join(defined, ",") +
			")"); err != nil {
			t.Fatal(err)
		}
		text := exportedText(t, mode, columns, rows)
		said, err := importText(t, c, text, "")
		if mode == "jsonl" && len(rows) == 0 { // nothing tells this export from a failed download
			if err == nil || !strings.Contains(said, "is empty") {
				t.Errorf("seed %d: an empty input gives %v\n%s", seed, err, said)
			}
			continue
		}
		if all++; err != nil && strings.Contains(said, "may be separate: use --no-quotes or --quotes") {
			refused++ // each line of a text has the shape of a row
			said, err = importText(t, c, text, "--quotes")
		}
		got, failure := c.run(driver.Request{SQL: "SELECT * FROM t ORDER BY rowid"})
		if err != nil || failure != nil || len(got)+len(rows) > 0 && !reflect.DeepEqual(got, rows) {
			t.Errorf("seed %d, %v: %.300q gives %.300q, %v\n%s", seed, defined, text,
				exportedText(t, mode, columns, got), failure, said)
		}
	}
	if t.Logf("%d of %d files need --quotes", refused, all); refused > 1+all/200 {
		t.Fail()
	}
}

// Separators and spaces in quotation marks are no sign that another program has written the file.
func TestReimportOfOneQuotedColumn(t *testing.T) {
	for name, rows := range map[string][][]any{
		"a, b":    {{""}, {"c"}, {"d"}, {"e\nf"}, {"g, h"}, {nil}},
		"c, d":    {{";\r\n;"}, {nil}},
		"address": {{"Main St, 5\nOslo, NO"}, {nil}, {"High St, 7\nYork, UK"}, {nil}},
	} {
		c := newCluster(t)
		if err := c.conn.Exec("CREATE TABLE t(" + sqltext.QuoteName(name) + " TEXT)"); err != nil {
			t.Fatal(err)
		}
		expectReimport(t, c, []driver.Column{{Name: name}}, rows)
	}
}

// Spaces at the beginning of all values of a column are kept, also below a header of quoted names.
func TestReimportOfLeadingSpaces(t *testing.T) {
	c, rows := newCluster(t), [][]any{{"e", " f"}, {"g", " h"}}
	if err := c.conn.Exec(`CREATE TABLE t("a, b" TEXT, "c, d" TEXT)`); err != nil {
		t.Fatal(err)
	}
	expectReimport(t, c, []driver.Column{{Name: "a, b"}, {Name: "c, d"}}, rows)
}

// expectReimport imports the CSV export of rows into the empty table t, which must then have them.
func expectReimport(t *testing.T, c *plainCluster, columns []driver.Column, rows [][]any) {
	t.Helper()
	said, err := importText(t, c, exportedText(t, "csv", columns, rows), "")
	got, failure := c.run(driver.Request{SQL: "SELECT * FROM t ORDER BY rowid"})
	if err != nil || failure != nil || !reflect.DeepEqual(got, rows) {
		t.Errorf("got %q, %v, %v; want %q\n%s", got, err, failure, rows, said)
	}
}

// importText imports a text from standard input into the table t, and returns all output.
func importText(t *testing.T, client Client, text, flags string) (said string, err error) {
	t.Helper()
	var out strings.Builder
	shell := newShell(t, Options{Client: client, Stdin: strings.NewReader(text), Stdout: &out, Stderr: &out,
		Mode: "quote"})
	err = runScript(t, shell, ".import "+flags+" - t")
	return out.String(), err
}
