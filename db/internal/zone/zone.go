package zone

import (
	"sync/atomic"
	"time"
)

// system is the local time zone of C, which SQLite would use. A program can replace that of Go.
var system = time.Local

// pretended replaces both zones, unless it is nil.
var pretended atomic.Pointer[time.Location]

// IsUTC reports whether the local time zones of the system and of Go both equal UTC.
func IsUTC() bool {
	if zone := pretended.Load(); zone != nil {
		return equalsUTC(zone)
	}
	return equalsUTC(system) && equalsUTC(time.Local)
}

// Pretend makes IsUTC answer for another zone until restore is called. It is for tests, which cannot change time.Local
// while other goroutines run.
func Pretend(zone *time.Location) (restore func()) {
	before := pretended.Swap(zone)
	return func() { pretended.Store(before) }
}

// equalsUTC reports whether a zone equals UTC in the years for which SQLite asks the system.
func equalsUTC(zone *time.Location) bool {
	for t := time.Unix(0, 0).In(zone); !t.IsZero() && t.Year() < 2038; _, t = t.ZoneBounds() {
		if _, offset := t.Zone(); offset != 0 {
			return false
		}
	}
	return true
}
