// Package zone tells whether this program runs in UTC.
//
// All nodes must compute the same, so the date modifiers 'localtime' and 'utc' take UTC for the local time zone. A
// program in another zone would get false times from them. The Go driver, its drop-in replacements and the node
// therefore begin their sessions with PRAGMA local_time=off there. The package converts no times, and no entry depends
// on it except through the session values that the entry records.
package zone
