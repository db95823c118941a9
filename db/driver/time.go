package driver

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/rsqld/rsqld/transport/wire"
)

// TimeFormat is the form in which a [time.Time] is stored. SQLite compares times as texts, so all times of a column
// must have the same form.
type TimeFormat string

const (
	// TimePlain stores a time in UTC without a zone, like CURRENT_TIMESTAMP: 2006-01-02 15:04:05.999999999. It is the
	// default.
	TimePlain TimeFormat = "plain"
	// TimeZoned stores a time in UTC followed by +00:00, as mattn/go-sqlite3 stores a time in UTC. Like that driver,
	// database/sql then returns an integer in a column of times as a Unix time.
	TimeZoned TimeFormat = "zoned"
	// TimeString stores a time in UTC followed by +0000 UTC, as modernc.org/sqlite stores a time in UTC by default.
	TimeString TimeFormat = "string"
)

// zoneSuffixes contains what follows a time in each format.
var zoneSuffixes = map[TimeFormat]string{"": "", TimePlain: "", TimeZoned: "+00:00", TimeString: " +0000 UTC"}

func checkTimeFormat(format TimeFormat) error {
	if _, known := zoneSuffixes[format]; known {
		return nil
	}
	return fmt.Errorf("unknown time format %q: use plain, zoned or string", format)
}

// toValue is [wire.ToValue] with times in this format.
func (f TimeFormat) toValue(arg any) (any, error) {
	value, err := wire.ToValue(arg)
	text, isText := value.(string)
	if !isText || zoneSuffixes[f] == "" {
		return value, err
	}
	given := reflect.TypeOf(arg)
	for given.Kind() == reflect.Pointer {
		given = given.Elem()
	}
	if given == reflect.TypeFor[time.Time]() {
		return text + zoneSuffixes[f], nil
	}
	return value, nil
}

// maxUnixSeconds is the largest magnitude of a Unix time in seconds. For mattn/go-sqlite3 a larger one is in milliseconds.
const maxUnixSeconds = 1e12

// unixTime returns the time that an integer means. ok is false outside of SQLite's years, 0 to 9999: the number then
// has another unit.
func unixTime(n int64) (t time.Time, ok bool) {
	if t = time.UnixMilli(n); -maxUnixSeconds <= n && n <= maxUnixSeconds {
		t = time.Unix(n, 0)
	}
	t = t.UTC()
	return t, 0 <= t.Year() && t.Year() <= 9999
}

// ParseTime parses a time as database/sql does for columns declared DATETIME, TIMESTAMP or DATE. It accepts the dates
// that SQLite's functions accept (https://www.sqlite.org/lang_datefunc.html) and those that other drivers write:
//
//	2006-01-02[(space | T)15:04[:05[.999999999]][[space]ZONE]]
//
// ZONE is Z, UTC, GMT, -07, -0700, -07:00, -07:00:00, or an offset and a name as in [time.Time.String]. A time without
// a zone, or with an offset of zero, is in UTC.
func ParseTime(text string) (time.Time, bool) {
	if len(text) < len(time.DateOnly) || text[4] != '-' {
		return time.Time{}, false
	}
	text, _, _ = strings.Cut(text, " m=") // the monotonic clock of time.Time.String
	layout, local, zone := cutZone(strings.TrimRight(text, " "))
	offset, name, named := strings.Cut(zone, " ")
	switch {
	case named && (len(offset) != len("-0700") || strings.Contains(name, " ")):
		return time.Time{}, false
	case offset == "", offset == "Z", offset == "z", offset == "UTC", offset == "GMT":
	case len(offset) < len(offsetLayouts) && offsetLayouts[len(offset)] != "" && len(local) > len(time.DateOnly):
		layout, local = layout+offsetLayouts[len(offset)], local+offset
	default:
		return time.Time{}, false
	}
	t, err := time.Parse(layout, local)
	if err != nil {
		return time.Time{}, false
	}
	switch known, seconds := t.Zone(); {
	case seconds == 0:
		t = t.UTC()
	case named && name != known:
		t = t.In(time.FixedZone(name, seconds))
	}
	return t, true
}

// offsetLayouts contains the layout of an offset for each length that it may have.
var offsetLayouts = [...]string{3: "-07", 5: "-0700", 6: "-07:00", 9: "-07:00:00"}

// cutZone divides a text that begins with a date before its zone, and returns the layout of the first part.
func cutZone(text string) (layout, local, zone string) {
	const date = len(time.DateOnly)
	if len(text) <= date {
		return time.DateOnly, text, ""
	}
	rest := strings.TrimLeft(text[date+1:], "0123456789:.,")
	local = text[:len(text)-len(rest)]
	layout = "2006-01-02 15:04:05" // time.Parse accepts a fraction after the seconds
	if text[date] == 'T' {
		layout = "2006-01-02T15:04:05"
	}
	if strings.Count(local, ":") < 2 {
		layout = strings.TrimSuffix(layout, ":05")
	}
	return layout, local, strings.TrimLeft(rest, " ")
}
