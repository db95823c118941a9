package archive

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// The names of the objects contain everything that is needed to plan a restore:
//
//	cluster, whose content is CLUSTER
//	restore-key/AUTHORITY/HASH             see restorekey.go
//	CLUSTER/writer/NUMBER                  see writer.go
//	CLUSTER/EPOCH/log/FIRST-LAST-TIME
//	CLUSTER/EPOCH/catalog/FIRST-LAST-TIME  an excerpt of the log, see catalog.go
//	CLUSTER/EPOCH/snapshot/INDEX-PARENT-TIME/manifest, outline-N and part-N
//	CLUSTER/EPOCH/healed/FIRST-LAST-TIME-NODE-DATABASE, see healing.go
//	CLUSTER/EPOCH/begin/INDEX-0-TIME       the first: where the history began; the last: earlier moments have expired
//	CLUSTER/EPOCH/current/INDEX-0-TIME     INDEX was the newest entry at TIME
//	CLUSTER/EPOCH/verified/INDEX-0-TIME    a restore up to INDEX succeeded at TIME
//
// The numbers have 16 hexadecimal digits. TIME is a cluster time in milliseconds that is not before any entry up to LAST
// or INDEX. Only applied entries are stored. Objects of several leaders may overlap, but never contradict each other.
// The last three kinds are markers (marker.go), and an archive need not have any. Readers ignore unknown kinds.

const (
	logDir      = "/log/"
	catalogDir  = "/catalog/"
	snapshotDir = "/snapshot/"
	beginDir    = "/begin/"
	currentDir  = "/current/"
	verifiedDir = "/verified/"
	healedDir   = "/healed/"
	writerDir   = "/writer/"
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

// Snapshot is a copy of all databases.
type Snapshot struct {
	Index raft.Index
	// Parent is the index of the snapshot whose content this one changes, or 0.
	Parent raft.Index
	Time   time.Time
	name   string // with a slash at its end
	size   int64  // of the manifest
	// execution is the execution version in use, and node the author. They are known after History.Inspect.
	execution uint32
	node      uint64
}

// History is what an archive contains of one epoch of a cluster. An epoch begins with the cluster, with a recovery,
// or with a leader whose log does not continue the archive.
type History struct {
	Cluster, Epoch string
	// Snapshots and Log are sorted by index.
	Snapshots []Snapshot
	Log       []Span
	Bytes     int64 // total size of the objects
	// Verified is the last time at which a complete restore has succeeded, or zero.
	Verified time.Time

	// excerpts are the spans in catalogDir.
	excerpts []Span
	healings []healing
	// The markers are sorted by index and time.
	begins, currents, verifications []marker
	// rejected contains the markers that are damaged or have an unknown key, and the errors. They state nothing.
	rejected map[string]error
	// incomplete contains the names of snapshots without a manifest, and their times. Their upload was interrupted, or is not
	// finished.
	incomplete map[string]time.Time
	// files contains the names of the parts and outlines of snapshots.
	files map[string]bool
	// unusable contains the names of the spans and snapshots that were found damaged or missing, and the errors.
	unusable map[string]error
	// known is the newest entry of an earlier listing. It still counts if its object is gone.
	known raft.Index
}

// Read returns the histories in a store, the one of the newest epoch last.
func Read(ctx context.Context, store Store) ([]History, error) { return read(ctx, store, "") }

// read returns the histories below a prefix. A listing is not atomic, so during a merge it can miss both the new object and the
// old ones. A gap is therefore confirmed by another listing, and so is a marker that has vanished.
func read(ctx context.Context, store Store, prefix string) ([]History, error) {
	const mostListings = 5
	var before []string
	for listings := 1; ; listings++ {
		objects, err := store.List(ctx, prefix)
		if err != nil {
			return nil, fmt.Errorf("listing the archive: %w", err)
		}
		histories := historiesOf(objects)
		var gaps []string
		for i := range histories {
			vanished, err := histories[i].checkDecisiveMarkers(ctx, store)
			if err != nil {
				return nil, err
			}
			gaps = append(gaps, vanished...)
			for _, g := range histories[i].Gaps() {
				gaps = append(gaps, fmt.Sprint(histories[i].Epoch, " ", g.First))
			}
		}
		if len(gaps) == 0 || slices.Equal(gaps, before) || listings == mostListings {
			return histories, nil
		}
		before = gaps
	}
}

// readEpoch returns one history, which is empty if the store has no object of it.
func readEpoch(ctx context.Context, store Store, cluster, epoch string) (*History, error) {
	histories, err := read(ctx, store, cluster+"/"+epoch+"/")
	if err != nil || len(histories) == 0 {
		return &History{Cluster: cluster, Epoch: epoch}, err
	}
	return &histories[0], nil
}

func historiesOf(objects []Object) (histories []History) {
	for _, o := range objects {
		parts := strings.SplitN(o.Name, "/", 4)
		if !historyName.MatchString(o.Name) {
			continue // not an object of a history
		}
		i := slices.IndexFunc(histories, func(h History) bool { return h.Cluster == parts[0] && h.Epoch == parts[1] })
		if i < 0 {
			i = len(histories)
			histories = append(histories, History{Cluster: parts[0], Epoch: parts[1], incomplete: make(map[string]time.Time), files: make(map[string]bool)})
		}
		histories[i].add(o, parts[2], parts[3])
	}
	for i := range histories {
		histories[i].sort()
	}
	slices.SortStableFunc(histories, func(a, b History) int {
		return cmp.Or(cmp.Compare(epochNumber(a.Epoch), epochNumber(b.Epoch)), a.newest().Compare(b.newest()))
	})
	return histories
}

func (h *History) prefix() string { return h.Cluster + "/" + h.Epoch }

// historyName matches the objects of a history. Other programs leave files such as Thumbs.db or NAME.partial
// in an archive, which must not count as damaged objects.
var historyName = regexp.MustCompile(strings.ReplaceAll(`^[^/]*/[^/]*/`+
	`((log|catalog|begin|current|verified)/N-N-N|healed/N-N-N-N-N|snapshot/N-N-N/(manifest|part-N|outline-N))$`,
	"N", "-?[0-9a-f]+"))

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
	case kind == "log":
		h.Log = append(h.Log, Span{a, b, at, o.Name, o.Size})
	case kind == "catalog":
		h.excerpts = append(h.excerpts, Span{a, b, at, o.Name, o.Size})
	case kind == "healed":
		h.healings = append(h.healings, healing{first: a, last: b, name: o.Name})
	case kind == "begin":
		h.begins = append(h.begins, marker{a, at, o.Name})
	case kind == "current":
		h.currents = append(h.currents, marker{a, at, o.Name})
	case kind == "verified":
		h.verifications = append(h.verifications, marker{a, at, o.Name})
		h.Verified = later(h.Verified, at)
	case kind == "snapshot" && file == manifest:
		h.Snapshots = append(h.Snapshots, Snapshot{Index: a, Parent: b, Time: at, name: strings.TrimSuffix(o.Name, manifest), size: o.Size})
	case kind == "snapshot":
		h.incomplete[strings.TrimSuffix(o.Name, file)], h.files[o.Name] = at, true
	}
}

func (h *History) sort() {
	slices.SortFunc(h.Log, func(a, b Span) int {
		return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(b.Last, a.Last), cmp.Compare(a.name, b.name))
	})
	for _, markers := range [][]marker{h.begins, h.currents, h.verifications} {
		slices.SortFunc(markers, func(a, b marker) int { return cmp.Or(cmp.Compare(a.index, b.index), a.time.Compare(b.time)) })
	}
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
	slices.SortFunc(stamps, func(a, b stamp) int { return cmp.Or(cmp.Compare(b.index, a.index), b.time.Compare(*a.time)) })
	return stamps
}

// newest returns the time of the newest object.
func (h *History) newest() (t time.Time) {
	if n := len(h.currents); n > 0 {
		t = h.currents[n-1].time
	}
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

// objectName returns the name of an object of the kind dir, with two indexes and a time.
func objectName(prefix, dir string, a, b raft.Index, at time.Time) string {
	return fmt.Sprintf("%s%s%016x-%016x-%016x", prefix, dir, uint64(a), uint64(b), milliseconds(at))
}

// milliseconds rounds up, so that the result is not before any entry.
func milliseconds(t time.Time) int64 { return t.Add(time.Millisecond - 1).UnixMilli() }
