package sqlite

import (
	"cmp"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/standin"
)

// stringLayout is that of [time.Time.String] without the monotonic clock.
const stringLayout = "2006-01-02 15:04:05.999999999 -0700 MST"

// readLayouts are the other layouts of the texts that are read as times.
var readLayouts = standin.TimeLayouts()

// textFormats contains the layout for each value of the key _time_format.
var textFormats = map[string]string{"sqlite": readLayouts[0], "datetime": time.DateTime, "string_no_monotonic": stringLayout}

// integerFormats contains the conversion for each value of the key _time_integer_format.
var integerFormats = map[string]func(time.Time) int64{
	"unix": time.Time.Unix, "unix_milli": time.Time.UnixMilli, "unix_micro": time.Time.UnixMicro, "unix_nano": time.Time.UnixNano,
}

// dialect implements [standin.Dialect]. Its fields are the keys _time_format, _time_integer_format, _timezone, _inttotime and
// _texttotime.
type dialect struct {
	textFormat, integerFormat string
	zone                      *time.Location
	intToTime, textToTime     bool
}

func dialectOf(name *standin.Name) (*dialect, error) {
	d := &dialect{textFormat: name.Get("_time_format"), integerFormat: name.Get("_time_integer_format")}
	if d.textFormat != "" && textFormats[d.textFormat] == "" {
		return nil, fmt.Errorf("unknown _time_format %q", d.textFormat)
	}
	if d.integerFormat != "" && integerFormats[d.integerFormat] == nil {
		return nil, fmt.Errorf("unknown _time_integer_format %q", d.integerFormat)
	}
	var errs [3]error
	d.zone, errs[0] = name.Location("_timezone")
	d.intToTime, errs[1] = boolOf(name, "_inttotime")
	d.textToTime, errs[2] = boolOf(name, "_texttotime")
	return d, errors.Join(errs[:]...)
}

func boolOf(name *standin.Name, key string) (bool, error) {
	value, err := strconv.ParseBool(cmp.Or(name.Get(key), "false"))
	if err != nil {
		return false, fmt.Errorf("the key %s has the value %q: use true or false", key, name.Get(key))
	}
	return value, nil
}

// Bind counts from the first argument in every statement. ?2 and $2 take the second one, and a name needs a named one.
func (*dialect) Bind(parameters []string, args []driver.NamedValue, _ int) ([]any, error) {
	values := make([]any, len(parameters))
	for i, parameter := range parameters {
		at := i
		if parameter != "" {
			at = find(parameter, args)
		}
		switch {
		case 0 <= at && at < len(args):
			values[i] = args[at].Value
		case parameter != "":
			return nil, fmt.Errorf("missing named argument %q", parameter[1:])
		default:
			return nil, fmt.Errorf("missing argument with index %d", i+1)
		}
	}
	return values, nil
}

// find returns the position of the argument for a parameter with a name or a number, or -1. The name of an argument begins
// with a letter.
func find(parameter string, args []driver.NamedValue) int {
	sign, name := parameter[0], parameter[1:]
	if number, err := strconv.Atoi(name); err == nil && (sign == '?' || sign == '$') && name[0] != '0' {
		return number - 1
	}
	return slices.IndexFunc(args, func(arg driver.NamedValue) bool { return arg.Name == name })
}

func (d *dialect) Stored(t time.Time) any {
	switch {
	case d.integerFormat != "":
		return integerFormats[d.integerFormat](t)
	case d.textFormat != "":
		return d.inZone(t).Format(textFormats[d.textFormat])
	}
	return d.inZone(t).String()
}

func (d *dialect) inZone(t time.Time) time.Time {
	if d.zone == nil {
		return t
	}
	return t.In(d.zone)
}

func (d *dialect) Converter(declared string) func(any) any {
	switch {
	case isTime(declared):
		return d.fromTimeColumn
	case declared == "" && d.textToTime:
		return d.fromText
	}
	return nil
}

func isTime(declared string) bool {
	return declared == "DATE" || declared == "DATETIME" || declared == "TIMESTAMP"
}

func (d *dialect) fromTimeColumn(value any) any {
	n, is := value.(int64)
	switch {
	case !is || !d.intToTime:
		return d.fromText(value)
	case d.integerFormat == "unix_nano":
		return d.inZone(time.Unix(0, n).UTC())
	case d.integerFormat == "unix_micro":
		return d.inZone(time.UnixMicro(n).UTC())
	case standin.IsSeconds(n):
		return d.inZone(time.Unix(n, 0).UTC())
	}
	return d.inZone(time.UnixMilli(n).UTC())
}

// fromText converts a text that is a time, and returns any other value unchanged.
func (d *dialect) fromText(value any) any {
	text, is := value.(string)
	if !is {
		return value
	}
	wall, _, _ := strings.Cut(text, "m=")
	if t, err := time.Parse(stringLayout, strings.TrimSpace(wall)); err == nil {
		return d.inZone(t)
	}
	zone := d.zone
	text, isUTC := strings.CutSuffix(text, "Z")
	if isUTC {
		zone = nil
	}
	if t, ok := standin.ParseTime(readLayouts, text, zone); ok {
		return d.inZone(t)
	}
	return value
}

func (d *dialect) Rows(r *standin.Rows) driver.Rows { return &rows{r, d} }

// Prepared leaves the number of arguments to Bind.
func (*dialect) Prepared(text string) (part string, inputs int) { return text, -1 }
