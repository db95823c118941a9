package archive

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// This file defines which moments can be restored. The state after an entry can be restored if a usable snapshot is at or
// before it, and usable spans contain all entries in between (History.reach). A time can be restored if, in addition, the
// archive shows that no further entry belongs to it. Ranges, Gaps, the plans of restores, the retention and the status of an
// Uploader all derive from reach.

// Target is the moment to restore: an index, a time, or the newest entry if both are zero.
type Target struct {
	Index raft.Index
	Time  time.Time
}

func (t Target) byTime() bool { return t.Index == 0 && !t.Time.IsZero() }

// ErrNoSuchMoment is wrapped by the error for a Target that an archive does not contain.
var ErrNoSuchMoment = errors.New("the archive does not contain this moment")

// plan contains the objects that restore the state after the entry last, and all states from the snapshot up to it.
type plan struct {
	snapshots []Snapshot // the complete one first
	log       []Span
	last      raft.Index
	// current is the latest marker which states that last was the newest entry, or zero.
	current marker
}

// base returns the snapshot at which the execution of entries begins.
func (p plan) base() Snapshot { return p.snapshots[len(p.snapshots)-1] }

// until returns the latest time that the plan covers.
func (p plan) until() time.Time {
	t := later(p.base().Time, p.current.time)
	if n := len(p.log); n > 0 {
		t = later(t, p.log[n-1].Time)
	}
	return t
}

// upTo returns the plan for an earlier entry.
func (p plan) upTo(last raft.Index) plan {
	end := 0
	if last > p.base().Index {
		end = 1 + slices.IndexFunc(p.log, func(s Span) bool { return s.Last >= last })
	}
	return plan{snapshots: p.snapshots, log: p.log[:end], last: last}
}

// reach returns the plan for the last entry that can be restored from a usable snapshot.
func (h *History) reach(s Snapshot) plan {
	p := plan{snapshots: h.lineage(s), log: h.after(s.Index), last: s.Index}
	if len(p.log) == 0 {
		p.log = h.after(s.Index - 1) // a span that ends with the snapshot can have a later time
	}
	if n := len(p.log); n > 0 {
		p.last = p.log[n-1].Last
	}
	for _, m := range h.currents {
		if m.index == p.last && h.unusable[m.name] == nil {
			p.current = m
		}
	}
	return p
}

// after returns usable spans with all consecutive entries after an index, up to the first one that is missing.
func (h *History) after(index raft.Index) (spans []Span) {
	for i := 0; i < len(h.Log); {
		best := -1
		for ; i < len(h.Log) && h.Log[i].First <= index+1; i++ {
			if s := h.Log[i]; s.Last > index && h.unusable[s.name] == nil && (best < 0 || s.Last > h.Log[best].Last) {
				best = i
			}
		}
		if best < 0 {
			return spans
		}
		spans = append(spans, h.Log[best])
		index = h.Log[best].Last
	}
	return spans
}

// plan selects the objects for a target. For a time, it extends to the end of the range, because only the entries tell which
// one is the last.
func (h *History) plan(t Target) (plan, error) {
	if t.Index == 0 && t.Time.IsZero() {
		t.Index = h.end()
	}
	for _, s := range slices.Backward(h.Snapshots) {
		if t.byTime() && s.Time.After(t.Time) || !t.byTime() && s.Index > t.Index || h.lineage(s) == nil {
			continue
		}
		switch p := h.reach(s); {
		case t.byTime() && !p.until().Before(t.Time):
			return p, nil
		case !t.byTime() && p.last >= t.Index:
			return p.upTo(t.Index), nil
		case t.byTime() && p.last >= h.end():
			return plan{}, unknownAfter(p.last, p.until())
		}
		break // earlier snapshots reach no further
	}
	return plan{}, fmt.Errorf("%w: %s", ErrNoSuchMoment, h.describe())
}

// unknownAfter returns the error for a time after the end of a range.
func unknownAfter(last raft.Index, until time.Time) error {
	return fmt.Errorf("%w: it is complete up to entry %d at %s, and later entries may be missing; --index %[2]d restores that state",
		ErrNoSuchMoment, last, until.UTC().Format(time.RFC3339Nano))
}

// end returns the newest entry of which the archive has a trace.
func (h *History) end() raft.Index {
	end := h.known
	for _, s := range h.Log {
		end = max(end, s.Last)
	}
	for _, s := range h.Snapshots {
		end = max(end, s.Index)
	}
	for _, m := range slices.Concat(h.currents, h.verifications) {
		end = max(end, m.index)
	}
	return end
}

// floor returns the oldest entry that has not expired, or 0 before the first snapshot. Without a marker, snapshots count as
// expired if they are parents of others and the log begins after the next one.
func (h *History) floor() (floor raft.Index) {
	if n := len(h.begins); n > 0 {
		return h.begins[n-1].index
	}
	for i, s := range h.Snapshots {
		isChild := func(c Snapshot) bool { return c.Parent == floor }
		if i > 0 && (len(h.Log) > 0 && h.Log[0].Last <= s.Index || !slices.ContainsFunc(h.Snapshots, isChild)) {
			break
		}
		floor = s.Index
	}
	return floor
}

// Range is a part of the history in which every entry can be restored.
type Range struct {
	First, Last raft.Index
	From, To    time.Time
}

// Ranges returns the parts of the history that can be restored. There is more than one if entries are missing or have expired.
func (h *History) Ranges() (ranges []Range) {
	for _, s := range h.usable() {
		if n := len(ranges); n > 0 && s.Index <= ranges[n-1].Last {
			continue
		}
		p := h.reach(s)
		ranges = append(ranges, Range{s.Index, p.last, s.Time, p.until()})
	}
	return ranges
}

// Gap is a sequence of entries that have not expired, but whose states cannot be restored.
type Gap struct {
	First, Last raft.Index
	// missing is the number of entries from First on that no usable span contains. If it is 0, a snapshot is missing.
	missing raft.Index
}

func (g Gap) String() string {
	text := entryRange(g.First, g.Last) + " cannot be restored: "
	if g.missing == 0 {
		return text + fmt.Sprintf("the snapshot of entry %d is missing or incomplete", g.First)
	}
	return text + "the log is missing " + entryRange(g.First, g.First+g.missing-1)
}

func entryRange(first, last raft.Index) string {
	if first == last {
		return fmt.Sprintf("entry %d", first)
	}
	return fmt.Sprintf("entries %d to %d", first, last)
}

// Gaps returns what the history should contain in addition to its Ranges.
func (h *History) Gaps() (gaps []Gap) {
	floor := h.floor()
	if floor == 0 {
		return nil
	}
	next, end := floor, h.end()
	for _, r := range append(h.Ranges(), Range{First: end + 1, Last: end}) {
		if r.First > next {
			g := Gap{First: next, Last: r.First - 1, missing: r.First - next}
			if i := slices.IndexFunc(h.Log, func(s Span) bool { return s.Last >= next && h.unusable[s.name] == nil }); i >= 0 {
				g.missing = min(g.missing, max(h.Log[i].First, next)-next)
			}
			if next == floor {
				g.missing = 0
			}
			gaps = append(gaps, g)
		}
		next = max(next, r.Last+1)
	}
	return gaps
}

// describe returns which moments the history contains, and which it lacks.
func (h *History) describe() string {
	var parts []string
	for _, r := range h.Ranges() {
		parts = append(parts, fmt.Sprintf("entries %d to %d (%s to %s)", r.First, r.Last, r.From.Format(time.RFC3339), r.To.Format(time.RFC3339)))
	}
	text := fmt.Sprintf("epoch %s has no usable snapshot", h.Epoch)
	if parts != nil {
		text = fmt.Sprintf("epoch %s contains %s", h.Epoch, strings.Join(parts, ", and "))
	}
	for _, g := range h.Gaps() {
		text += "; " + g.String()
	}
	return text
}

// Find returns the history that contains a target. An epoch ends where the next one begins, also if the next one lacks the target.
func Find(histories []History, t Target) (*History, error) {
	h := owner(histories, t)
	if h == nil {
		return nil, fmt.Errorf("%w: it is empty", ErrNoSuchMoment)
	}
	if _, err := h.plan(t); err != nil {
		return nil, h.withRejected(err)
	}
	return h, nil
}

// owner returns the newest history that began at or before a target, or else the oldest one.
func owner(histories []History, t Target) *History {
	for i := range slices.Backward(histories) {
		h := &histories[i]
		begun := func(index raft.Index, at time.Time) bool {
			return t.byTime() && !at.After(t.Time) || t.Index != 0 && index <= t.Index
		}
		if i == 0 || t.Index == 0 && t.Time.IsZero() ||
			slices.ContainsFunc(slices.Concat(h.begins, h.currents), func(m marker) bool { return begun(m.index, m.time) }) ||
			slices.ContainsFunc(h.Snapshots, func(s Snapshot) bool { return begun(s.Index, s.Time) }) ||
			slices.ContainsFunc(h.Log, func(s Span) bool { return begun(s.First, s.Time) }) {
			return h
		}
	}
	return nil
}

// Expected returns the time by which a running leader extends the history, if a target is a time after its end. Otherwise it
// returns zero.
func (h *History) Expected(t Target) time.Time {
	stamps, newest := h.stamps(), h.newest()
	if !t.byTime() || len(stamps) == 0 || !t.Time.After(newest) {
		return time.Time{}
	}
	const slack = 3 * defaultInterval
	return newest.Add(idlePause(newest.Sub(*stamps[0].time), defaultInterval) + slack)
}
