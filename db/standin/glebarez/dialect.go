package sqlite

import (
	"database/sql/driver"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/standin"
)

var layouts = standin.TimeLayouts()

// dialect implements [standin.Dialect].
type dialect struct{ standin.NumberedArguments }

func (dialect) Stored(t time.Time) any { return t.Format(layouts[0]) }

func (dialect) Converter(declared string) func(any) any {
	if standin.IsTimeType(declared) {
		return toTime
	}
	return nil
}

// toTime converts a text that is a time, and returns any other value unchanged.
func toTime(value any) any {
	text, is := value.(string)
	if !is {
		return value
	}
	if t, ok := standin.ParseTimeString(text); ok {
		return t
	}
	if t, ok := standin.ParseTime(layouts, strings.TrimSuffix(text, "Z"), time.UTC); ok {
		return t
	}
	return value
}

func (dialect) Rows(r *standin.Rows) driver.Rows { return &rows{ValueRows: standin.ValueRows{Rows: r}} }
