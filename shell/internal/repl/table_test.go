package repl

import (
	"bufio"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// A long statement hides no column that the manual explains, top stays a table, and a pipe gets all digits.
func TestColumnsOfTop(t *testing.T) {
	var columns []driver.Column
	const names = "node seconds count longest waited rows steps errors statement database scanned"
	for name := range strings.FieldsSeq(names) {
		columns = append(columns, driver.Column{Name: name})
	}
	statement := "select " + strings.Repeat("customer.name, ", 15) + "? from customer"
	for width, parts := range map[int]string{
		0:   "1.2858399999999999 steps errors database longest waited",
		80:  "1.286 waited scanned",
		120: "1.286 longest waited scanned",
	} {
		var text strings.Builder
		w := bufio.NewWriter(&text)
		r := &tableRows{w: w, layout: layout{
			mode: "box", headers: "on", records: "auto", null: nullUnset, optional: optionalOfTop, width: width,
		}}
		r.begin(columns)
		const n = int64(7)
		r.row([]any{"n1", 1.2858399999999999, n, 0.7, 0.7, n, n, n, statement, "default", n})
		r.end()
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		for part := range strings.FieldsSeq(parts) {
			if !strings.Contains(text.String(), " "+part+" │") {
				t.Errorf("on %d columns, no table has %s:\n%s", width, part, &text)
			}
		}
	}
}
