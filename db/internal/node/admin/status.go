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
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/report"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// status implements the verb that describes this node and the session's database. For a bound user, the indexes are those of its
// database, and the warnings and the values that depend on other databases are missing.
func (c *caller) status(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	ad := c.admin
	status := ad.report.Status()
	var list []control.StatusValue
	add := func(key string, value any) {
		list = append(list, control.StatusValue{Key: key, Value: fmt.Sprint(value)})
	}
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
	add("commit", c.shownIndex(uint64(status.Raft.Commit)))
	add("execution", ad.engine.Execution())
	if v, err := ad.engine.VersionInUse(); err == nil { // otherwise the node computes nothing, and says so
		add("arithmetic", v.Library.Arithmetic())
	}
	upgrade, _ := ad.upgrader.Warning()
	addUnbound("upgrade", upgrade)
	add("applied", c.shownIndex(uint64(ad.replica.Applied())))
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
	for i, w := range ad.localWarnings() {
		addUnbound(fmt.Sprint("warning.", i+1), w.Text)
	}
	model.MarkUnsetLimits(status.Settings, ad.engine.State().Limits)
	for name, value := range ad.engine.DatabaseSettings() {
		if !c.bound || slices.Contains(model.SettingsOf(c.session.Database().Name), name) {
			status.Settings[name] = value
		}
	}
	for _, name := range slices.Sorted(maps.Keys(status.Settings)) {
		add("setting."+name, status.Settings[name])
	}
	return rows.Encode(list...), nil
}

// shownIndex returns an index of the node, but for a bound user that of the newest entry of its database.
func (c *caller) shownIndex(index uint64) uint64 {
	if c.bound {
		return uint64(c.session.Engine().Applied())
	}
	return index
}

// health implements the verb that reports whether this node is ready (see CheckReady). The first row is "ok". Further rows
// are warnings. A bound user receives neither warnings nor reasons, which may concern other databases.
func (c *caller) health(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	if failed := c.admin.report.CheckReady(ctx, cluster.ReadyAge, c.admin.cluster.AnswerTimeout(cluster.ReadyWait)); failed != nil {
		if c.bound && failed.Class != sqlpb.Class_CLASS_NO_QUORUM {
			failed.Message = "not ready: `rsqld health --ready` shows the reason to a user of all databases"
		}
		return nil, failed
	}
	lines := []control.HealthLine{{Text: "ok"}}
	if !c.bound {
		for _, w := range c.admin.localWarnings() {
			lines = append(lines, control.HealthLine{Text: w.Text})
		}
	}
	return rows.Encode(lines...), nil
}

// http implements the verb by which a member asks for the HTTP address of this node.
func (c *caller) http(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	return rows.Encode(cluster.HTTPAddress{URL: c.admin.report.HTTPAddress()}), nil
}

// whoami implements the verb that returns the user and the role of the session, and the database to which the user is bound.
func (c *caller) whoami(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	account := control.Account{User: c.session.Account.Name, Role: c.session.Role().String()}
	if c.bound {
		account.Database = c.session.Database().Name
	}
	return rows.Encode(account), nil
}

// watch implements the verb that sends the reports of this node to a peer.
func (c *caller) watch(ctx context.Context, id uint64, _ []string) *sqlpb.ServerFrame {
	out := c.session.NewOutput(id, false)
	err := out.SendColumns(rows.Columns[report.WatchRow]()...)
	if err == nil {
		err = c.admin.report.ReportTo(ctx, func(r watch.Report) error {
			text, err := json.Marshal(r)
			if err != nil {
				return err
			}
			return out.SendRow(rows.Values(report.WatchRow{Report: string(text)})...)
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
	text, err := json.Marshal(c.admin.report.Moments(ctx, index))
	if err != nil {
		return nil, fault.Protocol("encoding the trace: %v", err)
	}
	return rows.Encode(report.TraceRow{Moments: string(text)}), nil
}
