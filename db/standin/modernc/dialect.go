package sqlite

import (
	"cmp"
	"database/sql/driver"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/standin"
)

// readLayouts are the other layouts of the texts that are read as times.
var readLayouts = standin.TimeLayouts()

// textFormats contains the layout for each value of the key _time_format.
var textFormats = map[string]string{
	"sqlite": readLayouts[0], "datetime": time.DateTime, "string_no_monotonic": standin.StringLayout,
}

// integerFormats contains the conversion for each value of the key _time_integer_format.
var integerFormats = map[string]func(time.Time) int64{
	"unix": time.Time.Unix, "unix_milli": time.Time.UnixMilli, "unix_micro": time.Time.UnixMicro, "unix_nano": time.Time.UnixNano,
}

// dialect implements [standin.Dialect]. It has the values of the keys _time_format, _time_integer_format, _timezone,
// _inttotime and _texttotime.
type dialect struct {
	standin.NumberedArguments
	version                   standin.Version
	textFormat, integerFormat string
	zone                      *time.Location
	intToTime, textToTime     bool
}

func dialectOf(name *standin.Name, v standin.Version) (*dialect, error) {
	d := &dialect{version: v, textFormat: name.Get("_time_format"), integerFormat: name.Get("_time_integer_format")}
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
	case standin.IsTimeType(declared):
		return d.fromTimeColumn
	case declared == "" && d.textToTime && !d.version.Before(54, 0):
		return d.fromText
	}
	return nil
}

func (d *dialect) fromTimeColumn(value any) any {
	n, is := value.(int64)
	switch {
	case !is || !d.intToTime:
		return d.fromText(value)
	case d.integerFormat == "unix_nano" && !d.version.Before(43, 0):
		return d.inZone(time.Unix(0, n).UTC())
	case d.integerFormat == "unix_micro" && !d.version.Before(43, 0):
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
	if t, ok := standin.ParseTimeString(text); ok {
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

func (d *dialect) Rows(r *standin.Rows) driver.Rows {
	keeps := d.version != standin.Version{} && !d.version.Before(63, 0)
	return &rows{standin.ValueRows{Rows: r, KeepsEmptyBlobs: keeps}, d}
}
