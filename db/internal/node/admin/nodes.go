package admin

import (
	"context"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
)

func (c *caller) leader(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	leader, _, _ := c.admin.replica.Leader()
	if leader == 0 {
		return nil, c.admin.cluster.NoQuorum()
	}
	return c.admin.memberTable(leader), nil
}

func (ad *Admin) memberTable(id raft.ID) *session.Table {
	m, _ := ad.cluster.Member(id)
	return rows.Encode(control.Member{ID: uint64(id), Name: m.Name, Address: m.Address})
}

// self implements the verb by which a peer queries the state of this node for its own list of nodes.
func (c *caller) self(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	state := c.admin.cluster.QueryState(ctx, c.admin.self.Node)
	state.Applied, state.Commit = c.shownIndex(state.Applied), c.shownIndex(state.Commit)
	return rows.Encode(*state), nil
}

// nodes implements the verb that lists the members. It queries all peers in parallel, and needs no quorum.
func (c *caller) nodes(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	ad := c.admin
	ctx, cancel := context.WithTimeout(ctx, ad.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	members := ad.cluster.Members()
	var reads []*int64
	var asking sync.WaitGroup
	asking.Go(func() {
		reads = task.InParallel(members, func(m cluster.Member) *int64 { return ad.readsOf(ctx, m.ID) })
	})
	states := task.InParallel(members, func(m cluster.Member) *control.State {
		return ad.cluster.QueryState(ctx, m.ID)
	})
	asking.Wait()
	own := ad.replica.Status()
	newest := uint64(own.Commit)
	for _, s := range states {
		if s != nil {
			newest = max(newest, s.Commit, s.Applied)
		}
	}
	var list []control.Node
	for i, m := range members {
		n := control.Node{
			ID: uint64(m.ID), Name: m.Name, Role: control.Unreachable, Address: m.Address,
			Voter: new(own.Configuration.Voter(m.ID)),
		}
		if s := states[i]; s != nil {
			n.Role, n.Term, n.RTT, n.Version = s.Role, &s.Term, ad.rtt(m.ID), ad.upgrader.ProgramVersion(m.ID, s.Version)
			if !c.bound {
				n.Applied, n.Lag, n.Free, n.Reads = &s.Applied, new(newest-s.Applied), ad.disk.FreeText(m.ID), reads[i]
			}
		}
		list = append(list, n)
	}
	return rows.Encode(list...), nil
}

type readRate struct {
	PerSecond int64 `column:"reads"`
}

// reads implements the verb by which a peer asks for the reads per second of this node.
func (c *caller) reads(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	return rows.Encode(readRate{c.admin.measured.ReadsPerSecond()}), nil
}

// readsOf returns the reads per second of a member, or nil if it does not answer or its program does not know the verb.
func (ad *Admin) readsOf(ctx context.Context, id raft.ID) *int64 {
	if id == ad.self.Node {
		return new(ad.measured.ReadsPerSecond())
	}
	rate, failed := cluster.QueryOne[readRate](ctx, ad.cluster, id, "reads")
	if failed != nil {
		return nil
	}
	return &rate.PerSecond
}

// rtt returns the round-trip time to a member, or "" if it is unknown.
func (ad *Admin) rtt(id raft.ID) string {
	if rtt := ad.endpoint.RoundTrip(id); rtt > 0 {
		return rtt.Round(10 * time.Microsecond).String()
	}
	return ""
}
