package transport

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/internal/names"
)

// Other hosts can cause any number of failed connections. These constants limit the log lines and the memory for them.
const (
	refusalBurst    = 5           // refusals that are logged at once
	refusalInterval = time.Second // between two logged refusals after that
	maxFailureKinds = 8           // logged for one node until a connection with it works
	maxFailedPeers  = 1024        // nodes whose failures are remembered
)

// refusalLog logs refused connections at a bounded rate.
type refusalLog struct {
	log *slog.Logger

	mu         sync.Mutex // guards credit and suppressed
	credit     bucket
	suppressed int // refusals since the last line
}

func newRefusalLog(log *slog.Logger) *refusalLog {
	return &refusalLog{log: log, credit: bucket{rate: 1 / refusalInterval.Seconds(), burst: refusalBurst}}
}

// add logs that a connection from remote was refused because of err, if the rate permits a line. Two nodes that connect with each
// other at the same time close one of the connections, which is not logged.
func (r *refusalLog) add(remote net.Addr, err error) {
	if errors.Is(err, errDuplicate) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.credit.allow(time.Now()) {
		r.suppressed++
		return
	}
	attributes := []any{watch.Hidden}
	if r.suppressed > 0 {
		attributes = append(attributes, "not_logged_before", r.suppressed)
	}
	r.suppressed = 0
	r.log.Warn(fmt.Sprintf("refused a connection from %v: %v", remote, err), attributes...)
}

// logPeerFailure logs why a connection with a member of the cluster failed before it was usable. Each kind of failure is
// logged once until a connection with the member works.
func (e *Endpoint) logPeerFailure(id raft.ID, address net.Addr, err error) {
	if errors.Is(err, errDuplicate) || errors.Is(err, ErrCloned) || e.ctx.Err() != nil {
		return // Config.OnCloned reports ErrCloned
	}
	kind, level := err.Error(), slog.LevelWarn
	answer, _ := errors.AsType[*names.AnswerError](err)
	switch {
	case errors.As(err, new(*conflict)):
		kind, level = "cloned", slog.LevelError
	case names.IsLookup(err):
		kind = "unresolved"
	case errors.As(err, new(*blockedError)):
		kind = "blocked"
	case errors.Is(err, ErrUnreachable) && answer != nil && len(answer.Former) > 0:
		kind = "moved"
	case errors.Is(err, ErrUnreachable):
		kind, level = "unreachable", slog.LevelInfo // the peer may not have been started yet
	case errors.As(err, new(*mismatch)), errors.Is(err, ErrRefused):
		kind = "refused" // both sides report the same difference, as different errors
		if errors.As(err, new(oldRelease)) {
			kind = "too old" // such a peer may have refused this node first, for a reason that misleads
		}
		e.counters.refused.Add(1)
	}
	if e.rememberFailure(id, kind) {
		e.log.Log(e.ctx, level, "no connection with a peer", watch.Hidden,
			"node", e.self, "peer", id, "address", address, "err", err)
	}
}

// rememberFailure records a kind of failure of a peer. It reports whether the kind is new since the last connection with the
// peer, and there is room for it.
func (e *Endpoint) rememberFailure(id raft.ID, kind string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	kinds, known := e.failures[id]
	if slices.Contains(kinds, kind) || len(kinds) >= maxFailureKinds || !known && len(e.failures) >= maxFailedPeers {
		return false
	}
	e.failures[id] = append(kinds, kind)
	return true
}

// bucket is a token bucket that gains rate tokens a second and holds at most burst tokens. It begins full.
type bucket struct {
	rate, burst float64
	spent       float64 // burst minus the tokens that are left
	last        time.Time
}

// allow removes a token and reports whether there was one.
func (b *bucket) allow(now time.Time) bool {
	b.spent = max(0, b.spent-b.rate*max(0, now.Sub(b.last).Seconds()))
	b.last = now
	if b.spent+1 > b.burst {
		return false
	}
	b.spent++
	return true
}
