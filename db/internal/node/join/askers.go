package join

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/raft"
)

// askerLifetime is how long an applicant remembers an asker. In this time it joins an asker that has created the
// cluster, and afterwards one that has disappeared no longer delays the founding.
const askerLifetime = 30 * time.Second

// askers contains the addresses of the nodes that have recently sent a query to an applicant. DNS may not list them.
type askers struct {
	mu   sync.Mutex // guards last
	last map[string]time.Time
}

// add ignores an invalid address, such as the empty one of a command.
func (a *askers) add(address string) {
	if cluster.CheckAddress("the address", address) != nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last == nil {
		a.last = make(map[string]time.Time)
	}
	if _, known := a.last[address]; known || len(a.last) < raft.MaxMembers {
		a.last[address] = time.Now()
	}
}

func (a *askers) list() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.last, func(_ string, last time.Time) bool { return time.Since(last) > askerLifetime })
	return slices.Sorted(maps.Keys(a.last))
}
