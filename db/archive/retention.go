package archive

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// horizon returns the oldest time that has not expired. A day or more without objects counts as one day, so that no object expires
// because the clock of the cluster is suddenly years ahead. The histories are sorted by their epochs.
func horizon(histories []*History, now time.Time, keep time.Duration) time.Time {
	for _, h := range slices.Backward(histories) {
		for _, s := range h.stamps() {
			pause := min(now.Sub(*s.time), day)
			if pause >= keep {
				return now.Add(-keep)
			}
			if pause > 0 {
				now, keep = *s.time, keep-pause
			}
		}
	}
	return now.Add(-keep)
}

// retention deletes the objects that no moment after the horizon needs. If other objects take their place in a restore, it reads
// these first. It marks moments as expired before it deletes them, so that an interruption leaves no Gap.
type retention struct {
	store        Store
	checker      *checker
	now, horizon time.Time
}

// apply applies the retention to the history of the leader and to those of earlier epochs.
func (r *retention) apply(ctx context.Context, h *History, earlier []*History) error {
	if err := r.trim(ctx, h); err != nil {
		return err
	}
	for _, old := range earlier {
		var err error
		if old.floor() > old.end() || old.newest().Before(r.horizon) {
			err = r.drop(ctx, old, h)
		} else {
			err = r.trim(ctx, old)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// trim deletes the old objects of a history.
func (r *retention) trim(ctx context.Context, h *History) error {
	if i := slices.IndexFunc(h.Snapshots, func(s Snapshot) bool { return s.Index == h.floor() }); i >= 0 && len(h.begins) == 0 {
		if err := r.begin(ctx, h, h.Snapshots[i].Index, h.Snapshots[i].Time); err != nil {
			return err
		}
	}
	for _, step := range []func(context.Context, *History) error{r.sweep, r.advance, r.sweep, r.thin} {
		err := step(ctx, h)
		for h.exclude(err) { // the step decides again without this object
			err = step(ctx, h)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// begin marks the moments before an index as expired.
func (r *retention) begin(ctx context.Context, h *History, index raft.Index, at time.Time) error {
	m, err := putMarker(ctx, r.store, h.prefix(), beginDir, index, at)
	if err == nil {
		h.begins = append(h.begins, m)
	}
	return err
}

// advance lets the moments before the last snapshot before the horizon expire. A suspect one does not count,
// because restores may need the one before it.
func (r *retention) advance(ctx context.Context, h *History) error {
	floor := h.floor()
	for _, s := range slices.Backward(h.usable()) {
		if s.Index <= floor || s.Time.After(r.horizon) || h.isSuspect(s) {
			continue
		}
		before, _ := h.plan(Target{Index: floor}) // without a plan, the whole lineage is read
		if err := r.checker.plan(ctx, plan{snapshots: without(h.lineage(s), before.snapshots)}); err != nil {
			return err
		}
		return r.begin(ctx, h, s.Index, s.Time)
	}
	return nil
}

func without(snapshots, others []Snapshot) []Snapshot {
	return slices.DeleteFunc(slices.Clone(snapshots), func(s Snapshot) bool { return slices.Contains(others, s) })
}

// sweep deletes what no restore uses: objects of expired moments, abandoned uploads, and markers that others supersede.
func (r *retention) sweep(ctx context.Context, h *History) error {
	var names []string
	for _, markers := range [][]marker{h.currents, h.verifications, h.begins[min(1, len(h.begins)):]} {
		for _, m := range markers[:max(len(markers)-1, 0)] {
			names = append(names, m.name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(h.incomplete)) {
		if r.now.Sub(h.incomplete[name]) >= shortKeep {
			names = append(names, name)
		}
	}
	for _, g := range h.healings {
		if h.hasOutlived(g.last) {
			names = append(names, g.name)
		}
	}
	if floor := h.floor(); slices.ContainsFunc(h.usable(), func(s Snapshot) bool { return s.Index == floor }) {
		names = append(names, namesOf(h.unneeded(func(s Snapshot) bool { return s.Index >= floor }))...)
		for _, s := range slices.Concat(h.excerpts, h.Log) {
			if s.Last < floor {
				names = append(names, s.name)
			}
		}
	}
	return h.remove(ctx, r.store, names)
}

// unneeded returns the snapshots that are neither kept nor ancestors of a kept one, the newest first.
func (h *History) unneeded(kept func(Snapshot) bool) (snapshots []Snapshot) {
	parents := make(map[raft.Index]bool)
	for _, s := range slices.Backward(h.Snapshots) {
		if kept(s) || parents[s.Index] {
			parents[s.Parent] = true
		} else {
			snapshots = append(snapshots, s)
		}
	}
	return snapshots
}

func namesOf(snapshots []Snapshot) (names []string) {
	for _, s := range snapshots {
		names = append(names, s.name)
	}
	return names
}

// thin deletes the snapshots after shortKeep that only save time. The first one after a gap, after a healing or with
// another execution version remains, and so does the newest.
func (r *retention) thin(ctx context.Context, h *History) error {
	usable, floor := h.usable(), h.floor()
	replacements := make(map[string]plan)
	var kept plan
	for i, s := range usable {
		follows := func(g healing) bool { return kept.base().Index <= g.last && g.last < s.Index }
		if s.Index <= floor || s.Index > kept.last || i == len(usable)-1 || s.execution != kept.base().execution ||
			r.now.Sub(s.Time) < shortKeep || h.daily(s) || h.isSuspect(kept.base()) ||
			slices.ContainsFunc(h.healings, follows) {
			kept = h.reach(s)
			continue
		}
		p := kept.upTo(s.Index)
		p.snapshots = without(p.snapshots, h.lineage(s))
		replacements[s.name] = p
	}
	doomed := h.unneeded(func(s Snapshot) bool { return replacements[s.name].last == 0 })
	for _, s := range doomed {
		if err := r.checker.plan(ctx, replacements[s.name]); err != nil {
			return err
		}
	}
	return h.remove(ctx, r.store, namesOf(doomed))
}

// drop deletes the history of an earlier epoch, if that of the leader has a readable snapshot.
func (r *retention) drop(ctx context.Context, old, h *History) error {
	if old.floor() <= old.end() {
		p, err := h.plan(Target{})
		if err != nil {
			return nil // the keeper adds a snapshot first
		}
		if err := r.checker.plan(ctx, plan{snapshots: p.snapshots}); h.exclude(err) {
			return nil
		} else if err != nil {
			return err
		}
		if err := r.begin(ctx, old, old.end()+1, old.newest()); err != nil {
			return err
		}
	}
	var names []string
	for _, dir := range []string{snapshotDir, healedDir, catalogDir, logDir, currentDir, verifiedDir, beginDir} {
		names = append(names, old.prefix()+dir)
	}
	return old.remove(ctx, r.store, names)
}

// remove deletes objects from the store and from the history. A name with a slash at its end means all objects below it.
func (h *History) remove(ctx context.Context, store Store, names []string) error {
	if err := deleteAll(ctx, store, names); err != nil {
		return err
	}
	gone := make(map[string]bool)
	for _, name := range names {
		gone[name] = true
		delete(h.incomplete, name)
	}
	h.Snapshots = slices.DeleteFunc(h.Snapshots, func(s Snapshot) bool { return gone[s.name] })
	h.healings = slices.DeleteFunc(h.healings, func(g healing) bool { return gone[g.name] })
	h.Log = slices.DeleteFunc(h.Log, func(s Span) bool { return gone[s.name] })
	h.excerpts = slices.DeleteFunc(h.excerpts, func(s Span) bool { return gone[s.name] })
	for _, markers := range []*[]marker{&h.begins, &h.currents, &h.verifications} {
		*markers = slices.DeleteFunc(*markers, func(m marker) bool { return gone[m.name] })
	}
	return nil
}

func deleteAll(ctx context.Context, store Store, names []string) (err error) {
	for _, name := range names {
		objects := []Object{{Name: name}}
		if strings.HasSuffix(name, "/") {
			objects, err = store.List(ctx, name)
		}
		// The manifest is the first object in the order of names, so a snapshot is incomplete before its parts are missing.
		for i := 0; i < len(objects) && err == nil; i++ {
			err = store.Delete(ctx, objects[i].Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
