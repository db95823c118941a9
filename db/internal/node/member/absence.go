package member

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Learners may disappear without notice. The leader removes an absent one when a joining node needs its place or its
// name, and after the time of the setting cluster.remove_learners_after. A removal is permanent, so each leader counts
// from its own election: before that, it may itself have been the one that was cut off.

// reconnectTime is how long an absent learner keeps its place and its name, so that it survives a restart.
const reconnectTime = 5 * time.Second

// absences records since when the leader of a term has had no connection with each learner.
type absences struct {
	term  raft.Term
	since map[raft.ID]time.Time
}

// absentLearners returns the learners that this leader has missed for at least a duration, the longest absence first.
// They include nodes whose admission was never completed. The caller holds mg.admitting.
func (mg *Manager) absentLearners(status *raft.Status, least time.Duration) (absent []cluster.Member) {
	if mg.absences.term != status.Term {
		mg.absences = absences{term: status.Term}
	}
	now, since := time.Now(), make(map[raft.ID]time.Time)
	for _, m := range mg.cluster.Members() {
		if !mg.cluster.IsAbsentLearner(m.ID) {
			continue
		}
		since[m.ID] = cmp.Or(mg.absences.since[m.ID], now)
		// It may have answered between two calls.
		isSilent := int64(progressOf(status, m.ID).SinceAck) >= int64(least/replica.Tick)
		if isSilent && now.Sub(since[m.ID]) >= least {
			absent = append(absent, m)
		}
	}
	mg.absences.since = since
	slices.SortStableFunc(absent, func(a, b cluster.Member) int { return since[a.ID].Compare(since[b.ID]) })
	return absent
}

// removeFirstAbsent removes the first of some learners that no other member reaches either. It returns that learner, or
// 0 if there is none.
func (mg *Manager) removeFirstAbsent(
	ctx context.Context, status *raft.Status, learners []cluster.Member, why string,
) (raft.ID, *fault.Error) {
	for _, m := range learners {
		if mg.mayBeAlive(ctx, status, m.ID) {
			continue
		}
		isStillAbsent := func(context.Context) *fault.Error {
			if !mg.cluster.IsAbsentLearner(m.ID) {
				return notYet("learner %d has returned", m.ID)
			}
			return nil
		}
		failed := mg.exclusively(ctx, func() *fault.Error { return mg.removeIf(ctx, status.Term, m.ID, isStillAbsent) })
		if failed == nil {
			mg.log.Info("removed an absent learner", "peer", m.ID, "name", m.Name, "why", why)
		}
		return m.ID, failed
	}
	return 0, nil
}

// expireLearner removes one learner that has been absent for longer than the setting permits, if this node is the
// leader. It returns that learner, or 0 if there is none.
func (mg *Manager) expireLearner(ctx context.Context) (raft.ID, *fault.Error) {
	status := mg.replica.Status()
	if status.Role != raft.Leader {
		return 0, nil
	}
	if !mg.admitting.TryTake() {
		return 0, nil
	}
	defer mg.admitting.Release()
	limit := mg.engine.State().Limits.RemoveLearnersAfter
	expired := mg.absentLearners(&status, limit) // also without a limit, because makeRoom needs the times
	if limit == 0 {
		return 0, nil
	}
	ctx, cancel := mg.cluster.Bounded(store.ForRoutine(ctx))
	defer cancel()
	return mg.removeFirstAbsent(ctx, &status, expired, fmt.Sprintf("it has not answered for %v", limit))
}

// makeRoom removes absent learners until a joining node has a place. joiner is 0 unless an earlier request has given it
// an id. The caller holds mg.admitting.
func (mg *Manager) makeRoom(ctx context.Context, joiner raft.ID) *fault.Error {
	isJoiner := func(m cluster.Member) bool { return m.ID == joiner }
	status := mg.replica.Status()
	if status.Configuration.Member(joiner) {
		return nil
	}
	for others := len(slices.DeleteFunc(mg.cluster.Members(), isJoiner)); others >= raft.MaxMembers; others-- {
		absent := slices.DeleteFunc(mg.absentLearners(&status, reconnectTime), isJoiner)
		switch removed, failed := mg.removeFirstAbsent(ctx, &status, absent, "a new node needs its place"); {
		case failed != nil:
			return failed
		case removed == 0:
			return notYet("the cluster has the maximum of %d members, and no learner has been absent "+
				"for %v: stop a learner, or use `rsqld remove`", raft.MaxMembers, reconnectTime)
		}
	}
	return nil
}

// freeName removes an absent permanent learner whose name a new node demands at another address, as a container does
// that was created again. The caller holds mg.admitting.
func (mg *Manager) freeName(ctx context.Context, request *joinpb.JoinRequest) *fault.Error {
	status, members := mg.replica.Status(), mg.cluster.Members()
	i := slices.IndexFunc(members, func(m cluster.Member) bool {
		return m.Name == request.Name && m.Address != request.Address && m.Learner &&
			!status.Configuration.Voter(m.ID) && !progressOf(&status, m.ID).Alive
	})
	if i < 0 || request.DefaultName {
		return nil
	}
	if slices.Contains(mg.absentLearners(&status, reconnectTime), members[i]) {
		removed, failed := mg.removeFirstAbsent(ctx, &status, members[i:i+1], "a new node needs its name")
		if removed != 0 {
			return failed
		}
	}
	return notYet("learner %d keeps the name %q until it has been absent for %v",
		members[i].ID, request.Name, reconnectTime)
}

// notYet returns an error after which a joining node, or the leader itself, waits and tries again.
func notYet(format string, args ...any) *fault.Error {
	return &fault.Error{Class: sqlpb.Class_CLASS_BUSY, Message: fmt.Sprintf(format, args...)}
}
