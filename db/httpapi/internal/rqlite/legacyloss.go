package rqlite

import (
	"maps"
	"sync"
	"time"
)

// lossTime is how long a node remembers that PRAGMA legacy_alter_table=on has ended with its request.
const lossTime = 10 * time.Minute

// legacyLosses contains the times at which that pragma has ended, by the names of databases. A later RENAME TO may
// expect it, and nothing in the database tells such a statement from one that is meant to change views and triggers.
type legacyLosses struct {
	mu    sync.Mutex
	times map[string]time.Time
}

// note records the value with which the pragma has ended.
func (l *legacyLosses) note(database string, wasOn bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.times, func(name string, at time.Time) bool { return name == database || time.Since(at) > lossTime })
	if !wasOn {
		return
	}
	if l.times == nil {
		l.times = make(map[string]time.Time)
	}
	l.times[database] = time.Now()
}

// has reports whether the pragma was lost recently.
func (l *legacyLosses) has(database string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, ok := l.times[database]
	return ok && time.Since(at) <= lossTime
}
