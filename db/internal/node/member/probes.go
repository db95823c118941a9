package member

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
)

// probeLifetime is how long the result of a probe is used, and thus the pause between two probes of a member.
const probeLifetime = 2 * time.Second

// probes finds out who answers at the addresses of members. A connection with a member does not show that, because the
// member may have dialled it from anywhere. A probe may take seconds, so it runs in the background. Only one goroutine
// may call the methods.
type probes struct {
	ctx      context.Context // ends all probes
	identify func(ctx context.Context, address string) (raft.ID, error)
	log      *slog.Logger

	running sync.WaitGroup
	// recent has a member as its key, not an address, so that no result is older than the admission of the member.
	recent map[cluster.Member]*probe
	// warned is the last member of each id that was logged as absent from its address.
	warned map[raft.ID]cluster.Member
	// awaited is set if answerAt had no result since the last call of endRound.
	awaited bool
}

// probe is one attempt. The other fields may be read after done is closed.
type probe struct {
	done  chan struct{}
	id    raft.ID
	err   error
	ended time.Time
}

func (p *probe) isExpired() bool { return task.IsClosed(p.done) && time.Since(p.ended) > probeLifetime }

func newProbes(ctx context.Context, identify func(context.Context, string) (raft.ID, error), log *slog.Logger) *probes {
	return &probes{
		ctx: ctx, identify: identify, log: log,
		recent: make(map[cluster.Member]*probe), warned: make(map[raft.ID]cluster.Member),
	}
}

// answerAt returns the node that has just answered at the address of m. It returns 0 if none has, or if that is not
// known yet.
func (ps *probes) answerAt(m cluster.Member) raft.ID {
	p := ps.recent[m]
	if p == nil || p.isExpired() {
		p = &probe{done: make(chan struct{})}
		ps.recent[m] = p
		ps.running.Go(func() {
			defer close(p.done)
			p.id, p.err = ps.identify(ps.ctx, m.Address)
			p.ended = time.Now()
		})
	}
	if !task.IsClosed(p.done) {
		ps.awaited = true
		return 0
	}
	if p.id != m.ID && ps.warned[m.ID] != m && ps.ctx.Err() == nil {
		ps.warned[m.ID] = m
		ps.log.Warn("a node gets no vote until it answers at its address: check its --advertise and its UDP port",
			"peer", m.ID, "address", m.Address, "answers", p.id, "err", p.err)
	}
	return p.id
}

// endRound forgets old results, and reports whether a caller of answerAt waits for a new one.
func (ps *probes) endRound() (awaited bool) {
	maps.DeleteFunc(ps.recent, func(_ cluster.Member, p *probe) bool { return p.isExpired() })
	awaited, ps.awaited = ps.awaited, false
	return awaited
}
