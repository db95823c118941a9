package cluster

import (
	"sync"

	"github.com/rsqld/rsqld/db/control"
)

// ConditionRow is the answer to the verb condition.
type ConditionRow struct {
	Condition control.Condition `column:"condition,json"`
}

// AnnounceStop makes IsStopping true until revoke is called.
func (cl *Cluster) AnnounceStop() (revoke func()) {
	cl.stops.Add(1)
	return sync.OnceFunc(func() { cl.stops.Add(-1) })
}

// IsStopping reports whether this node is about to stop. It still serves, but counts as not ready.
func (cl *Cluster) IsStopping() bool { return cl.stops.Load() > 0 }
