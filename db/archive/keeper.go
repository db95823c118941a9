package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/snapshot"
)

// longestReplay is how long a restore may execute entries. Then a snapshot is due. It costs the changed pages, which can be
// many times the size of the entries.
const longestReplay = 5 * time.Minute

// keeper checks the archive of the leader, adds snapshots, and has old objects merged and deleted.
type keeper struct {
	*shared
	shipper *shipper
	// turn is the lock for the fields below.
	turn
	merger    merger
	manifests manifests
	// due is the time of the next check. A new execution version, a consistency check and Status.recheck are reasons for
	// an earlier one.
	due       time.Time
	execution uint32
	compared  raft.Index
	// taken is the name of the newest snapshot of this process, and generation that of its databases then.
	taken, generation string
	// err is the result of the last check, and pause the time after it if it has failed.
	err   error
	pause time.Duration
	// snapshot is the index of the newest snapshot, and executed the value of Source.Executed when this node first saw it.
	snapshot raft.Index
	executed time.Duration
	// surveyed is the epoch of that snapshot.
	surveyed string
}

func newKeeper(s *shared, shipper *shipper) *keeper {
	return &keeper{
		shared: s, shipper: shipper, turn: newTurn(),
		merger: merger{shared: s, full: make(map[string]bool)}, manifests: manifests{},
	}
}

// step checks the archive if that is due, and returns the error of the last check. A check can transfer much, so the pauses
// after errors grow.
func (k *keeper) step(ctx context.Context) error {
	return k.locked(ctx, func() error { return k.checkIfDue(ctx) })
}

// flush adds a snapshot if the newest entry cannot be restored without one, and returns the history afterwards.
func (k *keeper) flush(ctx context.Context) (h *History, _ error) {
	err := k.locked(ctx, func() (err error) {
		if h, _, err = k.survey(ctx, nil); err != nil || k.isRestorable(h) {
			return err
		}
		k.execution = k.config.Source.Execution()
		if err := k.uploadSnapshot(ctx, h); err != nil {
			return fmt.Errorf("archiving a snapshot: %w", err)
		}
		h, _, err = k.survey(ctx, nil)
		return err
	})
	return h, err
}

// required returns the entry before which the restore of the newest state must not begin.
func (k *keeper) required(h *History) raft.Index {
	index := max(k.current().required, h.afterHealings())
	if k.config.Member == nil { // nothing can add an entry
		chain, _ := k.config.Source.Applied()
		return min(index, chain.Index)
	}
	return index
}

// isRestorable reports whether the newest entry can be restored from a snapshot that is recent enough.
func (k *keeper) isRestorable(h *History) bool {
	p, err := h.plan(Target{})
	return err == nil && p.base().Index >= k.required(h)
}

func (k *keeper) checkIfDue(ctx context.Context) error {
	status, execution := k.current(), k.config.Source.Execution()
	if !k.config.Source.Leading() || !status.writing || status.Archived == 0 {
		k.due, k.err, k.pause = time.Time{}, nil, 0
		return nil
	}
	if member := k.config.Member; member != nil && member.Compared() > k.compared {
		k.compared, k.due = member.Compared(), time.Time{}
	}
	if time.Now().Before(k.due) && execution == k.execution && !status.recheck {
		if k.err != nil {
			return k.err
		}
		return k.storeRestoreKey(ctx)
	}
	k.update(func(s *Status) { s.recheck = false })
	k.execution = execution
	longest := k.config.SnapshotInterval / 12
	h, earlier, err := k.secure(ctx, nil)
	if errors.Is(err, engine.ErrReplaying) || errors.Is(err, errNotWriting) || err != nil && !k.config.Source.Leading() {
		k.due, k.err = time.Time{}, nil // the next step or the next leader tries again
		return nil
	}
	if err == nil {
		longest = k.config.SnapshotInterval
		err = k.tidy(ctx, h, earlier)
	}
	if k.err = err; err != nil {
		k.pause = min(max(2*k.pause, k.config.Interval), longest)
		k.due = time.Now().Add(k.pause)
	} else {
		k.pause, k.due = 0, time.Now().Add(k.config.SnapshotInterval)
	}
	return err
}

// secure adds a snapshot if one is needed. It returns the history afterwards, and those of earlier epochs.
func (k *keeper) secure(ctx context.Context, unusable map[string]error) (h *History, earlier []*History, err error) {
	if h, earlier, err = k.survey(ctx, unusable); err != nil || !k.needsSnapshot(h) {
		return h, earlier, err
	}
	if err := k.uploadSnapshot(ctx, h); err != nil {
		return nil, nil, fmt.Errorf("archiving a snapshot: %w", err)
	}
	return k.survey(ctx, unusable)
}

// survey reads the history of this epoch and those of earlier ones, and updates the status.
func (k *keeper) survey(ctx context.Context, unusable map[string]error) (h *History, earlier []*History, err error) {
	if err := k.claim(ctx); err != nil {
		return nil, nil, err
	}
	status := k.current()
	histories, err := read(ctx, k.store, k.config.Cluster+"/")
	if err != nil {
		return nil, nil, err
	}
	h = &History{Cluster: k.config.Cluster, Epoch: cmp.Or(status.epoch, k.config.Epoch)}
	for i := range histories {
		if other := &histories[i]; other.Epoch == h.Epoch {
			h = other
		} else if epochNumber(other.Epoch) < epochNumber(h.Epoch) {
			earlier = append(earlier, other)
		}
	}
	h.known, h.unusable = status.Archived, unusable
	listed := make(map[Object]bool)
	for _, each := range append(earlier, h) {
		if err := each.inspect(ctx, k.store, k.manifests); err != nil {
			return nil, nil, err
		}
		for _, s := range each.Snapshots {
			listed[Object{s.name + manifest, s.size}] = true
		}
	}
	maps.DeleteFunc(k.manifests, func(o Object, _ summary) bool { return !listed[o] })
	k.report(h)
	return h, earlier, nil
}

// report publishes what a history lacks.
func (k *keeper) report(h *History) {
	newest, missing := raft.Index(0), uint64(0)
	if n := len(h.Snapshots); n > 0 {
		newest = h.Snapshots[n-1].Index
	}
	emptied := newest == 0 && k.snapshot != 0 && epochNumber(h.Epoch) <= epochNumber(k.surveyed)
	k.surveyed = h.Epoch
	if emptied {
		k.config.Logger.Error("the archive has lost all snapshots, and begins again: check whether it was emptied or unmounted")
		k.config.Witness.Emptied()
	}
	if newest != k.snapshot {
		k.snapshot, k.executed = newest, k.config.Source.Executed()
	}
	gaps := h.Gaps()
	for _, g := range gaps {
		missing += uint64(g.Last-g.First) + 1
	}
	if missing > k.current().Missing {
		k.config.Logger.Error("the archive has gaps", "gaps", fmt.Sprint(gaps))
	}
	k.config.Witness.Lacks(h.Epoch, gaps, h.end())
	isRestorable := k.isRestorable(h)
	k.update(func(s *Status) {
		if s.Verified, s.Missing, s.Restorable = h.Verified, missing, isRestorable && !s.recheck; emptied {
			s.Gaps, s.LastGap = s.Gaps+1, time.Now()
		}
	})
}

// needsSnapshot reports whether a snapshot is due: because the newest entry cannot be restored, so that a restore needs no
// program with an older execution version, or because a restore would take too long.
func (k *keeper) needsSnapshot(h *History) bool {
	p, err := h.plan(Target{})
	if err != nil || p.base().Index < k.required(h) || k.hasEscapedCheck(p.base()) {
		return true
	}
	chain, now := k.config.Source.Applied()
	if p.base().Index >= chain.Index {
		return false
	}
	age, replay := now.Sub(p.base().Time), k.config.Source.Executed()-k.executed
	return p.base().execution != k.execution || age >= min(fullInterval, k.config.Keep) ||
		age >= k.config.SnapshotInterval && replay >= longestReplay
}

// hasEscapedCheck reports whether a consistency check after a snapshot may have missed the files of which it was taken.
// If they were wrong, but were replaced with their machine or disk, no node reports a healing.
func (k *keeper) hasEscapedCheck(s Snapshot) bool {
	return s.Index < k.compared && (s.name != k.taken || k.config.Member.Generation() != k.generation)
}

func (k *keeper) uploadSnapshot(ctx context.Context, h *History) error {
	var node raft.ID
	var generation string
	if member := k.config.Member; member != nil {
		node, generation = member.ID(), member.Generation()
		if chain, _ := k.config.Source.Applied(); chain.Index < k.required(h) { // the cluster is idle
			if err := member.Advance(ctx); err != nil {
				return err
			}
		}
	}
	k.restoreKey.Store(nil)
	if err := k.storeRestoreKey(ctx); err != nil {
		return err
	}
	began := time.Now()
	reader, err := snapshotOf(ctx, k.config.Source)
	if err != nil {
		return err
	}
	defer reader.Close()
	image, is := reader.(*snapshot.Image)
	if !is {
		return fmt.Errorf("unexpected type %T", reader)
	}
	index := image.Meta().Applied.Index
	_, at := k.config.Source.Applied()
	if err := k.shipper.catchUp(ctx); err != nil { // a snapshot beyond the end of the log would follow a gap
		return err
	}
	if h.Epoch != k.epoch() {
		return errNotWriting
	}
	parent := h.parentOf(index, at)
	name := func() string { return objectName(h.prefix(), snapshotDir, index, parent.Index, at) + "/" }
	for slices.ContainsFunc(h.Snapshots, func(s Snapshot) bool { return s.name == name() }) {
		at = at.Add(time.Millisecond) // objects never change, so an unusable snapshot is replaced under another name
	}
	w := snapshotWriter{store: k.store, parent: parent.name, name: name(), node: node}
	err = w.write(ctx, image, &k.config.Program, k.execution)
	k.update(func(s *Status) { s.Uploaded += w.bytes })
	if err == nil {
		k.taken, k.generation = w.name, generation
		k.config.Logger.Info("archived a snapshot", "index", uint64(index), "bytes", image.Meta().Size, "uploaded", w.bytes, "dur", time.Since(began))
	}
	return err
}

// tidy deletes what is no longer needed and merges small objects. It deletes first, so that a store that refuses this gets no
// further copies. If it reads a damaged object that the newest entry needs, a snapshot follows.
func (k *keeper) tidy(ctx context.Context, h *History, earlier []*History) error {
	if err := k.dropDamagedMarkers(ctx, append(earlier, h)); err != nil {
		return err
	}
	_, now := k.applied()
	r := retention{store: k.store, checker: newChecker(k.store, &k.config.Program), now: now,
		horizon: horizon(append(earlier, h), now, k.keep(ctx))}
	err := r.apply(ctx, h, earlier)
	if err != nil {
		err = fmt.Errorf("deleting old objects of the archive: %w", err)
	} else if err = k.merger.merge(ctx, h, r.checker, now); err != nil {
		err = fmt.Errorf("merging objects of the archive: %w", err)
	}
	if len(h.unusable) == 0 {
		return err
	}
	for _, damage := range h.damage() {
		k.config.Logger.Error("an object of the archive is unusable: run `rsqld archive verify`", "err", damage)
	}
	if _, _, failed := k.secure(ctx, h.unusable); failed != nil {
		return failed
	}
	return err
}

// forEver is a retention under which nothing expires.
const forEver = 100 * 365 * day

// keep returns the longest retention of all members, so that an election never shortens it.
func (k *keeper) keep(ctx context.Context) time.Duration {
	others, err := k.config.Witness.LongestKeep(ctx)
	if err != nil {
		k.config.Logger.Info("nothing in the archive expires for now", "err", err)
		return forEver
	}
	if others > k.config.Keep {
		k.config.Logger.Warn("another member has a longer --archive-keep, which applies: give all the same value",
			"own", k.config.Keep, "longest", others)
	}
	return max(others, k.config.Keep)
}

// dropDamagedMarkers deletes the markers that are damaged, so that their names can be written again.
func (k *keeper) dropDamagedMarkers(ctx context.Context, histories []*History) error {
	for _, h := range histories {
		for _, name := range h.damagedMarkers() {
			k.config.Logger.Error("a marker of the archive is damaged, and is deleted: run `rsqld archive verify`", "err", h.rejected[name])
			if err := k.store.Delete(ctx, name); err != nil {
				return fmt.Errorf("deleting the damaged marker %s: %w", name, err)
			}
			delete(h.rejected, name)
		}
	}
	return nil
}
