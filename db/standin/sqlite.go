package standin

import "time"

// SQLiteVersion and SQLiteVersionNumber describe the SQLite in the nodes of this release.
const (
	SQLiteVersion       = "3.54.1"
	SQLiteVersionNumber = 3054001
)

// codeReadOnly is SQLITE_READONLY.
const codeReadOnly = 8

// codeTexts contains the texts of sqlite3_errstr.
var codeTexts = map[int]string{
	0: "not an error", 1: "SQL logic error", 3: "access permission denied", 4: "query aborted", 5: "database is locked",
	6: "database table is locked", 7: "out of memory", 8: "attempt to write a readonly database", 9: "interrupted",
	10: "disk I/O error", 11: "database disk image is malformed", 12: "unknown operation", 13: "database or disk is full",
	14: "unable to open database file", 15: "locking protocol", 17: "database schema has changed",
	18: "string or blob too big", 19: "constraint failed", 20: "datatype mismatch", 21: "bad parameter or other API misuse",
	23: "authorization denied", 25: "column index out of range", 26: "file is not a database", 27: "notification message",
	28: "warning message", 100: "another row available", 101: "no more rows available", 516: "abort due to ROLLBACK",
}

// CodeText returns SQLite's text for a primary or an extended result code.
func CodeText(code int) string {
	for _, c := range []int{code, code & 0xff} {
		if text, has := codeTexts[c]; has {
			return text
		}
	}
	return "unknown error"
}

// IsSeconds reports whether both drivers take a Unix time for seconds, and not for milliseconds.
func IsSeconds(n int64) bool { return -1e12 <= n && n <= 1e12 }

// TimeLayouts returns the layouts of the texts that both drivers take for times. The first one has all parts of a time.
func TimeLayouts() (layouts []string) {
	for _, clock := range []string{"15:04:05.999999999-07:00", "15:04:05.999999999", "15:04:05", "15:04"} {
		layouts = append(layouts, time.DateOnly+" "+clock, time.DateOnly+"T"+clock)
	}
	return append(layouts, time.DateOnly)
}

// ParseTime parses a text with the first layout that fits. zone is that of a text without one, or nil for the
// rules of [time.Parse].
func ParseTime(layouts []string, text string, zone *time.Location) (_ time.Time, ok bool) {
	for _, layout := range layouts {
		var t time.Time
		var err error
		if zone == nil {
			t, err = time.Parse(layout, text)
		} else {
			t, err = time.ParseInLocation(layout, text, zone)
		}
		if err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}
