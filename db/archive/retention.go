package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/archive/archivepb"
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

// daily reports whether a snapshot is complete, or has a complete or daily parent of an earlier day.
func (h *History) daily(s Snapshot) bool {
	if s.Parent == 0 {
		return true
	}
	i := slices.IndexFunc(h.Snapshots, func(p Snapshot) bool { return p.Index == s.Parent })
	return i >= 0 && s.Time.Sub(h.Snapshots[i].Time) >= day && h.daily(h.Snapshots[i])
}

// parentOf returns the parent of a new snapshot, which is zero for a complete one.
func (h *History) parentOf(index raft.Index, now time.Time) Snapshot {
	var newest, lastDaily, lastFull Snapshot
	for _, s := range h.Snapshots {
		if s.Index >= index || h.lineage(s) == nil {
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

// tidy merges small objects and deletes what is no longer needed.
func (u *Uploader) tidy(ctx context.Context) error {
	h, err := u.history(ctx)
	if err != nil {
		return err
	}
	_, now := u.config.Source.Applied()
	mergeErr := u.merge(ctx, h, now)
	if mergeErr != nil {
		mergeErr = fmt.Errorf("merging objects of the archive: %w", mergeErr)
	}
	h.skipPauses(now)
	for _, name := range h.expired(now, u.config.Keep) {
		objects, err := []Object{{Name: name}}, error(nil)
		if strings.HasSuffix(name, "/") {
			objects, err = u.config.Store.List(ctx, name)
		}
		// The manifest is the first object in the order of names, so a snapshot is incomplete before its parts are missing.
		for _, o := range objects {
			err = errors.Join(err, u.config.Store.Delete(ctx, o.Name))
		}
		if err != nil {
			return errors.Join(mergeErr, fmt.Errorf("deleting old objects of the archive: %w", err))
		}
	}
	return mergeErr
}

// skipPauses shifts the times of old objects, so that a day or more without objects counts as one day. If the clock of the
// cluster is suddenly years ahead, no object expires because of that.
func (h *History) skipPauses(now time.Time) {
	shift := time.Duration(0)
	next := now
	for _, s := range h.stamps() {
		at := *s.time
		shift += max(next.Sub(at)-day, 0)
		next, *s.time = at, at.Add(shift)
	}
}

// expired returns the names of objects that are not needed to restore a moment after now-keep. Those of snapshots end with
// a slash.
func (h *History) expired(now time.Time, keep time.Duration) (names []string) {
	oldest := slices.IndexFunc(h.Snapshots, func(s Snapshot) bool { return !s.Time.Before(now.Add(-keep)) })
	if oldest < 0 {
		oldest = len(h.Snapshots)
	}
	oldest = max(oldest-1, 0) // the moments before the first snapshot within keep need the one before it
	for oldest > 0 && !h.daily(h.Snapshots[oldest]) && now.Sub(h.Snapshots[oldest].Time) >= shortKeep {
		oldest--
	}
	needed := make(map[raft.Index]bool)
	for i, s := range h.Snapshots {
		if i >= oldest && (h.daily(s) || now.Sub(s.Time) < shortKeep) {
			for _, p := range h.lineage(s) {
				needed[p.Index] = true
			}
		}
	}
	for _, s := range h.Snapshots {
		if !needed[s.Index] {
			names = append(names, s.name)
		}
	}
	for _, s := range h.Log {
		if oldest < len(h.Snapshots) && s.Last <= h.Snapshots[oldest].Index {
			names = append(names, s.name)
		}
	}
	for name, at := range h.incomplete {
		if now.Sub(at) >= shortKeep {
			names = append(names, name)
		}
	}
	return names
}

// mergeAge is the minimum age of entries that are merged. Younger ones may still be written by two leaders.
const mergeAge = 10 * time.Minute

// merge replaces consecutive small objects of a day by larger ones, because a store lists objects one by one and charges for each. Objects of
// several days would expire late.
func (u *Uploader) merge(ctx context.Context, h *History, now time.Time) error {
	var group []Span
	size := int64(0)
	for _, s := range h.Log {
		keep := s.size >= partBytes/4 || now.Sub(s.Time) < mergeAge
		if keep || len(group) > 0 && (s.First != group[len(group)-1].Last+1 || !s.Time.Truncate(day).Equal(group[0].Time.Truncate(day))) {
			if err := u.replace(ctx, group); err != nil {
				return err
			}
			group, size = nil, 0
			if keep {
				continue
			}
		}
		group = append(group, s)
		if size += s.size; size >= partBytes/2 {
			if err := u.replace(ctx, group); err != nil {
				return err
			}
			group, size = nil, 0
		}
	}
	return u.replace(ctx, group)
}

// replace stores the entries of several objects in one, and deletes them. It leaves out objects at the beginning that are
// larger than all following ones together. Otherwise a growing object would be stored again every hour.
func (u *Uploader) replace(ctx context.Context, spans []Span) error {
	size := int64(0)
	for _, s := range spans {
		size += s.size
	}
	for len(spans) > 0 && spans[0].size > size-spans[0].size {
		size -= spans[0].size
		spans = spans[1:]
	}
	if len(spans) < 2 {
		return nil
	}
	var all archivepb.Log
	at := time.Time{}
	for _, s := range spans {
		var m archivepb.Log
		if err := get(ctx, u.config.Store, s.name, &m); err != nil {
			return err
		}
		at = later(at, s.Time)
		all.Origin, all.Chain, all.Entries = m.Origin, m.Chain, append(all.Entries, m.Entries...)
	}
	all.First = uint64(spans[0].First)
	n, err := put(ctx, u.config.Store, objectName(u.prefix(), logDir, spans[0].First, spans[len(spans)-1].Last, at), &all)
	u.update(func(s *Status) { s.Uploaded += int64(n) })
	for _, s := range spans {
		if err == nil {
			err = u.config.Store.Delete(ctx, s.name)
		}
	}
	return err
}
