package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/engine"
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
	// due is the time of the next check. A new execution version, a disputed entry and Status.recheck are reasons for
	// an earlier one.
	due       time.Time
	execution uint32
	disputed  raft.Index
	// err is the result of the last check, and pause the time after it if it has failed.
	err   error
	pause time.Duration
	// snapshot is the index of the newest snapshot, and executed the value of Source.Executed when this node first saw it.
	snapshot raft.Index
	executed time.Duration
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

// flush adds a snapshot if the newest entry cannot be restored without one.
func (k *keeper) flush(ctx context.Context) error {
	return k.locked(ctx, func() error {
		h, _, err := k.survey(ctx, nil)
		if err != nil {
			return err
		}
		k.noteDispute()
		if p, lacking := h.plan(Target{}); lacking == nil && p.base().Index >= k.disputed {
			return nil
		}
		k.execution = k.config.Source.Execution()
		if err := k.uploadSnapshot(ctx, h); err != nil {
			return fmt.Errorf("archiving a snapshot, without which the newest entries cannot be restored: %w", err)
		}
		_, _, err = k.survey(ctx, nil)
		return err
	})
}

func (k *keeper) checkIfDue(ctx context.Context) error {
	status, execution := k.current(), k.config.Source.Execution()
	if !k.config.Source.Leading() || status.Archived == 0 {
		k.due, k.err, k.pause = time.Time{}, nil, 0
		return nil
	}
	k.noteDispute()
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
	if errors.Is(err, engine.ErrReplaying) { // the store has not failed, and the next step tries again
		k.due, k.err = time.Time{}, nil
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

// noteDispute makes a check due if a further disputed entry is applied.
func (k *keeper) noteDispute() {
	if k.config.Disputed == nil {
		return
	}
	chain, _ := k.config.Source.Applied()
	if disputed := k.config.Disputed(); k.disputed < disputed && disputed <= chain.Index {
		k.disputed, k.due = disputed, time.Time{}
	}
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
	archived := k.current().Archived
	histories, err := read(ctx, k.store, k.config.Cluster+"/")
	if err != nil {
		return nil, nil, err
	}
	h = &History{Cluster: k.config.Cluster, Epoch: k.config.Epoch}
	for i := range histories {
		if other := &histories[i]; other.Epoch == h.Epoch {
			h = other
		} else if other.recoveries() < h.recoveries() {
			earlier = append(earlier, other)
		}
	}
	h.known, h.unusable = archived, unusable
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
	emptied := newest == 0 && k.snapshot != 0
	if emptied {
		k.config.Logger.Error("the archive has lost all snapshots, and begins again: check whether it was emptied or unmounted")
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
	_, err := h.plan(Target{})
	k.update(func(s *Status) {
		if s.Verified, s.Missing, s.restorable = h.Verified, missing, err == nil && !s.recheck; emptied {
			s.Gaps, s.LastGap = s.Gaps+1, time.Now()
		}
	})
}

// needsSnapshot reports whether a snapshot is due: because the newest entry cannot be restored, so that a restore needs no
// program with an older execution version, or because a restore would take too long.
func (k *keeper) needsSnapshot(h *History) bool {
	p, err := h.plan(Target{})
	if err != nil || p.base().Index < k.disputed {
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

func (k *keeper) uploadSnapshot(ctx context.Context, h *History) error {
	k.restoreKey.Store(nil)
	if err := k.storeRestoreKey(ctx); err != nil {
		return err
	}
	began := time.Now()
	reader, err := k.config.Source.Snapshot()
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
	parent := h.parentOf(index, at)
	name := func() string { return objectName(k.prefix(), snapshotDir, index, parent.Index, at) + "/" }
	for slices.ContainsFunc(h.Snapshots, func(s Snapshot) bool { return s.name == name() }) {
		at = at.Add(time.Millisecond) // objects never change, so an unusable snapshot is replaced under another name
	}
	w := snapshotWriter{store: k.store, parent: parent.name, name: name()}
	err = w.write(ctx, image, &k.config.Program, k.execution)
	k.update(func(s *Status) { s.Uploaded += w.bytes })
	if err == nil {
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
		horizon: horizon(append(earlier, h), now, k.config.Keep)}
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
