package replica

import (
	"time"

	"github.com/rsqld/rsqld/raft"
)

// Pace returns false and 0.
//
// Deprecated: proposals never wait for a peer that catches up.
func (r *Retention) Pace(now time.Time, status *raft.Status) (wait bool, late raft.ID) {
	return false, 0
}

// Pace has no effect.
//
// Deprecated: proposals never wait for a peer that catches up.
func (h *Handler) Pace(wait bool) {}
