package replica

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// Entries can be compacted when the log has contained them for KeepLogTime. The age of entries that existed at the
// start begins at the start.
func TestOldEntriesAreCompacted(t *testing.T) {
	start := time.Unix(1000, 0)
	trail := Retention{limits: Limits{KeepLogTime: 10 * time.Second}}
	for second, want := range map[int]raft.Index{0: 0, 9: 0, 10: 100, 14: 104, 15: 105, 20: 110, 40: 110} {
		trail.marks, trail.old = nil, 0
		for s := range second + 1 {
			trail.record(start.Add(time.Duration(s)*time.Second), raft.Index(100+min(s, 10)))
		}
		if trail.old != want {
			t.Errorf("after %d s, want old entries up to %d, got %d", second, want, trail.old)
		}
		if len(trail.marks) > 11 {
			t.Errorf("%d marks", len(trail.marks))
		}
	}
	trail.limits.KeepLogTime = 0
	if trail.record(start.Add(time.Hour), 500); trail.old != 500 {
		t.Errorf("without KeepLogTime: old entries up to %d", trail.old)
	}
}

// sizedLog has segments of one byte, none of which can be removed yet. All entries up to 100 are beyond KeepLogBytes.
type sizedLog struct {
	Log
	size int64
}

func (l *sizedLog) Size() int64           { return l.size }
func (*sizedLog) SegmentSize() int64      { return 1 }
func (*sizedLog) Behind(int64) raft.Index { return 100 }
func (*sizedLog) Above(int64) raft.Index  { return 0 }
func (*sizedLog) Frees(raft.Index) bool   { return false }

// A limit that is lowered below the size of the log refuses no entries until the log has shrunk. The former limit
// applies meanwhile.
func TestLoweredLimitWaitsForCompaction(t *testing.T) {
	log := new(sizedLog)
	r := NewRetention(log, Limits{})
	for _, step := range []struct {
		size, limit int64
		isFull      bool
	}{
		{500, 400, true}, // a start with a lower flag
		{300, 400, false},
		{300, 100, false},
		{399, 100, true},
		{90, 100, false},
		{99, 100, true},
		{99, 200, false},
	} {
		log.size = step.size
		r.sizes = func() (keep, limit int64) { return 0, step.limit }
		if isFull, _ := r.AtLimit(0, 0, 0); isFull != step.isFull {
			t.Errorf("%+v: full is %t", step, isFull)
		}
	}
}

func TestEntriesOfSilentPeer(t *testing.T) {
	const second = int(time.Second / Tick)
	pausing := raft.PeerStatus{Match: 40, Has: 40, SinceAck: 29 * second}
	for _, c := range []struct {
		name       string
		peer       raft.PeerStatus
		lacksSpace bool
		expired    raft.Index
		want       raft.Index
	}{
		{name: "a pause", peer: pausing, want: 40},
		{name: "a long silence", peer: raft.PeerStatus{Match: 40, Has: 40, SinceAck: 30 * second}, want: 100},
		{name: "it has never answered this leader", peer: raft.PeerStatus{SinceAck: second}, want: 100},
		{name: "the space is needed", peer: pausing, lacksSpace: true, want: 100},
		{name: "the entries have expired", peer: pausing, expired: 70, want: 70},
		{name: "it answers", peer: raft.PeerStatus{Match: 40, Has: 40, Alive: true}, lacksSpace: true, want: 40},
	} {
		r := NewRetention(new(sizedLog), Limits{})
		r.lacksSpace = func() bool { return c.lacksSpace }
		r.expired = c.expired
		status := &raft.Status{Last: raft.EntryID{Index: 200}, Peers: []raft.PeerStatus{c.peer}}
		if got := r.Through(time.Unix(1000, 0), status); got != c.want {
			t.Errorf("%s: the log is compacted through %d, want %d", c.name, got, c.want)
		}
	}
}
