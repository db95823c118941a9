package replica

import (
	"slices"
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

// After a rate-limited transfer of 10 s, a peer that answers may lack three quarters of the log only after 7.5 s.
func TestPaceAfterTransfer(t *testing.T) {
	for _, peer := range []raft.PeerStatus{{Snapshots: 2, Alive: true}, {Snapshots: 1, Alive: true}, {Snapshots: 2}} {
		r := NewRetention(halfFullLog{}, Limits{MaxLogBytes: 1 << 31 / 3})
		status := &raft.Status{Peers: []raft.PeerStatus{peer}}
		status.Peers[0].State = "snapshot"
		r.Pace(time.Unix(0, 0), status)
		for second := range int64(60) {
			status.Peers[0].State = []string{"replicate", "probe"}[second%2]
			wait, _ := r.Pace(time.Unix(10+second, 0), status)
			if wait != (peer.Snapshots == 2 && peer.Alive && second <= 7) {
				t.Errorf("%+v after %d s: proposals wait %t", peer, second, wait)
			}
		}
	}
}

// A peer is too slow for the writes. It never catches up, or only for a moment after every fifth snapshot.
func TestPaceGivesUpOnSlowPeer(t *testing.T) {
	for _, cycle := range []int{1000, 5} {
		r, now := NewRetention(halfFullLog{}, Limits{MaxLogBytes: 1 << 30}), time.Unix(0, 0)
		for range 2 {
			var paced []int
			for second := range 10000 {
				now = now.Add(time.Second)
				peer := raft.PeerStatus{ID: 2, State: "snapshot", Snapshots: second / 10 % cycle}
				if wait, _ := r.Pace(now, &raft.Status{Peers: []raft.PeerStatus{peer}}); wait {
					paced = append(paced, second/10)
				}
			}
			if paced = slices.Compact(paced); !slices.Equal(paced, []int{2, 3}) {
				t.Errorf("with a cycle of %d, proposals wait in the transfers %v", cycle, paced)
			}
			r.Pace(now, &raft.Status{Peers: []raft.PeerStatus{{ID: 2, State: "replicate"}}})
			now = now.Add(time.Hour)
		}
	}
}
