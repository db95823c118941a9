package member

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/raft"
)

// No node can write to a database that the leader cannot use. So a leader whose repair fails or takes long hands over
// to a voter with fewer damaged databases. That number falls with each transfer, so the leadership does not circle.

// repairTime is how long a leader may repair before it looks for a successor, and the time between two such searches.
const repairTime = 2 * time.Second

// avoidDamage transfers the leadership of this node if another voter can serve more databases.
func (mg *Manager) avoidDamage(ctx context.Context) {
	leader, _, _ := mg.replica.Leader()
	if leader != mg.self.Node || mg.ownDamage() == 0 {
		mg.damagedSince = time.Time{}
		return
	}
	if mg.damagedSince.IsZero() {
		mg.damagedSince = time.Now()
	}
	if time.Since(mg.damagedSince) < repairTime {
		return
	}
	defer func() { mg.damagedSince = time.Now() }()
	to := mg.readyVoter(ctx, mg.ownDamage()-1)
	if to == 0 {
		return
	}
	mg.log.Warn("transferring the leadership, because a database of this node is not repaired yet", "peer", to)
	bounded, cancel := context.WithTimeout(ctx, lullTimeout)
	defer cancel()
	if release, failed := mg.stores.Quiesce(bounded); failed == nil { // otherwise the transfer ends transactions
		defer release()
	}
	if err := mg.replica.Transfer(ctx, to); err != nil && ctx.Err() == nil {
		mg.log.Warn("cannot transfer the leadership", "peer", to, "err", err)
	}
}

// ownDamage returns the number of damaged databases of this node, see countDamage.
func (mg *Manager) ownDamage() int { return mg.countDamage(mg.databases.DamagedDatabases()) }

// countDamage counts the databases that do not wait for a verdict here. Another leader would only delay that.
func (mg *Manager) countDamage(damaged []model.Database) int {
	waiting := mg.databases.Waiting()
	return len(slices.DeleteFunc(damaged, func(d model.Database) bool { return waiting[d.ID] != 0 }))
}

// hasAtMostDamaged reports whether a peer answers that it has no more than a number of damaged databases.
func (mg *Manager) hasAtMostDamaged(ctx context.Context, peer raft.ID, most int) bool {
	facts, failed := cluster.Query[control.StatusValue](ctx, mg.cluster, peer, "status")
	var damaged []model.Database
	if i := slices.IndexFunc(facts, func(f control.StatusValue) bool { return f.Key == "damaged" }); i >= 0 {
		for name := range strings.FieldsSeq(facts[i].Value) {
			d, _ := mg.databases.Lookup(name) // an unknown one counts too
			damaged = append(damaged, d)
		}
	}
	return failed == nil && mg.countDamage(damaged) <= most
}
