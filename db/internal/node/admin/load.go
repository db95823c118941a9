package admin

import (
	"context"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/measure"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
)

type databaseLoad struct {
	ID     model.DatabaseID `column:"id"`
	Reads  int64            `column:"reads"`
	Writes int64            `column:"writes"`
	Time   time.Duration    `column:"nanoseconds"`
}

// load implements the verb by which a peer asks what this node has executed in each database.
func (c *caller) load(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	var list []databaseLoad
	for id, w := range c.admin.stores.Work() {
		list = append(list, databaseLoad{id, w.Reads, w.Writes, w.Time})
	}
	return rows.Encode(list...), nil
}

// clusterWork returns what the members have executed in each database since they started. It omits those that do not answer, or
// whose programs do not know the verb.
func (ad *Admin) clusterWork(ctx context.Context) map[model.DatabaseID]measure.Work {
	ctx, cancel := context.WithTimeout(ctx, ad.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	answers := task.InParallel(ad.cluster.Members(), func(m cluster.Member) (list []databaseLoad) {
		if m.ID != ad.self.Node && ad.endpoint.Connected(m.ID) {
			list, _ = cluster.Query[databaseLoad](ctx, ad.cluster, m.ID, "load") // there are no rows after an error
		}
		return list
	})
	sums := ad.stores.Work()
	for _, l := range slices.Concat(answers...) {
		sums[l.ID] = sums[l.ID].Plus(measure.Work{Reads: l.Reads, Writes: l.Writes, Time: l.Time})
	}
	return sums
}
