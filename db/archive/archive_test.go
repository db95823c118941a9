package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// epoch0 is the time of the first object in tests.
var epoch0 = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)

// leader is a Source with a log of empty entries, and without a database.
type leader struct {
	first, last raft.Index
	now         time.Time
}

func (l *leader) Leading() bool           { return true }
func (l *leader) Execution() uint32       { return 2 }
func (l *leader) Executed() time.Duration { return 0 }
func (l *leader) Applied() (model.Chain, time.Time) {
	return model.Chain{Index: l.last, Hash: uint64(l.last)}, l.now
}
func (l *leader) Snapshot() (raft.SnapshotReader, error) { return nil, errors.New("no database") }
func (l *leader) Entries(first, last raft.Index, _ int) (entries []raft.Entry, err error) {
	if first < l.first {
		return nil, wal.ErrCompacted
	}
	for ; first <= last; first++ {
		entries = append(entries, raft.Entry{ID: raft.EntryID{Term: 1, Index: first}, Data: []byte("x")})
	}
	return entries, nil
}

func newTestUploader(source Source) *Uploader {
	return NewUploader(Config{Store: memory{}, Source: source, Cluster: "c", Epoch: "0"})
}

// memory is a Store for one goroutine.
type memory map[string][]byte

func (m memory) Put(_ context.Context, name string, content []byte) error {
	if m[name] == nil {
		m[name] = content
	}
	return nil
}

func (m memory) Get(_ context.Context, name string) ([]byte, error) {
	if m[name] == nil {
		return nil, fs.ErrNotExist
	}
	return m[name], nil
}

func (m memory) List(_ context.Context, prefix string) (found []Object, err error) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if strings.HasPrefix(name, prefix) {
			found = append(found, Object{name, int64(len(m[name]))})
		}
	}
	return found, nil
}

func (m memory) Delete(_ context.Context, name string) error {
	delete(m, name)
	return nil
}

func historyOf(t *testing.T, u *Uploader) *History {
	t.Helper()
	h, err := readEpoch(t.Context(), u.config.Store, u.config.Cluster, u.config.Epoch)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// TestGap proves that the archive continues after entries that have left the log, and counts the gap.
func TestGap(t *testing.T) {
	l := &leader{first: 1, last: 5, now: epoch0}
	u := newTestUploader(l)
	upload := func() {
		t.Helper()
		l.now = l.now.Add(time.Minute)
		if err := u.shipper.step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	upload() // an empty archive begins after the applied entries, because a snapshot follows
	l.last = 8
	upload()
	l.first, l.last = 11, 12
	upload()
	l.last = 15
	upload()
	var got []string
	for _, s := range historyOf(t, u).Log {
		got = append(got, fmt.Sprintf("%d-%d", s.First, s.Last))
	}
	if s := u.Status(); strings.Join(got, " ") != "6-8 11-12 13-15" || s.Gaps != 1 || s.First != 11 || s.Archived != 15 {
		t.Errorf("the archive has %v, and the status is %+v", got, s)
	}
	// Another leader continues there.
	other := NewUploader(u.config)
	if err := other.shipper.step(t.Context()); err != nil || other.Status().Archived != 15 || other.Status().First != 11 {
		t.Errorf("another leader has the status %+v, %v", other.Status(), err)
	}
}

// TestOtherCluster proves that an archive accepts the objects of one cluster only, also in its next epoch.
func TestOtherCluster(t *testing.T) {
	u := newTestUploader(&leader{first: 1, last: 5, now: epoch0})
	for _, by := range []struct{ cluster, epoch, want string }{{"c", "0", ""}, {"other", "0", "belongs to cluster c"}, {"c", "1", ""}} {
		u.config.Cluster, u.config.Epoch = by.cluster, by.epoch
		err := NewUploader(u.config).shipper.step(t.Context())
		if err == nil != (by.want == "") || err != nil && !strings.Contains(err.Error(), by.want) {
			t.Errorf("cluster %s, epoch %s: %v", by.cluster, by.epoch, err)
		}
	}
	if objects, _ := u.config.Store.List(t.Context(), "other/"); len(objects) > 0 {
		t.Errorf("another cluster has stored %v", objects)
	}
}

// TestMerge proves that merged objects contain the same entries, and that young objects remain.
func TestMerge(t *testing.T) {
	l := &leader{first: 1, now: epoch0}
	u := newTestUploader(l)
	for i := range raft.Index(50) {
		l.last, l.now = 3*(i+1), l.now.Add(time.Minute)
		entries, _ := l.Entries(3*i+1, l.last, 0)
		chain, at := l.Applied()
		if err := u.shipper.put(t.Context(), entries, chain, at); err != nil {
			t.Fatal(err)
		}
	}
	if err := u.keeper.tidy(t.Context(), historyOf(t, u), nil); err != nil {
		t.Fatal(err)
	}
	h := historyOf(t, u)
	if len(h.Log) != 11 || h.Log[0].First != 1 || h.Log[0].Last != 120 {
		t.Errorf("after merging, the objects are %+v", h.Log)
	}
	next := raft.Index(1)
	for _, s := range h.Log {
		var m archivepb.Log
		if err := get(t.Context(), u.config.Store, s.name, &m); err != nil {
			t.Fatal(err)
		}
		for _, e := range entriesOf(&m) {
			if e.ID.Index != next || string(e.Data) != "x" {
				t.Fatalf("entry %v follows %d", e.ID, next-1)
			}
			next++
		}
		if m.Chain != uint64(s.Last) {
			t.Errorf("the chain after %d is %d", s.Last, m.Chain)
		}
	}
	if next != 151 {
		t.Errorf("the entries end at %d", next-1)
	}
}

// TestExpiry simulates 60 days of hourly snapshots. Every moment of the last 30 days must remain, with few snapshots.
func TestExpiry(t *testing.T) {
	const keep = 30 * day
	store := memory{}
	snapshot, err := encode(new(archivepb.Snapshot))
	if err != nil {
		t.Fatal(err)
	}
	h := &History{Cluster: "c", Epoch: "0"}
	days := 60
	if testing.Short() {
		days = 33 // the oldest objects have expired
	}
	for hour := range days * 24 {
		now := epoch0.Add(time.Duration(hour) * time.Hour)
		index := raft.Index(hour+1) * 10
		h.Log = append(h.Log, Span{First: index - 9, Last: index, Time: now, name: fmt.Sprint("log ", index)})
		s := Snapshot{Index: index, Parent: h.parentOf(index, now).Index, Time: now, name: fmt.Sprint("snapshot ", index, "/")}
		h.Snapshots, store[s.name+manifest] = append(h.Snapshots, s), snapshot
		r := retention{store: store, checker: newChecker(store, new(Program)), now: now, horizon: horizon([]*History{h}, now, keep)}
		r.checker.skip = func(string) bool { return true } // the spans have no content
		if err := r.apply(t.Context(), h, nil); err != nil || h.Gaps() != nil {
			t.Fatalf("after %d hours: %v, gaps %v", hour, err, h.Gaps())
		}
		if hour%53 != 0 {
			continue
		}
		for back := time.Duration(0); back < min(keep, now.Sub(epoch0)); back += 5 * time.Hour {
			p, err := h.plan(Target{Time: now.Add(-back)})
			if err == nil {
				p = p.upTo(index - raft.Index(back/time.Hour)*10)
			}
			if err != nil || len(p.log) > 26 || len(p.snapshots) > 33 {
				t.Fatalf("after %d hours, %v ago: %d objects and %d snapshots are needed: %v", hour, back, len(p.log), len(p.snapshots), err)
			}
		}
		// There are daily ones for keep and the week before, and further ones for two days with their parents of the third day.
		if len(h.Snapshots) > 30+7+3*24 || len(h.Log) > (30+7+1)*24 {
			t.Fatalf("after %d hours there are %d snapshots and %d objects of the log", hour, len(h.Snapshots), len(h.Log))
		}
	}
	// A clock that is suddenly ten years ahead lets expire no more than another day.
	now := h.newest()
	if got, want := horizon([]*History{h}, now.Add(3650*day), keep), now.Add(day-keep); !got.Equal(want) {
		t.Errorf("the moments before %v expire, want %v", got, want)
	}
}

// TestPlan proves that overlapping objects of two leaders are no problem, and that a gap is one.
func TestPlan(t *testing.T) {
	at := func(minutes int) time.Time { return epoch0.Add(time.Duration(minutes) * time.Minute) }
	h := &History{
		Snapshots: []Snapshot{{Index: 10, Time: at(10)}, {Index: 40, Parent: 10, Time: at(40)}, {Index: 70, Parent: 60, Time: at(70)}},
		Log: []Span{{First: 5, Last: 12, Time: at(12)}, {First: 11, Last: 20, Time: at(20)}, {First: 11, Last: 14, Time: at(14)}, {First: 15, Last: 30, Time: at(30)},
			{First: 41, Last: 50, Time: at(50)}},
	}
	h.sort()
	for _, test := range []struct {
		target Target
		want   string
	}{
		{Target{Index: 10}, "[10] []"},
		{Target{Index: 9}, "not"},
		{Target{Index: 13}, "[10] [20]"},
		{Target{Index: 30}, "[10] [20 30]"},
		{Target{Index: 31}, "not"},
		{Target{Index: 45}, "[10 40] [50]"},
		{Target{}, "not"}, // the newest snapshot has no parent
		{Target{Time: at(25)}, "[10] [20 30]"},
		{Target{Time: at(5)}, "not"},
		{Target{Time: at(1000)}, "not"}, // the entries from 51 to 70 are missing
	} {
		p, err := h.plan(test.target)
		var snapshots, log []raft.Index
		for _, s := range p.snapshots {
			snapshots = append(snapshots, s.Index)
		}
		for _, s := range p.log {
			log = append(log, s.Last)
		}
		if got := fmt.Sprint(snapshots, log); got != test.want && !(test.want == "not" && errors.Is(err, ErrNoSuchMoment)) {
			t.Errorf("%+v: got %s, %v; want %s", test.target, got, err, test.want)
		}
	}
}

// TestDirectory proves that objects are stored once, and listed by prefix.
func TestDirectory(t *testing.T) {
	store, ctx := Directory(t.TempDir()), context.Background()
	if _, err := store.Get(ctx, "a/b"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing object: %v", err)
	}
	for _, name := range []string{"a/b", "a/c/d", "e"} {
		if err := errors.Join(store.Put(ctx, name, []byte(name)), store.Put(ctx, name, []byte("other"))); err != nil {
			t.Fatal(err)
		}
	}
	if content, err := store.Get(ctx, "a/b"); string(content) != "a/b" {
		t.Errorf("the content is %q, %v", content, err)
	}
	if err := errors.Join(store.Delete(ctx, "a/b"), store.Delete(ctx, "a/b")); err != nil {
		t.Error(err)
	}
	for prefix, want := range map[string]string{"": "[{a/c/d 5} {e 1}]", "a/": "[{a/c/d 5}]", "x/": "[]"} {
		if found, err := store.List(ctx, prefix); fmt.Sprint(found) != want || err != nil {
			t.Errorf("below %q: %v, %v; want %s", prefix, found, err, want)
		}
	}
}

// TestDirectoryShortPath proves that Put returns if the path of the store is as short as that of its parent.
func TestDirectoryShortPath(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, path := range []string{".", "a"} {
		if err := Directory(path).Put(t.Context(), "b/c", nil); err != nil {
			t.Errorf("in %q: %v", path, err)
		}
	}
}

// onErr is a context that calls a function whenever its error is requested.
type onErr struct {
	context.Context
	call func()
}

func (c onErr) Err() error {
	c.call()
	return nil
}

// TestListDuringDelete proves that a listing succeeds if the leader deletes an object after its directory was read.
func TestListDuringDelete(t *testing.T) {
	store := Directory(t.TempDir())
	if err := errors.Join(store.Put(t.Context(), "a/b", nil), store.Put(t.Context(), "c", nil)); err != nil {
		t.Fatal(err)
	}
	directories := 0
	ctx := onErr{t.Context(), func() { // List checks its context before each directory
		if directories++; directories == 2 {
			if err := store.Delete(t.Context(), "c"); err != nil {
				t.Error(err)
			}
		}
	}}
	// On Windows, the entries of a directory contain the sizes, so that c is still listed.
	if found, err := store.List(ctx, ""); err != nil || len(found) == 0 || found[0].Name != "a/b" || directories != 2 {
		t.Errorf("after %d directories: %v, %v", directories, found, err)
	}
}

// FuzzDecode proves that damaged objects are errors.
func FuzzDecode(f *testing.F) {
	valid, err := encode(&archivepb.Log{First: 7, Entries: []*archivepb.Entry{{Term: 1, Data: []byte("x")}}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(valid, -1)
	for i := range valid {
		f.Add(valid, i)
	}
	f.Fuzz(func(t *testing.T, content []byte, flip int) {
		if flip >= 0 && flip < len(content) {
			content = slices.Clone(content)
			content[flip] ^= 1
		}
		var m archivepb.Log
		if err := decode(content, &m); (err == nil) != bytes.Equal(content, valid) || err != nil && !errors.Is(err, ErrDamaged) {
			t.Errorf("decode returns %v and %v", &m, err)
		}
	})
}
