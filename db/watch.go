package db

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/disk"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/measure"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/db/metric"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Watch returns the live state of the cluster for the web console.
func (n *Node) Watch() *watch.Hub { return n.hub }

// members gives a Hub access to the members that a node knows. It implements watch.Source.
type members struct{ node *Node }

// Members implements watch.Source.
func (m members) Members() []watch.Member {
	var all []watch.Member
	for _, one := range m.node.cluster.Members() {
		all = append(all, watch.Member{ID: uint64(one.ID), Name: one.Name, Address: one.Address})
	}
	return all
}

// Follow implements watch.Source.
func (m members) Follow(ctx context.Context, id uint64, report func(watch.Report)) error {
	if raft.ID(id) == m.node.self.Node {
		return m.node.reportTo(ctx, func(r watch.Report) error {
			report(r)
			return nil
		})
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	failed := m.node.cluster.Follow(ctx, raft.ID(id), func(row []any) {
		var r watch.Report
		if err := decodeOnly([][]any{row}, &r); err != nil {
			cancel(err)
			return
		}
		r.ID = id // a node may report only its own state
		report(r)
	}, "watch")
	switch {
	case failed == nil:
		return errors.New("it ended the connection")
	case !m.node.endpoint.Connected(raft.ID(id)):
		return fmt.Errorf("%s has no connection with it", m.node.self.Name)
	}
	return errors.New(failed.Message)
}

// watch implements the verb that sends the reports of this node to a peer.
func (c *caller) watch(ctx context.Context, id uint64, _ []string) *sqlpb.ServerFrame {
	out := c.session.NewOutput(id, false)
	err := out.SendColumns("report")
	if err == nil {
		err = c.node.reportTo(ctx, func(r watch.Report) error {
			text, err := json.Marshal(r)
			if err != nil {
				return err
			}
			return out.SendRow(string(text))
		})
	}
	return fault.Frame(id, fault.Protocol("the reports of this node have ended: %v", err))
}

// reportTo sends the reports of this node until ctx or the node ends, or send fails. Meanwhile the node traces log entries.
func (n *Node) reportTo(ctx context.Context, send func(watch.Report) error) error {
	ctx, leave, ok := n.life.Enter(ctx)
	if !ok {
		return fault.ErrClosing
	}
	defer leave()
	defer n.tracer.Watch()()
	var due watch.Repeater
	events := uint64(0)
	writes := pace{histogram: &n.measured.Durations[measure.WriteRequest]}
	for {
		now := time.Now()
		_, _, changed := n.replica.Leader()
		r, count := n.report(events)
		r.Slow = int(writes.current(now).Microseconds())
		if due.Due(&r, now) {
			if err := send(r); err != nil {
				return err
			}
			events = count
		}
		n.awaitChange(ctx, raft.Index(r.Applied), changed)
		if !task.Sleep(ctx, watch.Interval-time.Since(now)) {
			return context.Cause(ctx)
		}
	}
}

// awaitChange waits until the node applies an entry after the given one, the leader has changed, or the next report is due.
func (n *Node) awaitChange(ctx context.Context, applied raft.Index, changed <-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, transport.UntilNext(watch.RestInterval))
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	_ = n.replica.WaitApplied(ctx, applied+1) // the caller reports in any case
}

// report returns the state of this node, and the number of its events. It contains the events after the first known ones.
func (n *Node) report(known uint64) (r watch.Report, events uint64) {
	status, m := n.replica.Status(), n.measured
	r = watch.Report{
		ID: uint64(n.self.Node), Name: n.self.Name, Address: n.address, Version: n.version, Role: cluster.RoleName(n.self.Node, status),
		Term: uint64(status.Term), Leader: uint64(status.Leader), Commit: uint64(status.Commit), Applied: uint64(status.Applied),
		First: uint64(status.First), Last: uint64(status.Last.Index), Database: n.engine.Size(), Log: n.wal.Size(), Now: time.Now().UnixMilli(),
		Timeout: int((time.Duration(status.ElectionTicks) * replica.Tick).Milliseconds()),
		Silence: int((time.Duration(status.ContactTicks) * replica.Tick).Milliseconds()),
		Voters:  []uint64{}, Links: []watch.Link{}, Problems: n.problems(),
	}
	if url := n.httpAddress.Load(); url != nil {
		r.HTTP = *url
	}
	if space := n.disk.SpaceOf(n.self.Node); space != disk.UnknownSpace {
		r.Free = int64(space.Free)
	}
	for _, id := range status.Configuration.Voters {
		r.Voters = append(r.Voters, uint64(id))
	}
	for _, p := range status.Peers {
		r.Followers = append(r.Followers, watch.Peer{ID: uint64(p.ID), Match: uint64(p.Match), State: p.State, Alive: p.Alive})
	}
	for _, id := range status.Configuration.Members() {
		if id != n.self.Node && n.endpoint.Connected(id) {
			r.Links = append(r.Links, watch.Link{To: uint64(id), RoundTrip: int(n.endpoint.RoundTrip(id).Microseconds())})
		}
	}
	r.Writes, r.Requests = m.Total(measure.WriteRequest), m.Total(measure.WriteRequest)+m.Total(measure.ReadRequest)+m.Total(measure.TransactionRequest)
	r.Events, events = n.journal.Since(known, uint64(n.self.Node), n.cluster.NameOf)
	return r, events
}

// problems returns what an operator should solve on this node.
func (n *Node) problems() (found []watch.Problem) {
	add := func(text, command string) {
		if text != "" {
			found = append(found, watch.Problem{Text: n.self.Name + ": " + text, Command: command})
		}
	}
	if err := n.Status().Unfit; err != nil {
		add(err.Error(), "rsqld health --addr "+n.address)
	}
	add(n.keyring.Warning(), "rsqld health --addr "+n.address)
	add(n.clock.Warning(), "rsqld time now --addr "+n.address)
	add(n.disk.Warning(), "rsqld sql "+n.address+" -c vacuum")
	if failed := n.clock.NotReady(); failed != nil {
		add(failed.Message, "timedatectl set-ntp true")
	}
	return found
}

// pace measures the duration that 99 % of the newest writes did not exceed.
type pace struct {
	histogram *metric.Histogram
	before    *metric.Distribution
	since     time.Time
	value     time.Duration
}

// paceTime is the time in which a pace collects durations.
const paceTime = 2 * time.Second

// current returns the value for the last complete period, or 0 if there were no writes.
func (p *pace) current(now time.Time) time.Duration {
	if now.Sub(p.since) >= paceTime {
		after := p.histogram.Seconds()
		if p.before != nil {
			p.value = after.Quantile(p.before, 0.99)
		}
		p.before, p.since = after, now
	}
	return p.value
}
