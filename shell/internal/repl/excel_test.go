package repl

import (
	"encoding/csv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

func TestExcel(t *testing.T) {
	const (
		guarded = "'=a,b\n'=1+1,-1\n'+49,-1.5\n'-x,\n'@SUM(A1),\"\"\n\"'\t'=1\",\"'\r'=1\"\n\"a;'=1\",X'3D31'\n\"'=\"\"é\"\"\",a-b\n"
		exact   = "=a,b\n=1+1,-1\n+49,-1.5\n-x,\n@SUM(A1),\"\"\n\t=1,\"\r=1\"\na;=1,X'3D31'\n\"=\"\"é\"\"\",a-b\n"
	)
	client := newFake()
	client.answers["select 1"] = &answer{columns: []driver.Column{{Name: "=a"}, {Name: "b"}}, rows: [][]any{
		{"=1+1", int64(-1)}, {"+49", -1.5}, {"-x", nil}, {"@SUM(A1)", ""}, {"\t=1", "\r=1"}, {"a;=1", []byte("=1")}, {`="é"`, "a-b"},
	}}
	client.answers["select 1;"] = client.answers["select 1"]
	for mode, want := range map[string]string{"excel": "\ufeff" + guarded + guarded, "csv": exact + exact} {
		var out strings.Builder
		if err := runScript(t, newShell(t, Options{Client: client, Stdout: &out, Mode: mode}), "select 1; select 1;"); err != nil || out.String() != want {
			t.Errorf("%s: %q, %v", mode, out.String(), err)
		}
	}
}

// TestExcelKeepsDigits proves that exactly the values that a spreadsheet would compute or shorten get an apostrophe.
func TestExcelKeepsDigits(t *testing.T) {
	for value, guarded := range map[any]bool{
		" =1": true, "\n=1": true, "\u00a0\u200b@a": true, "＝1": true, "00123": true, "1.10": true, "12E4": true,
		"123456789012": true, int64(1234567890123456): true, int64(-1234567890123456): true,
		"a =1": false, "0": false, "0.5": false, "120": false, "2026-01-01": false, int64(-123456789012345): false,
		-1e300: false,
	} {
		field := layout{}.excelField(value, "")
		if strings.HasPrefix(strings.TrimPrefix(field, `"`), "'") != guarded {
			t.Errorf("%#v is written as %s", value, field)
		}
	}
}

// TestExcelWithOtherSeparator proves that no cell is a formula if the spreadsheet splits the lines elsewhere.
func TestExcelWithOtherSeparator(t *testing.T) {
	for _, text := range []string{"x;=1+1;", "x\n=1", "x\t+1", "x; \n @a", "x;;=1;-2", "x,=1"} {
		for _, written := range []string{",", ";"} {
			for _, expected := range ",;\t" {
				line := "a" + written + layout{separator: written}.excelField(text, "") + "\n"
				reader := csv.NewReader(strings.NewReader(line))
				reader.Comma, reader.LazyQuotes, reader.FieldsPerRecord = expected, true, -1
				records, err := reader.ReadAll()
				if err != nil {
					t.Fatal(err)
				}
				for _, record := range records {
					for _, cell := range record {
						if strings.IndexAny(strings.TrimSpace(cell), "=+-@") == 0 {
							t.Errorf("%q split at %q has the cell %q", line, expected, cell)
						}
					}
				}
			}
		}
	}
}
