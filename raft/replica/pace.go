package replica

import (
	"time"

	"github.com/rsqld/rsqld/raft"
)

// If the log is compacted while a peer receives a snapshot, the peer needs another one. The next transfer contains only
// changes and is shorter, but copying and comparing a large database takes a minimum time. If the log reaches its limit
// during this time, the peer would never catch up. After some such snapshots, the leader therefore limits the rate of
// its proposals during the next transfer. Afterwards the peer has to catch up, and may be busy with its new data. So it
// has some more time in which the rest of the log is released only gradually.

const (
	// pacedAfter is the number of consecutive outdated snapshots after which the leader limits the rate.
	pacedAfter = 2
	// A peer may be too slow for the writes themselves, and must not delay them forever. So it gets maxPaced such
	// transfers, and further ones only after it has needed no snapshot for paceMemory.
	maxPaced   = 2
	paceMemory = time.Hour
	// paceReserve is the allowed ratio of the duration of a transfer to that of the previous one.
	paceReserve = 1.5
)

// snapshotTransfer measures the transfers of snapshots to a peer.
type snapshotTransfer struct {
	started  time.Time     // start of the current transfer, or zero
	previous time.Duration // duration of the previous transfer
	count    int           // PeerStatus.Snapshots at the start
	ended    time.Time     // end of the previous transfer
	isPaced  bool          // whether the newest transfer limits the rate
	paced    int           // number of transfers that have done so, except those that have failed
}

// begin starts the measurement of a transfer that follows so many outdated snapshots.
func (t *snapshotTransfer) begin(now time.Time, outdated int) {
	if t.isPaced && outdated != t.count {
		t.paced++
	}
	if now.Sub(t.ended) >= paceMemory {
		t.paced = 0
	}
	t.started, t.count, t.isPaced = now, outdated, outdated >= pacedAfter && t.paced < maxPaced
}

// Pace limits the rate of proposals during a transfer. It is called once per tick. wait reports whether proposals must
// wait. late is a peer for which a rate-limited transfer has begun since the last call, or 0.
func (r *Retention) Pace(now time.Time, status *raft.Status) (wait bool, late raft.ID) {
	for i := range status.Peers {
		peer := &status.Peers[i]
		t := r.transfers[peer.ID]
		if t == nil {
			t = &snapshotTransfer{}
			r.transfers[peer.ID] = t
		}
		sending := peer.State == "snapshot"
		if !t.started.IsZero() && (!sending || peer.Snapshots > t.count) { // the next one can begin within a tick
			t.previous, t.started, t.ended = now.Sub(t.started), time.Time{}, now
		}
		if sending && t.started.IsZero() {
			t.begin(now, peer.Snapshots)
			if t.isPaced {
				late = peer.ID
			}
		}
		usesLog := peer.State == "replicate" || peer.State == "probe" // it is probed while its own log is full
		if t.isPaced && (sending || peer.Alive && usesLog) {
			part := t.allowed(now)
			wait = wait || part < 1 && float64(r.log.After(peer.Has)) > part*float64(r.above(cutSegments))
		}
	}
	return wait, late
}

// allowed returns the part of the log that the peer may lack now. It grows steadily, so that a peer without progress
// never stops writes. It is 1 after the expected duration: the next transfer then has a longer one.
func (t *snapshotTransfer) allowed(now time.Time) float64 {
	expected := paceReserve * t.previous.Seconds()
	if !t.started.IsZero() {
		return now.Sub(t.started).Seconds() / expected
	}
	const spent = 1 / paceReserve
	return spent + (1-spent)*now.Sub(t.ended).Seconds()/(2*expected)
}
