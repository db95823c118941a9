package repl

import (
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// excelRows renders the mode excel: CSV that a spreadsheet reads as UTF-8, and in which no text becomes a formula.
type excelRows struct {
	separated
	mark bool // the result is the beginning of a file
}

func (r *excelRows) begin(columns []driver.Column) {
	if r.mark {
		r.w.WriteString("\ufeff")
	}
	r.separated.begin(columns)
}

// excelField puts an apostrophe before a text that begins like a formula. It also quotes the separators of other countries.
func (l layout) excelField(v any, null string) string {
	switch v := v.(type) {
	case []byte:
		return l.csvField(blobLiteral(v), null)
	case string:
		if v != "" && strings.IndexByte("=+-@\t\r", v[0]) >= 0 {
			v = "'" + v
		}
		if strings.ContainsAny(v, ";\t") {
			return csvQuoted(v)
		}
		return l.csvField(v, null)
	}
	return l.csvField(v, null)
}
