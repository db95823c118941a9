package tabular

import (
	"math"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Column is a column of a table.
type Column struct {
	Name string
	// Type is the declared type.
	Type string
	// Default is the expression of the default, as pragma_table_info returns it, or "".
	Default string
	// Key is set if the column belongs to the primary key.
	Key     bool
	NotNull bool
}

func (c Column) typeHas(parts ...string) bool {
	declared := sqltext.FoldName(c.Type)
	for _, part := range parts {
		if strings.Contains(declared, part) {
			return true
		}
	}
	return false
}

// integer, text and converts follow SQLite's rules for the affinity (sqlite.org/datatype3.html).
func (c Column) integer() bool { return c.typeHas("int") }

func (c Column) text() bool { return !c.integer() && c.typeHas("char", "clob", "text") }

// converts reports whether SQLite stores a text that is a number as this number.
func (c Column) converts() bool {
	return c.integer() || !c.text() && !c.typeHas("blob") && !c.untyped()
}

// real reports whether SQLite stores an integer as a REAL.
func (c Column) real() bool { return c.converts() && !c.integer() && c.typeHas("real", "floa", "doub") }

func (c Column) untyped() bool { return c.Type == "" || strings.EqualFold(c.Type, "any") }

func (c Column) vector() bool { return c.typeHas("f32_blob", "float32") }

// binary reports whether the column is meant for blobs.
func (c Column) binary() bool {
	return !c.integer() && !c.text() && (c.vector() || c.typeHas("blob", "binary", "bytea"))
}

// numeric reports whether the column is meant for numbers. SQLite gives every unknown type a numeric affinity, but
// columns such as DATE and UUID are meant for text.
func (c Column) numeric() bool {
	return c.converts() && !c.binary() && c.typeHas("int", "real", "floa", "doub", "num", "dec", "money", "bool")
}

// Stored returns a value of a [Row] as the column stores it, for display.
func (c Column) Stored(value any) any {
	if text, is := value.(string); is && c.converts() && parseNumber(strings.TrimSpace(text), '.').literal {
		if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil {
			value = n
		} else {
			value, _ = strconv.ParseFloat(strings.TrimSpace(text), 64) // infinite if it is out of range, as in SQLite
		}
	}
	switch v := value.(type) {
	case Default:
		return string(v)
	case int64:
		if c.real() {
			return float64(v)
		}
	case float64:
		if c.converts() && !c.real() && v == math.Trunc(v) && math.Abs(v) < 1<<63 {
			return int64(v)
		}
	}
	return value
}
