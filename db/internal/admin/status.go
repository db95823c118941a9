package admin

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// status implements the verb that describes this node and the session's database. For a bound user, the indexes are those of its
// database, and the warnings and the values that depend on other databases are missing.
func (c *caller) status(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	ad := c.admin
	status := ad.report.Status()
	t := &session.Table{Columns: []string{"key", "value"}}
	add := func(key string, value any) { t.Rows = append(t.Rows, []any{key, fmt.Sprint(value)}) }
	addUnbound := func(key string, value any) {
		if !c.bound && value != "" {
			add(key, value)
		}
	}
	add("cluster", hex.EncodeToString(status.Cluster[:]))
	add("epoch", ad.self.Epoch)
	add("node", uint64(status.Node))
	add("role", status.Role())
	add("term", uint64(status.Raft.Term))
	add("leader", uint64(status.Raft.Leader))
	add("commit", c.shownIndex(int64(status.Raft.Commit)))
	add("execution", ad.engine.Execution())
	addUnbound("upgrade", ad.upgrader.Warning())
	add("applied", c.shownIndex(int64(ad.replica.Applied())))
	add("data_age", ad.progress.DataAge())
	add("voters", len(status.Raft.Configuration.Voters))
	add("learners", len(status.Raft.Configuration.Learners))
	add("clock_ahead", status.ClockAhead.Round(time.Millisecond))
	addUnbound("damaged", strings.Join(ad.report.DamagedDatabases(), " "))
	addUnbound("certificate", ad.keyring.Warning())
	addUnbound("time", ad.clock.Warning())
	addUnbound("leaders", ad.members.LeadersWarning())
	space := ad.disk.SpaceOf(ad.self.Node)
	addUnbound("disk_free", space.Free)
	addUnbound("disk_reserve", space.Reserve)
	addUnbound("disk", ad.disk.Warning())
	add("database", c.session.Database().Name)
	add("db_bytes", ad.report.Bytes(c.session.Database().ID))
	if d, known := ad.databases.Lookup(c.session.Database().Name); known && ad.report.MaxBytes(d) > 0 {
		add("db_max_bytes", ad.report.MaxBytes(d))
	}
	addUnbound("databases", len(ad.databases.Databases()))
	addUnbound("databases_bytes", status.DBBytes)
	addUnbound("log_bytes", status.LogBytes)
	for name, value := range ad.engine.DatabaseSettings() {
		if !c.bound || slices.Contains(engine.SettingsOf(c.session.Database().Name), name) {
			status.Settings[name] = value
		}
	}
	for _, name := range slices.Sorted(maps.Keys(status.Settings)) {
		add("setting."+name, status.Settings[name])
	}
	return t, nil
}

// shownIndex returns an index of the node, but for a bound user that of the newest entry of its database.
func (c *caller) shownIndex(index int64) int64 {
	if c.bound {
		return int64(c.session.Engine().Applied())
	}
	return index
}

func (c *caller) leader(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: []string{"id", "name", "address"}}
	leader, _, _ := c.admin.replica.Leader()
	if leader == 0 {
		return nil, c.admin.cluster.NoQuorum()
	}
	member, _ := c.admin.cluster.Member(leader)
	t.Rows = [][]any{{int64(leader), member.Name, member.Address}}
	return t, nil
}

// health implements the verb that reports whether this node is ready (see CheckReady). The first row is "ok". Further rows
// are warnings. A bound user receives neither warnings nor reasons, which may concern other databases.
func (c *caller) health(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	if failed := c.admin.report.CheckReady(ctx, cluster.ReadyAge, c.admin.cluster.AnswerTimeout(cluster.ReadyWait)); failed != nil {
		if c.bound && failed.Class != sqlpb.Class_CLASS_NO_QUORUM {
			failed.Message = "not ready: `rsqld health --ready` shows the reason to a user without a database"
		}
		return nil, failed
	}
	t := &session.Table{Columns: []string{"health"}, Rows: [][]any{{"ok"}}}
	for _, text := range []string{
		c.admin.keyring.Warning(), c.admin.clock.Warning(), c.admin.disk.Warning(), c.admin.upgrader.Warning(),
		c.admin.members.LeadersWarning(),
	} {
		if text != "" && !c.bound {
			t.Rows = append(t.Rows, []any{text})
		}
	}
	return t, nil
}

// self implements the verb by which a peer queries the state of this node for its own list of nodes.
func (c *caller) self(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	row := c.admin.cluster.QueryState(ctx, c.admin.self.Node)
	row[2], row[3] = c.shownIndex(row[2].(int64)), c.shownIndex(row[3].(int64))
	return &session.Table{Columns: []string{"role", "term", "applied", "commit", "version"}, Rows: [][]any{row}}, nil
}

// nodes implements the verb that lists the members. It queries all peers in parallel. A peer that does not answer in
// time is unreachable. No quorum is required. For a bound user, the values that depend on other databases are NULL.
func (c *caller) nodes(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	ctx, cancel := context.WithTimeout(ctx, c.admin.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	members := c.admin.cluster.Members()
	var reads []any
	var asking sync.WaitGroup
	asking.Go(func() {
		reads = task.InParallel(members, func(m cluster.Member) any { return c.admin.readsOf(ctx, m.ID) })
	})
	answers := task.InParallel(members, func(m cluster.Member) []any { return c.admin.cluster.QueryState(ctx, m.ID) })
	asking.Wait()
	newest := int64(c.admin.replica.Status().Commit)
	for _, a := range answers {
		if a != nil {
			newest = max(newest, a[3].(int64))
		}
	}
	// Programs read the columns by their positions, so new ones are last.
	t := &session.Table{Columns: []string{"id", "name", "role", "address", "term", "applied", "lag", "rtt", "version", "free", "reads"}}
	for i, m := range members {
		row := []any{int64(m.ID), m.Name, "unreachable", m.Address, nil, nil, nil, nil, nil, nil, nil}
		if a := answers[i]; a != nil {
			row[2], row[4], row[7], row[8] = a[0], a[1], c.admin.rtt(m.ID), c.admin.upgrader.ProgramVersion(m.ID, a[4])
			if !c.bound {
				row[5], row[6], row[9], row[10] = a[2], newest-a[2].(int64), c.admin.disk.FreeText(m.ID), reads[i]
			}
		}
		t.Rows = append(t.Rows, row)
	}
	return t, nil
}

// reads implements the verb by which a peer asks for the reads per second of this node. They are not a column of self, because
// earlier programs refuse an answer with more columns.
func (c *caller) reads(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	return &session.Table{Columns: []string{"reads"}, Rows: [][]any{{c.admin.measured.ReadsPerSecond()}}}, nil
}

// readsOf returns the reads per second of a member, or nil if it does not answer or its program does not know the verb.
func (ad *Admin) readsOf(ctx context.Context, id raft.ID) any {
	if id == ad.self.Node {
		return ad.measured.ReadsPerSecond()
	}
	rows, failed := ad.cluster.Ask(ctx, id, "reads")
	if count, ok := cluster.OnlyValue[int64](rows); ok && failed == nil {
		return count
	}
	return nil
}

// rtt returns the round-trip time to a member as text, or nil if it is unknown.
func (ad *Admin) rtt(id raft.ID) any {
	if rtt := ad.endpoint.RoundTrip(id); rtt > 0 {
		return rtt.Round(10 * time.Microsecond).String()
	}
	return nil
}

// http implements the verb by which a member asks for the HTTP address of this node.
func (c *caller) http(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	return &session.Table{Columns: []string{"url"}, Rows: [][]any{{c.admin.report.HTTPAddress()}}}, nil
}

// whoami implements the verb that returns the user and the role of the session, and the database to which the user is bound.
func (c *caller) whoami(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	row := []any{c.session.Account.Name, c.session.Role().String(), nil}
	if c.bound {
		row[2] = c.session.Database().Name
	}
	return &session.Table{Columns: []string{"user", "role", "database"}, Rows: [][]any{row}}, nil
}

// watch implements the verb that sends the reports of this node to a peer.
func (c *caller) watch(ctx context.Context, id uint64, _ []string) *sqlpb.ServerFrame {
	out := c.session.NewOutput(id, false)
	err := out.SendColumns("report")
	if err == nil {
		err = c.admin.report.ReportTo(ctx, func(r watch.Report) error {
			text, err := json.Marshal(r)
			if err != nil {
				return err
			}
			return out.SendRow(string(text))
		})
	}
	return fault.Frame(id, fault.Protocol("the reports of this node have ended: %v", err))
}

// trace implements the verb by which a peer asks when this node has handled an entry. It waits until the entry is applied.
func (c *caller) trace(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	index, err := strconv.ParseUint(args[0], 10, 64)
	if err != nil {
		return nil, fault.Protocol("%.64q is not a log index", args[0])
	}
	return jsonTable("moments", c.admin.report.Moments(ctx, index))
}
