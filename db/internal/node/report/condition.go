package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/heal"
	"github.com/rsqld/rsqld/db/internal/node/survey"
	"github.com/rsqld/rsqld/raft"
)

// NotReadyRemedy is the remedy for a node that is not ready, unless a more specific one is known.
const NotReadyRemedy = "see the log of that node, and correct the cause; " +
	"if it only lags and no other warning names it, wait"

// Condition describes this node for a survey of the cluster.
func (rp *Reporter) Condition(ctx context.Context) control.Condition {
	failed := rp.CheckReady(ctx, cluster.ReadyAge, rp.cluster.AnswerTimeout(cluster.ReadyWait))
	status := rp.replica.Status()
	c := control.Condition{
		Role: cluster.RoleName(rp.self.Node, status), Version: rp.version,
		Applied: uint64(status.Applied), Commit: uint64(status.Commit),
		Ready: failed == nil, Findings: withReason(rp.Findings(), failed), Archive: rp.archiveState(),
		Healings:    healings(rp.keeper.History.Incidents(), rp.clock.Now()),
		Changing:    status.Configuration.Joint() || status.ConfigurationIndex > status.Commit,
		Certificate: rp.keyring.Identity().Certificate.Leaf.NotAfter,
		Connected:   []uint64{uint64(rp.self.Node)},
		Stopping:    rp.cluster.IsStopping(),
		LongWrites:  rp.stores.LongWrites(),
		Advice:      append(rp.stores.Advice(), rp.portAdvice(ctx)...),
	}
	if space := rp.disk.SpaceOf(rp.self.Node); space != disk.UnknownSpace {
		c.Free = uint64(space.Free)
	}
	for _, id := range status.Configuration.Members() {
		if id != rp.self.Node && rp.endpoint.Connected(id) {
			c.Connected = append(c.Connected, uint64(id))
		}
	}
	return c
}

// withReason adds why the node is not ready, unless it is ready or one of the findings says so.
func withReason(found []control.Warning, notReady *fault.Error) []control.Warning {
	isReason := func(w control.Warning) bool { return strings.HasSuffix(notReady.Message, w.Text) }
	if notReady == nil || slices.ContainsFunc(found, isReason) {
		return found
	}
	return append(found, survey.NotReady.Warn(notReady.Message, NotReadyRemedy)...)
}

// AddCheck adds a source of Findings.
func (rp *Reporter) AddCheck(check func() []control.Warning) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.checks = append(rp.checks, check)
}

// Findings runs the health checks that concern only this node, except that of its readiness.
func (rp *Reporter) Findings() (found []control.Warning) {
	add := func(c survey.Check, text, remedy string) { found = append(found, c.Warn(text, remedy)...) }
	add(survey.Stalled, rp.cluster.DiskHang(), "check its volume; the node continues when that answers")
	if work, _ := rp.databases.Applying(); work.Stalled {
		add(survey.Stalled, fmt.Sprintf("makes no progress in applying the entries after %d", rp.replica.Applied()),
			"check its disk; if that works, restart the node and report this fault")
	}
	if rp.cluster.IsStopping() {
		add(survey.NotReady, stopping, "stop no other voter until it is back")
	}
	if names := engine.LockedOut(rp.databases); len(names) > 0 {
		add(survey.Stalled, "cannot open databases whose files another program holds: "+survey.List(names),
			"end that program, such as sqlite3, and open a backup instead")
	}
	add(survey.Disk, cmp.Or(rp.disk.Warning(), rp.fullLog()), "enlarge its disk, or delete rows or other files")
	for _, b := range rp.stores.Blockers() {
		text := fmt.Sprintf("other writers have failed because the session %s has held the database %s for %v",
			b.Session, b.Database, b.Held.Round(time.Second))
		add(survey.Blocked, text, "`rsqld sessions` shows its statement: wait for its end, "+
			"or roll it back with `rsqld cancel "+b.Session+"`")
	}
	for _, repeat := range rp.catchUps.Repeats() {
		if rp.endpoint.Connected(repeat.Peer) { // a larger log does not help a member that is down
			text, remedy := repeat.Warning(rp.cluster.MemberName(repeat.Peer))
			add(survey.ShortLog, text, remedy)
		}
	}
	add(survey.Certificate, rp.keyring.Warning(), "let it reach a voter, which renews the certificate")
	if failed := rp.clock.NotReady(); failed != nil {
		add(survey.Clock, failed.Message, "synchronize its clock with NTP")
	}
	found = append(found, rp.judge.Warnings()...)
	found = append(found, rp.keeper.Warnings()...)
	names := slices.DeleteFunc(rp.DamagedDatabases(), func(name string) bool {
		d, _ := rp.databases.Lookup(name)
		return rp.judge.DoubtIn(d.ID) != nil
	})
	if len(names) > 0 {
		text := "has damaged databases: " + strings.Join(names, ", ")
		first, _ := rp.databases.Lookup(names[0])
		if why := rp.keeper.Obstacle(first.ID); why != nil {
			text += fmt.Sprintf("; the repair of %s has failed: %.300v", first.Name, why)
		}
		add(survey.Damaged, text,
			"it fetches them from another node; if none has a copy, use `rsqld restore --database NAME FILE`")
	}
	rp.mu.Lock()
	checks := rp.checks
	rp.mu.Unlock()
	for _, check := range checks {
		found = append(found, check()...)
	}
	return found
}

// fullLog returns a warning if a write of the log waits for space, or an empty string.
func (rp *Reporter) fullLog() string {
	if rp.replica.WaitsForRoom() {
		return "disk full: a write of its log waits for space"
	}
	return ""
}

// listedTime is for how long a survey lists a healing.
const listedTime = 7 * 24 * time.Hour

// healings returns the recent repairs of this node's copies.
func healings(history []heal.Incident, now time.Time) (list []control.Healing) {
	for _, in := range history {
		if !in.IsOpen() && in.Kind != heal.Contested && now.Sub(in.Time) < listedTime {
			list = append(list, control.Healing{Database: in.Name, Time: in.Time.UTC(), Kind: string(in.Kind),
				Reason: in.Reason, Kept: in.Kept, Acknowledged: in.Acknowledged})
		}
	}
	return list
}

// archiveState returns the state of this node's uploads, or nil if it has no archive.
func (rp *Reporter) archiveState() *control.ArchiveState {
	uploader := rp.uploader()
	if uploader == nil {
		return nil
	}
	s := uploader.Status()
	state := &control.ArchiveState{Age: time.Since(s.Current).Seconds(), Waiting: s.Waiting.Seconds(),
		RecentGap: slices.ContainsFunc(rp.incidents.Warnings(), survey.ArchiveGap.Is)}
	if rp.replica.Status().Role == raft.Leader { // the count of a former leader is outdated
		state.Missing, state.Accepted, state.Unconfirmed = s.Missing, rp.acceptsGaps(), !s.Restorable
	}
	if s.Err != nil {
		state.Error, state.Conflict = s.Err.Error(), errors.Is(s.Err, archive.ErrConflict)
	}
	return state
}
