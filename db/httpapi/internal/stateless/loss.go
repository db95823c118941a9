package stateless

import (
	"maps"
	"sync"
	"time"
)

// The pragmas that last for a session.
const (
	ForeignKeys      = "foreign_keys"
	LegacyAlterTable = "legacy_alter_table"
)

// ProtectiveValues contains for each pragma the value that makes statements change less.
var ProtectiveValues = map[string]string{ForeignKeys: "0", LegacyAlterTable: "1"}

// lossTime is how long a node remembers a lost pragma.
const lossTime = 10 * time.Minute

// Loss describes a pragma that had its protective value when its session ended.
type Loss struct {
	at time.Time
	// Used reports that the session has written after the pragma, so its client may know how long a pragma lasts.
	Used bool
}

// Pragma is a pragma of all sessions of a user in a database.
type Pragma struct{ User, Database, Name string }

// Losses contains the losses at a node.
type Losses struct {
	mu     sync.Mutex
	losses map[Pragma]Loss
}

// Add records a loss.
func (l *Losses) Add(p Pragma, used bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.losses, func(_ Pragma, old Loss) bool { return time.Since(old.at) > lossTime })
	if l.losses == nil {
		l.losses = make(map[Pragma]Loss)
	}
	l.losses[p] = Loss{time.Now(), used}
}

// Remove forgets a loss.
func (l *Losses) Remove(p Pragma) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.losses, p)
}

// Get returns a recent loss.
func (l *Losses) Get(p Pragma) (Loss, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	found, ok := l.losses[p]
	return found, ok && time.Since(found.at) <= lossTime
}
