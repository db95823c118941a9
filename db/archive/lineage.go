package archive

import (
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// A snapshot contains only what has changed since its parent. There are three kinds:
//
//   - a complete one every fullInterval,
//   - a daily one, whose parent is the last complete or daily one,
//   - further ones, each with the last one of any kind as its parent.
//
// The further ones are deleted after shortKeep. Then a restore executes the entries of up to a day.
const (
	fullInterval = 7 * 24 * time.Hour
	day          = 24 * time.Hour
	shortKeep    = 2 * day
)

// lineage returns the snapshots from the complete one to s, or nil if one is missing or unusable.
func (h *History) lineage(s Snapshot) []Snapshot {
	if h.unusable[s.name] != nil {
		return nil
	}
	if s.Parent == 0 {
		return []Snapshot{s}
	}
	for _, p := range h.Snapshots {
		if p.Index != s.Parent || p.Index >= s.Index {
			continue
		}
		if above := h.lineage(p); above != nil {
			return append(above, s)
		}
	}
	return nil
}

// usable returns the snapshots that can be assembled.
func (h *History) usable() []Snapshot {
	return slices.DeleteFunc(slices.Clone(h.Snapshots), func(s Snapshot) bool { return h.lineage(s) == nil })
}

// daily reports whether a snapshot is complete, or has a complete or daily parent of an earlier day.
func (h *History) daily(s Snapshot) bool {
	lineage := h.lineage(s)
	for i := 1; i < len(lineage); i++ {
		if lineage[i].Time.Sub(lineage[i-1].Time) < day {
			return false
		}
	}
	return lineage != nil
}

// parentOf returns the parent of a new snapshot, which is zero for a complete one.
func (h *History) parentOf(index raft.Index, now time.Time) Snapshot {
	var newest, lastDaily, lastFull Snapshot
	for _, s := range h.usable() {
		if s.Index >= index || s.Index == newest.Index { // lineage uses the first of two with one index
			continue
		}
		newest = s
		if s.Parent == 0 {
			lastFull = s
		}
		if h.daily(s) {
			lastDaily = s
		}
	}
	switch {
	case lastFull.Index == 0 || now.Sub(lastFull.Time) >= fullInterval:
		return Snapshot{}
	case now.Sub(lastDaily.Time) >= day:
		return lastDaily
	}
	return newest
}
