package transport

import (
	"sync"
	"time"

	"github.com/rsqld/rsqld/raft"
)

const (
	// repeatInterval is the minimum time between a heartbeat and its repetition.
	repeatInterval = 20 * time.Millisecond
	// heartbeatLifetime limits the repetitions, because an entry continues to arrive after its sender has stepped down.
	heartbeatLifetime = time.Second
)

// heartbeatRepeater keeps a follower from campaigning while it receives a large entry. On a slow link, new heartbeats
// wait in a router behind the packets of that entry, which prove just as well that the leader is alive. The link then
// delivers the last heartbeat again. That is safe, because Raft permits the network to duplicate and delay messages.
type heartbeatRepeater struct {
	mu                  sync.Mutex // guards the fields below
	last                raft.Heartbeat
	received, delivered time.Time
}

// remember records a heartbeat that has arrived.
func (r *heartbeatRepeater) remember(m raft.Heartbeat, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m.Silent = true // it needs no second answer
	r.last, r.received, r.delivered = m, now, now
}

// repeat returns the heartbeat to deliver after a part of an entry has arrived, if one is due.
func (r *heartbeatRepeater) repeat(now time.Time) (m raft.Heartbeat, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.delivered) < repeatInterval || now.Sub(r.received) > heartbeatLifetime {
		return m, false
	}
	r.delivered = now
	return r.last, true
}
