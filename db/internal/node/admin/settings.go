package admin

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
)

// set implements the verb that changes cluster settings. It changes all given settings or none. An empty value selects
// the default, and the last value of a setting applies.
func (c *caller) set(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	settings := make(map[string]string)
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fault.Protocol("%q is not NAME=VALUE; .status shows the settings", arg)
		}
		settings[name] = value
	}
	settings, err := model.SettingsInBytes(settings)
	if err == nil {
		err = model.CheckSettingChanges(settings)
	}
	if err != nil {
		return nil, fault.Protocol("%v", err)
	}
	failed := c.admin.stores.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_ChangeSettings{
		ChangeSettings: &commandpb.ChangeSettings{Settings: settings}}})
	if failed != nil {
		return nil, failed
	}
	var list []control.Setting
	now := c.admin.engine.Settings()
	model.MarkUnsetLimits(now, c.admin.engine.State().Limits)
	maps.Copy(now, c.admin.engine.DatabaseSettings())
	for _, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		list = append(list, control.Setting{Name: name, Value: now[name]})
	}
	return rows.Encode(list...), nil
}

// time implements the verb that returns the cluster's time and the clock of each member. It does not need a quorum.
func (c *caller) time(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	ad := c.admin
	text := func(unixNano int64) string { return time.Unix(0, unixNano).UTC().Format(time.RFC3339) }
	type reading struct {
		Of   string `column:"of"`
		Time string `column:"time,null"`
		Note string `column:"note"`
	}
	shared := reading{Of: "cluster"}
	if ad.clock.Warning() != "" {
		shared.Note = fmt.Sprintf("%v ahead; .time now sets it", ad.clock.TimeAhead().Round(time.Second))
	}
	last := ad.databases.LastTime()
	if c.bound {
		last = c.session.Engine().LastTime() // the cluster's time is that of the newest write to any database
	}
	if last != 0 { // an entry was applied
		shared.Time = text(last)
	}
	list := []reading{shared}
	for _, m := range ad.cluster.Members() {
		row := reading{Of: fmt.Sprintf("node %d", m.ID), Note: "unknown"}
		if clock, known := ad.clock.Of(m.ID); known {
			row.Time, row.Note = text(clock), ""
		}
		list = append(list, row)
	}
	return rows.Encode(list...), nil
}

// setTime implements the verb that sets the cluster's time to the leader's clock, which must be near the voters'
// median. It first waits for the writes with earlier stamps.
func (c *caller) setTime(ctx context.Context, term raft.Term, _ []string) (*session.Table, *fault.Error) {
	ad := c.admin
	ctx, cancel := ad.cluster.Bounded(ctx)
	defer cancel()
	release, failed := ad.stores.Quiesce(ctx)
	if failed != nil {
		return nil, failed
	}
	defer release()
	if _, lead := ad.clock.Judge(ad.clock.Now().UnixNano()); lead < -ad.maxClockAhead {
		return nil, fault.Protocol("the clock of the leader, %s, is %v behind the voters' median: correct it, or transfer the leadership (rsqld transfer)",
			ad.cluster.NameAndID(ad.self.Node), -lead.Round(time.Millisecond))
	}
	before := ad.databases.LastTime()
	_, failed = fault.Succeeded(ad.stores.Submit(ctx, term, &commandpb.Command{Body: &commandpb.Command_SetTime{SetTime: &commandpb.SetTime{}}}))
	if failed != nil {
		return nil, failed
	}
	ad.log.Warn("the cluster's time was set", "node", ad.self.Node, "from", time.Unix(0, before).UTC(), "to", time.Unix(0, ad.databases.LastTime()).UTC())
	return c.time(ctx, term, nil)
}

// upgrade implements the verb that changes to the next execution version, or with the argument "back" to the previous one.
func (c *caller) upgrade(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	back := len(args) == 1 && args[0] == "back"
	if len(args) == 1 && !back {
		return nil, fault.Protocol("%.64q is not an argument of upgrade: use back or none", args[0])
	}
	v, failed := c.admin.upgrader.Change(ctx, term, back)
	if failed != nil {
		return nil, failed
	}
	type execution struct {
		Number uint32 `column:"execution"`
		SQLite string `column:"sqlite"`
	}
	return rows.Encode(execution{v.Number, v.Library.Version}), nil
}
