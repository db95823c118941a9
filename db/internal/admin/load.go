package admin

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/measure"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
)

// load implements the verb by which a peer asks what this node has executed in each database.
func (c *caller) load(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: []string{"id", "reads", "writes", "nanoseconds"}}
	for id, w := range c.admin.stores.Work() {
		t.Rows = append(t.Rows, []any{int64(id), w.Reads, w.Writes, int64(w.Time)})
	}
	return t, nil
}

// clusterWork returns what the members have executed in each database since they started. It omits those that do not answer, or
// whose programs do not know the verb.
func (ad *Admin) clusterWork(ctx context.Context) map[engine.DatabaseID]measure.Work {
	ctx, cancel := context.WithTimeout(ctx, ad.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	answers := task.InParallel(ad.cluster.Members(), func(m cluster.Member) (rows [][]any) {
		if m.ID != ad.self.Node && ad.endpoint.Connected(m.ID) {
			rows, _ = ad.cluster.Ask(ctx, m.ID, "load") // there are no rows after an error
		}
		return rows
	})
	sums := ad.stores.Work()
	for _, rows := range answers {
		for _, row := range rows {
			var n [4]int64
			for i := range min(len(n), len(row)) {
				n[i], _ = row[i].(int64)
			}
			id := engine.DatabaseID(n[0])
			sums[id] = sums[id].Plus(measure.Work{Reads: n[1], Writes: n[2], Time: time.Duration(n[3])})
		}
	}
	return sums
}
