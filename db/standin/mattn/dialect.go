package sqlite3

import (
	"cmp"
	"database/sql/driver"
	"fmt"
	"math"
	"strings"
	"time"

	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/db/standin"
)

// SQLiteTimestampFormats contains the layouts of the texts that are read as times. Times are stored with the first one.
var SQLiteTimestampFormats = standin.TimeLayouts()

// dialect implements [standin.Dialect].
type dialect struct {
	zone *time.Location // into which times are converted when they are read, or nil
}

// Bind gives each statement as many arguments as it has parameters. A named one applies to all statements, and its place
// remains NULL unless it fills it.
func (dialect) Bind(parameters []string, args []driver.NamedValue, earlier int) ([]any, error) {
	if left := len(args) - earlier; left < len(parameters) {
		return nil, fmt.Errorf("not enough args to execute query: want %d got %d", len(parameters), left)
	}
	values := make([]any, len(parameters))
	bindNamed := func(arg driver.NamedValue) {
		for i, parameter := range parameters {
			if parameter != "" && parameter[0] != '?' && parameter[1:] == arg.Name {
				values[i] = arg.Value
			}
		}
	}
	end := earlier + len(parameters)
	for i, arg := range args[earlier:end] {
		if arg.Name == "" {
			values[i] = arg.Value
		} else {
			bindNamed(arg)
		}
	}
	for i, arg := range args {
		if arg.Name != "" && (i < earlier || i >= end) {
			bindNamed(arg)
		}
	}
	return values, nil
}

// Stored rounds the offset of the zone up to whole minutes if the layout would drop its seconds, which changes the instant.
func (dialect) Stored(t time.Time) any {
	layout := SQLiteTimestampFormats[0]
	if zone, offset := t.Zone(); offset%60 != 0 && since(56) && strings.HasSuffix(layout, "07:00") {
		t = t.In(time.FixedZone(zone, 60*int(math.Ceil(float64(offset)/60))))
	}
	return t.Format(layout)
}

func (d dialect) Converter(declared string) func(any) any {
	switch {
	case isTime(declared):
		return d.toTime
	case declared == "BOOLEAN":
		return toBool
	}
	return nil
}

func isTime(declared string) bool {
	return standin.IsTimeType(declared) || strings.HasPrefix(declared, "TIMESTAMP") && since(54) &&
		strings.Join(strings.Fields(declared), " ") == "TIMESTAMP WITH TIME ZONE"
}

// toTime converts integers and texts. A text that is no time becomes the zero time.
func (d dialect) toTime(value any) any {
	var t time.Time
	switch v := value.(type) {
	case int64:
		t = timeOfNumber(v).UTC()
	case string:
		t = timeOfText(v)
	default:
		return value
	}
	if d.zone != nil {
		return t.In(d.zone)
	}
	return t
}

func timeOfNumber(n int64) time.Time {
	switch {
	case standin.IsSeconds(n):
		return time.Unix(n, 0)
	case since(56):
		return time.UnixMilli(n)
	}
	return time.Unix(0, n*int64(time.Millisecond)) // it overflows after the year 2262, as in the real driver
}

// timeOfText uses the first layout that fits. A final Z is optional for each.
func timeOfText(text string) time.Time {
	for _, layout := range SQLiteTimestampFormats {
		if strings.Contains(layout, "Z") && since(58) {
			if t, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
				return t
			}
		}
		if t, err := time.ParseInLocation(layout, strings.TrimSuffix(text, "Z"), time.UTC); err == nil {
			return t
		}
	}
	return time.Time{}
}

func toBool(value any) any {
	if n, is := value.(int64); is {
		return n > 0 || n < 0 && since(56)
	}
	return value
}

func (dialect) Rows(r *standin.Rows) driver.Rows { return &SQLiteRows{r} }

// Prepared drops all but the first statement.
func (dialect) Prepared(text string) (part string, inputs int) {
	first, _ := sqltext.Split(sqltext.Skip(text))
	return first, len(sqltext.Parameters(first))
}

func (dialect) Error(e *rsqld.Error) error {
	return Error{Code: ErrNo(e.Code), ExtendedCode: ErrNoExtended(cmp.Or(e.ExtendedCode, e.Code)), cause: e}
}
