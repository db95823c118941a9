package replica

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// halfFullLog has used half of 1 GiB after any entry.
type halfFullLog struct{ Log }

func (halfFullLog) After(raft.Index) int64 { return 1 << 29 }
func (halfFullLog) SegmentSize() int64     { return 0 }

// Transfers of 10 s follow each other within a tick. The third may use half of the log after half of 15 s.
func TestPaceOfAdjoiningTransfers(t *testing.T) {
	r := NewRetention(halfFullLog{}, Limits{MaxLogBytes: 1 << 30})
	for second := range 30 {
		status := &raft.Status{Peers: []raft.PeerStatus{{ID: 2, State: "snapshot", Snapshots: second / 10}}}
		wait, late := r.Pace(time.Unix(int64(second), 0), status)
		if wait != (20 <= second && second <= 27) || (late == 2) != (second == 20) {
			t.Errorf("after %d s: proposals wait %t, the late peer is %d", second, wait, late)
		}
	}
}
