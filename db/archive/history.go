package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// The names of the objects contain everything that is needed to plan a restore:
//
//	cluster, whose content is CLUSTER
//	CLUSTER/EPOCH/log/FIRST-LAST-TIME
//	CLUSTER/EPOCH/snapshot/INDEX-PARENT-TIME/manifest, outline-N and part-N
//	CLUSTER/EPOCH/verified/INDEX-0-TIME
//
// The numbers have 16 hexadecimal digits. TIME is a cluster time in milliseconds that is not before any entry up to LAST
// or INDEX. Only applied entries are stored. Objects of several leaders may overlap, but never contradict each other.

const (
	logDir      = "/log/"
	snapshotDir = "/snapshot/"
	verifiedDir = "/verified/"
	manifest    = "manifest"
	ownerName   = "cluster"
)

// Span is an object with entries of the log.
type Span struct {
	First, Last raft.Index
	Time        time.Time
	name        string
	size        int64
}

// Snapshot is a copy of the database.
type Snapshot struct {
	Index raft.Index
	// Parent is the index of the snapshot whose content this one changes, or 0.
	Parent raft.Index
	Time   time.Time
	name   string // with a slash at its end
	size   int64
}

// History is what an archive contains of one epoch of a cluster. An epoch begins with the cluster or with a recovery.
type History struct {
	Cluster, Epoch string
	// Snapshots and Log are sorted by index.
	Snapshots []Snapshot
	Log       []Span
	Bytes     int64 // total size of the objects
	// Verified is the last time at which a complete restore has succeeded, or zero.
	Verified time.Time
	// incomplete contains the names of snapshots without a manifest, and their times. Their upload was interrupted, or is not
	// finished.
	incomplete map[string]time.Time
}

// Read returns the histories in a store, the one with the newest entry last.
func Read(ctx context.Context, store Store) ([]History, error) { return read(ctx, store, "") }

func read(ctx context.Context, store Store, prefix string) ([]History, error) {
	objects, err := store.List(ctx, prefix)
	if err != nil {
		return nil, fmt.Errorf("listing the archive: %w", err)
	}
	var histories []History
	for _, o := range objects {
		parts := strings.SplitN(o.Name, "/", 4)
		if len(parts) < 4 {
			continue // not an object of an archive
		}
		i := slices.IndexFunc(histories, func(h History) bool { return h.Cluster == parts[0] && h.Epoch == parts[1] })
		if i < 0 {
			i = len(histories)
			histories = append(histories, History{Cluster: parts[0], Epoch: parts[1], incomplete: make(map[string]time.Time)})
		}
		histories[i].add(o, parts[2], parts[3])
	}
	for i := range histories {
		histories[i].sort()
	}
	slices.SortStableFunc(histories, func(a, b History) int { return a.newest().Compare(b.newest()) })
	return histories, nil
}

// kindOf returns which kind of object has a name, or an empty string for another file.
func kindOf(name string) string {
	if parts := strings.SplitN(name, "/", 4); len(parts) == 4 {
		return parts[2]
	}
	return ""
}

// add adds an object. It ignores objects with other names.
func (h *History) add(o Object, kind, rest string) {
	h.Bytes += o.Size
	base, file, _ := strings.Cut(rest, "/")
	var a, b raft.Index
	var milliseconds int64
	if n, err := fmt.Sscanf(base, "%016x-%016x-%016x", &a, &b, &milliseconds); n != 3 || err != nil {
		return
	}
	at := time.UnixMilli(milliseconds).UTC()
	switch {
	case kind == "log" && file == "":
		h.Log = append(h.Log, Span{a, b, at, o.Name, o.Size})
	case kind == "verified":
		h.Verified = later(h.Verified, at)
	case kind == "snapshot" && file == manifest:
		h.Snapshots = append(h.Snapshots, Snapshot{a, b, at, strings.TrimSuffix(o.Name, manifest), o.Size})
	case kind == "snapshot":
		h.incomplete[strings.TrimSuffix(o.Name, file)] = at
	}
}

func (h *History) sort() {
	slices.SortFunc(h.Log, func(a, b Span) int { return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(b.Last, a.Last)) })
	slices.SortFunc(h.Snapshots, func(a, b Snapshot) int { return cmp.Or(cmp.Compare(a.Index, b.Index), a.Time.Compare(b.Time)) })
	for _, s := range h.Snapshots {
		delete(h.incomplete, s.name)
	}
	h.order()
}

// order makes the times increase with the indexes. They do not if the time of the cluster was set back. Then the objects
// before that count as ones of the later time, so that a Target with a time that occurred twice means the later one.
func (h *History) order() {
	stamps := h.stamps()
	for i, s := range stamps {
		if i > 0 && s.time.After(*stamps[i-1].time) {
			*s.time = *stamps[i-1].time
		}
	}
}

// stamp is the time of an object, and the index of the last entry before it.
type stamp struct {
	index raft.Index
	time  *time.Time
}

// stamps returns the times of all objects, the newest first.
func (h *History) stamps() (stamps []stamp) {
	for i := range h.Snapshots {
		stamps = append(stamps, stamp{h.Snapshots[i].Index, &h.Snapshots[i].Time})
	}
	for i := range h.Log {
		stamps = append(stamps, stamp{h.Log[i].Last, &h.Log[i].Time})
	}
	slices.SortFunc(stamps, func(a, b stamp) int { return cmp.Compare(b.index, a.index) })
	return stamps
}

// newest returns the time of the newest object.
func (h *History) newest() (t time.Time) {
	for _, s := range h.stamps() {
		t = later(t, *s.time)
	}
	return t
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Range is a part of the history in which every entry can be restored.
type Range struct {
	First, Last raft.Index
	From, To    time.Time
}

// Ranges returns the parts of the history that can be restored. There is more than one if entries could not be archived.
func (h *History) Ranges() (ranges []Range) {
	for _, s := range h.Snapshots {
		if n := len(ranges); n > 0 && s.Index <= ranges[n-1].Last {
			continue
		}
		r := Range{s.Index, s.Index, s.Time, s.Time}
		for _, span := range h.after(s.Index) {
			r.Last, r.To = span.Last, later(r.To, span.Time)
		}
		ranges = append(ranges, r)
	}
	return ranges
}

// after returns objects with all consecutive entries after an index, up to the first gap.
func (h *History) after(index raft.Index) (spans []Span) {
	for i := 0; i < len(h.Log); {
		best := -1
		for ; i < len(h.Log) && h.Log[i].First <= index+1; i++ {
			if h.Log[i].Last > index && (best < 0 || h.Log[i].Last > h.Log[best].Last) {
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

// Target is the moment to restore: an index, a time, or the newest entry if both are zero.
type Target struct {
	Index raft.Index
	Time  time.Time
}

// ErrNoSuchMoment is wrapped by the error for a Target that an archive does not contain.
var ErrNoSuchMoment = errors.New("the archive does not contain this moment")

// Find returns the newest history that contains a target. After a recovery, two histories can contain the same index.
func Find(histories []History, t Target) (*History, error) {
	var newest error
	for i := range slices.Backward(histories) {
		_, err := histories[i].plan(t)
		if err == nil {
			return &histories[i], nil
		}
		newest = cmp.Or(newest, err)
	}
	return nil, newest
}

// plan contains the objects that are needed for a restore.
type plan struct {
	snapshots []Snapshot // the complete one first
	log       []Span
}

// plan selects the objects for a target.
func (h *History) plan(t Target) (p plan, err error) {
	for _, s := range slices.Backward(h.Snapshots) {
		if t.Index != 0 && s.Index > t.Index || !t.Time.IsZero() && s.Time.After(t.Time) {
			continue
		}
		if p.snapshots = h.lineage(s); p.snapshots == nil {
			continue // its parent is missing
		}
		if s.Index == t.Index {
			return p, nil
		}
		p.log = h.after(s.Index)
		end := slices.IndexFunc(p.log, func(s Span) bool {
			return t.Index != 0 && s.Last >= t.Index || !t.Time.IsZero() && s.Time.After(t.Time)
		})
		if end >= 0 {
			for t.Index == 0 && end+1 < len(p.log) && p.log[end+1].Time.Equal(p.log[end].Time) { // see order
				end++
			}
			p.log = p.log[:end+1]
		}
		if end < 0 && (t.Index != 0 || !t.Time.IsZero() && h.continues(p)) {
			break
		}
		return p, nil
	}
	return plan{}, fmt.Errorf("%w: %s", ErrNoSuchMoment, h.describe())
}

// continues reports whether the archive has later entries than those of a plan, after a gap.
func (h *History) continues(p plan) bool {
	last := p.snapshots[len(p.snapshots)-1].Index
	if n := len(p.log); n > 0 {
		last = p.log[n-1].Last
	}
	return slices.ContainsFunc(h.stamps(), func(s stamp) bool { return s.index > last })
}

// lineage returns the snapshots from the complete one to s, or nil if one is missing.
func (h *History) lineage(s Snapshot) []Snapshot {
	all := []Snapshot{s}
	for s.Parent != 0 {
		i := slices.IndexFunc(h.Snapshots, func(p Snapshot) bool { return p.Index == s.Parent })
		if i < 0 || h.Snapshots[i].Index >= s.Index {
			return nil
		}
		s = h.Snapshots[i]
		all = append(all, s)
	}
	slices.Reverse(all)
	return all
}

// describe returns which moments the history contains.
func (h *History) describe() string {
	var parts []string
	for _, r := range h.Ranges() {
		parts = append(parts, fmt.Sprintf("entries %d to %d (%s to %s)", r.First, r.Last, r.From.Format(time.RFC3339), r.To.Format(time.RFC3339)))
	}
	if parts == nil {
		return "it has no snapshot yet"
	}
	return "it contains " + strings.Join(parts, ", and ")
}

// RecordVerification stores that a restore up to an index has succeeded. The metrics of the leader contain the time.
func RecordVerification(ctx context.Context, store Store, h *History, index raft.Index) error {
	return store.Put(ctx, objectName(h.Cluster+"/"+h.Epoch, verifiedDir, index, 0, time.Now()), []byte("ok\n"))
}

// objectName returns the name of an object of the kind dir, with two indexes and a time.
func objectName(prefix, dir string, a, b raft.Index, at time.Time) string {
	return fmt.Sprintf("%s%s%016x-%016x-%016x", prefix, dir, uint64(a), uint64(b), milliseconds(at))
}

// milliseconds rounds up, so that the result is not before any entry.
func milliseconds(t time.Time) int64 { return t.Add(time.Millisecond - 1).UnixMilli() }
