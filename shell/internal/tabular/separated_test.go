package tabular

import (
	"encoding/csv"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// readAll returns the cells of all records.
func readAll(text string) (records [][]string, err error) {
	reader := newSeparatedReader(strings.NewReader(text), dialect{separator: ',', limit: maxRecord})
	for {
		r, err := reader.read()
		if err == io.EOF {
			return records, nil
		}
		if err != nil {
			return records, fmt.Errorf("%d: %w", r.line, err)
		}
		records = append(records, slices.Clone(r.cells))
	}
}

// TestCSV proves that records are parsed as sqlite3 parses them.
func TestCSV(t *testing.T) {
	for _, c := range []struct {
		in   string
		want [][]string
	}{
		{"", nil},
		{"\n", [][]string{{""}}},
		{"a", [][]string{{"a"}}},
		{"a,b\n", [][]string{{"a", "b"}}},
		{"a,\n", [][]string{{"a", ""}}},
		{"a,", [][]string{{"a", ""}}},
		{",,\r\n,", [][]string{{"", "", ""}, {"", ""}}},
		{"a,b\r\nc,d\r\n", [][]string{{"a", "b"}, {"c", "d"}}},
		{"\"a\",b", [][]string{{"a", "b"}}},
		{"a\rb,c", [][]string{{"a\rb", "c"}}},
		{`"a,b","c""d",""` + "\n", [][]string{{"a,b", `c"d`, ""}}},
		{"\"a\r\nb\",c\r\nd", [][]string{{"a\r\nb", "c"}, {"d"}}},
		{`a"b"c, "d"`, [][]string{{`a"b"c`, ` "d"`}}},
		{`"a"b",c`, [][]string{{`a"b`, "c"}}},
		{"\"a\"\r", [][]string{{"a"}}},
		{"\"a\"\"\"", [][]string{{`a"`}}},
		{"日本,Zürich\x00\xff", [][]string{{"日本", "Zürich\x00\xff"}}},
	} {
		got, err := readAll(c.in)
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%q is read as %q, %v, want %q", c.in, got, err, c.want)
		}
	}
}

// TestCSVErrors proves that the error of an unterminated field contains the line where the field begins.
func TestCSVErrors(t *testing.T) {
	defer func(old int) { maxRecord = old }(maxRecord)
	maxRecord = 1 << 20
	for in, want := range map[string]string{
		"a\nb,\"c\nd\n":                             "2: the quoted field",
		"a\n\n" + strings.Repeat(",", maxCells):     "3: the line has more than 65536 values",
		"\"" + strings.Repeat("x\n", maxRecord/2+1): "1: the row is longer than 1 MiB",
	} {
		if _, err := readAll(in); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%.20q gives %v, want %q", in, err, want)
		}
	}
}

// FuzzCSV proves that any file returns records or an error, and that files that encoding/csv accepts return the same
// records.
func FuzzCSV(f *testing.F) {
	for _, seed := range []string{"a,b\n\"c\"\"d\",\"e\nf\"\r\n", "\"a\"b\",c", "\"", "\"\"\"\r\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := readAll(text)
		strict := csv.NewReader(strings.NewReader(text))
		strict.FieldsPerRecord = -1
		want, bad := strict.ReadAll()
		if bad != nil || strings.Contains(text, "\r") || strings.HasSuffix(text, endMark) {
			// encoding/csv changes CRLF inside fields, and keeps a final Ctrl-Z.
			return
		}
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		filled := got[:0]
		for _, record := range got { // encoding/csv skips empty lines
			if len(record) > 1 || record[0] != "" || strings.Contains(text, `""`) {
				filled = append(filled, record)
			}
		}
		if !strings.Contains(text, `""`) && fmt.Sprintf("%q", filled) != fmt.Sprintf("%q", want) {
			t.Fatalf("%q is read as %q, encoding/csv has %q", text, filled, want)
		}
	})
}
