package archive

import (
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// This file contains what the simulation demands. It reads the names of objects by itself, and takes no fact from a History.

// numbers returns the numbers in the name of an object.
func (w *world) numbers(name string) (a, b raft.Index, at time.Time) {
	var milliseconds int64
	if _, err := fmt.Sscanf(strings.Split(name, "/")[3], "%x-%x-%x", &a, &b, &milliseconds); err != nil {
		w.Fatalf("%s: %v", name, err)
	}
	return a, b, time.UnixMilli(milliseconds)
}

// highest returns the highest index in the names of the spans, markers or manifests in some directories of an epoch.
func (w *world) highest(e *era, dirs ...string) (highest raft.Index) {
	for _, dir := range dirs {
		for _, name := range w.bucket.names("c/" + e.name + dir) {
			if a, b, _ := w.numbers(name); dir != snapshotDir || path.Base(name) == manifest {
				highest = max(highest, a, b)
			}
		}
	}
	return highest
}

func (w *world) restorer(store Store) *Restorer {
	return &Restorer{Store: store, Dir: w.TempDir(), Logger: slog.New(slog.DiscardHandler)}
}

// restore restores a target as the command does, from one epoch if only is not nil. If it succeeds, the rows must be those of the model.
func (w *world) restore(store Store, only *era, t Target) error {
	ends := make(map[*era]raft.Index)
	var newest *era
	for _, e := range w.eras {
		if ends[e] = w.highest(e, logDir, snapshotDir, currentDir); ends[e] > 0 {
			newest = e
		}
	}
	histories, err := Read(w.Context(), store)
	if err != nil {
		return err
	}
	h, err := Find(slices.DeleteFunc(histories, func(h History) bool { return only != nil && h.Epoch != only.name }), t)
	if err != nil {
		return err
	}
	restored, err := w.restorer(store).RestoreSet(w.Context(), h, t)
	if err != nil {
		return err
	}
	defer restored.Close()
	from := w.eras[slices.IndexFunc(w.eras, func(e *era) bool { return e.name == h.Epoch })]
	want := from.at(Target{Index: t.Index})
	switch {
	case t.byTime():
		want = w.eraAt(t.Time).at(t)
	case t.Index == 0:
		if want = from.at(Target{Index: restored.Applied()}); newest != nil && (from.began.Before(newest.began) || restored.Applied() < ends[from]) {
			w.Errorf("the newest state is entry %d of epoch %s, but the archive has entry %d of epoch %s", restored.Applied(), from.name, ends[newest], newest.name)
		}
	}
	if got := rowsOf(w.T, restored); got != want.String() || restored.Applied() != want.index {
		w.Errorf("%+v restores entry %d of epoch %s with %v, want entry %d with %v", t, restored.Applied(), from.name, got, want.index, want)
	}
	return nil
}

// at returns the state at a target.
func (e *era) at(t Target) (last state) {
	for _, s := range e.states {
		if t.byTime() && !s.time.After(t.Time) || s.index <= t.Index {
			last = s
		}
	}
	return last
}

func (w *world) eraAt(t time.Time) (last *era) {
	for _, e := range w.eras {
		if last == nil || !e.began.After(t) {
			last = e
		}
	}
	return last
}

// probe restores a random moment, sometimes so slowly that the leader merges and deletes objects meanwhile.
func (w *world) probe() {
	var store Store = w.bucket
	if w.random.IntN(3) == 0 {
		w.write()
		store = remote{w.bucket, time.Hour}
	}
	e := w.eras[w.random.IntN(len(w.eras))]
	recent := e.states[max(0, len(e.states)-1-w.random.IntN(60))]
	targets := []Target{{}, {Index: recent.index}, {Time: recent.time}, {Time: time.Now().Add(-w.upTo(w.keep + 2*day))}}
	err := w.restore(store, nil, targets[w.random.IntN(len(targets))])
	if err != nil && !errors.Is(err, ErrNoSuchMoment) && !errors.Is(err, errStore) {
		w.Errorf("a restore fails with an unexpected error: %v", err)
	}
}

// harm loses or damages an object, or loses all. The next check must report it, unless no moment depends on it.
func (w *world) harm() {
	w.harmed = true
	names := w.bucket.names("c/" + w.era().name + []string{logDir, logDir, snapshotDir}[w.random.IntN(3)])
	if len(names) == 0 {
		return
	}
	name := names[len(names)-1-w.random.IntN(min(len(names), 1+w.random.IntN(20)))]
	unfinished := kindOf(name) == "snapshot" && len(w.bucket.names(path.Dir(name)+"/"+manifest)) == 0
	switch dice := w.random.IntN(10); {
	case dice == 0:
		w.remove(w.bucket.names("")...)
	case dice < 4:
		w.bucket.flip(name)
		if err := w.restorer(w.bucket).Check(w.Context()); !unfinished && !(errors.Is(err, ErrDamaged) && strings.Contains(err.Error(), path.Dir(name))) {
			w.Errorf("after the damage of %s, the check returns %v", name, err)
		}
	case !unfinished:
		w.lose(name)
	}
	_ = w.restore(w.bucket, nil, Target{}) // it may fail, but not return another state
}

func (w *world) remove(names ...string) {
	for _, name := range names {
		if err := w.bucket.Delete(w.Context(), name); err != nil {
			w.Fatal(err)
		}
	}
}

// lose removes an object. Then the check must fail, or its moment must be as restorable as before.
func (w *world) lose(name string) {
	e := w.era()
	index, last, _ := w.numbers(name)
	if kindOf(name) == "log" {
		index = last
	}
	moment := e.at(Target{Index: index})
	before := w.restore(w.bucket, e, Target{Index: index})
	w.remove(name)
	_ = w.restore(w.bucket, nil, Target{Time: moment.time}) // it may fail, but not return another state
	traced := w.highest(e, logDir, snapshotDir, currentDir) >= index && len(w.bucket.names("c/"+e.name+beginDir)) > 0
	if before != nil || !traced || time.Since(moment.time) > w.keep || w.restorer(w.bucket).Check(w.Context()) != nil {
		return
	}
	if err := w.restore(w.bucket, e, Target{Index: index}); err != nil {
		w.Errorf("the check passes without %s, but entry %d is lost: %v", name, index, err)
	}
}

// finish ends all faults, and removes damaged objects as the manual says. Then the archive must recover by itself.
func (w *world) finish() {
	var flipped []string
	w.bucket.locked(func() {
		w.bucket.weather = fair
		for name := range w.bucket.flipped {
			flipped = append(flipped, name)
		}
	})
	w.remove(flipped...)
	w.write()
	w.sleep(4 * simCheck)
	e := w.era()
	if err := w.restore(w.bucket, e, Target{Index: e.Set.Applied()}); err != nil {
		w.Errorf("the newest entry is not restored a day after the last fault: %v", err)
	}
	for i, m := range w.members {
		if s := m.uploader.Status(); s.Err != nil || time.Since(s.Current) > 2*simInterval || !w.harmed && s.Gaps+int(s.Missing) > 0 {
			w.Errorf("node %d has the status %+v", i, s)
		}
	}
	for i, old := range w.eras[:len(w.eras)-1] {
		if left := w.bucket.names("c/" + old.name + "/"); !w.harmed && len(left) > 0 && time.Since(w.eras[i+1].began) > w.keep+4*day {
			w.Errorf("epoch %s has expired, but %v remain", old.name, left)
		}
	}
	for _, e := range w.eras {
		w.checkEvents(e)
	}
	if !w.harmed {
		w.demandAll()
	}
}

// events returns the creations and drops according to the model.
func (e *era) events() (events []Event) {
	for i, after := range e.states[1:] {
		for _, name := range []string{"a", "b"} {
			if old, now := e.states[i].tables[name].database, after.tables[name].database; old != now {
				events = append(events, Event{after.index, after.time.UTC(), now == 0, max(old, now), name})
			}
		}
	}
	return events
}

// standsIn reports whether an event is a failed second drop of a database, and the archive has lost the first one or
// let it expire. Only then may it list an event that has not happened.
func (w *world) standsIn(e *era, event Event) bool {
	first, failed := w.repeated[event]
	if !failed || !w.harmed && first > w.highest(e, beginDir) {
		return false
	}
	return !slices.ContainsFunc(w.bucket.names("c/"+e.name+catalogDir), func(name string) bool {
		from, to, _ := w.numbers(name)
		return from <= first && first <= to
	})
}

// checkEvents demands that the archive lists only events that have happened, and all drops before which a moment remains.
func (w *world) checkEvents(e *era) {
	h, err := readEpoch(w.Context(), w.bucket, "c", e.name)
	if err != nil {
		w.Fatal(err)
	}
	listed, err := h.Events(w.Context(), w.bucket)
	if err != nil {
		w.Fatal(err)
	}
	happened := e.events()
	for _, event := range listed {
		if !slices.Contains(happened, event) && !w.standsIn(e, event) {
			w.Errorf("epoch %s lists %+v, which has not happened", e.name, event)
		}
	}
	if w.harmed {
		return
	}
	floor := w.highest(e, beginDir)
	for _, event := range happened {
		if event.Drop && floor > 0 && event.Index > floor && event.Index <= w.highest(e, logDir) && !slices.Contains(listed, event) {
			w.Errorf("epoch %s does not list %+v", e.name, event)
		}
	}
	for _, name := range w.bucket.names("c/" + e.name + catalogDir) {
		if _, last, _ := w.numbers(name); last < floor {
			w.Errorf("%s has expired, but remains", name)
		}
	}
}

// demandAll demands all moments that have not expired, from the first snapshot of each epoch to its last archived entry.
func (w *world) demandAll() {
	if err := w.restorer(w.bucket).Check(w.Context()); err != nil {
		w.Errorf("nothing was lost, but the check returns %v", err)
	}
	histories, err := Read(w.Context(), w.bucket)
	if err != nil {
		w.Fatal(err)
	}
	targets := []Target{{Time: time.Now().Add(-simCheck)}}
	for _, e := range w.eras {
		var first Snapshot
		w.locked(func() { first = w.first[e.name] })
		end := w.highest(e, logDir)
		for _, s := range e.states {
			if first.Index > 0 && s.index > first.Index && s.index < end && time.Since(s.time) < w.keep {
				targets = append(targets, Target{Time: s.time})
			}
		}
	}
	for i, t := range targets {
		_, err := Find(histories, t)
		if err == nil && (i < 2 || w.random.IntN(len(targets)) == 0) { // the newest, the oldest and about one more
			err = w.restore(w.bucket, nil, t)
		}
		if err != nil {
			w.Fatalf("nothing was lost, but %+v is not restored: %v", t, err)
		}
	}
}
