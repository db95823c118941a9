package report

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/disk"
	"github.com/rsqld/rsqld/db/internal/survey"
	"github.com/rsqld/rsqld/raft"
)

// NotReadyRemedy is the remedy for a node that is not ready, unless a more specific one is known.
const NotReadyRemedy = "correct this cause, for which its log has details; a node that only lags catches up by itself"

// Condition describes this node for a survey of the cluster.
func (rp *Reporter) Condition(ctx context.Context) survey.Condition {
	failed := rp.CheckReady(ctx, cluster.ReadyAge, rp.cluster.AnswerTimeout(cluster.ReadyWait))
	status := rp.replica.Status()
	c := survey.Condition{
		Role: cluster.RoleName(rp.self.Node, status), Version: rp.version, Applied: status.Applied, Commit: status.Commit,
		Ready: failed == nil, Findings: rp.findings(), Archive: rp.archiveState(),
		Changing:    status.Configuration.Joint() || status.ConfigurationIndex > status.Commit,
		Certificate: rp.keyring.Identity().Certificate.Leaf.NotAfter,
		Connected:   []raft.ID{rp.self.Node},
	}
	if failed != nil && !slices.ContainsFunc(c.Findings, func(w survey.Warning) bool { return strings.HasSuffix(failed.Message, w.Text) }) {
		c.Findings = append(c.Findings, survey.Warning{Text: failed.Message, Remedy: NotReadyRemedy})
	}
	if space := rp.disk.SpaceOf(rp.self.Node); space != disk.UnknownSpace {
		c.Free = uint64(space.Free)
	}
	for _, id := range status.Configuration.Members() {
		if id != rp.self.Node && rp.endpoint.Connected(id) {
			c.Connected = append(c.Connected, id)
		}
	}
	return c
}

// findings returns the faults of this node that have their own remedies.
func (rp *Reporter) findings() (found []survey.Warning) {
	add := func(text, remedy string) {
		if text != "" {
			found = append(found, survey.Warning{Text: text, Remedy: remedy})
		}
	}
	add(rp.disk.Warning(), "enlarge its disk, or delete rows or other files")
	add(rp.keyring.Warning(), "let it reach a voter, which renews the certificate")
	if failed := rp.clock.NotReady(); failed != nil {
		add(failed.Message, "synchronize its clock with NTP")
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
		add(text, "it fetches them from another node; if none has a copy, use `rsqld restore --database NAME FILE`")
	}
	return found
}

// archiveState returns the state of this node's uploads, or nil if it has no archive.
func (rp *Reporter) archiveState() *survey.Archive {
	uploader := rp.uploader()
	if uploader == nil {
		return nil
	}
	s := uploader.Status()
	state := &survey.Archive{Age: time.Since(s.Current).Seconds(), Missing: s.Missing,
		RecentGap: time.Since(s.LastGap) < survey.GapTime}
	if s.Err != nil {
		state.Error, state.Conflict = s.Err.Error(), errors.Is(s.Err, archive.ErrConflict)
	}
	return state
}
