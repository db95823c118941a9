package share

import (
	"context"
	"slices"
	"sync"

	"github.com/rsqld/rsqld/db/internal/usage"
)

// Pool counts units of one kind. It is safe for concurrent use.
type Pool struct {
	kind                   *Kind
	size, minimum, reserve int64

	mu sync.Mutex // guards the fields below
	// used is at most size+reserve. It is the sum of held, and of the units of TakeSpare.
	used int64
	// withheld is the part of size that is not given out.
	withheld int64
	held     map[User]int64
	// queues contains the users who wait, in the order of the rotation. None of them can be admitted.
	queues []*queue
}

// queue contains the callers of Wait of one user, in the order of their arrival. It is not empty.
type queue struct {
	user    User
	waiters []chan struct{}
}

// New returns a pool with size units.
func New(kind *Kind, size int64) *Pool {
	minimum, reserve := kind.share(size)
	return &Pool{kind: kind, size: size, minimum: min(minimum, size, reserve), reserve: reserve, held: make(map[User]int64)}
}

// Size returns the number of units without the reserve.
func (p *Pool) Size() int64 { return p.size }

// Used returns the number of units in use.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// Withhold sets how many units of the size are not given out. It takes none back from a user.
func (p *Pool) Withhold(units int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.withheld = units
	p.serve()
}

// Take gives a user units until Free. It does not wait. Its error is an *Error.
func (p *Pool) Take(u User, units int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.admits(u, units) {
		return p.refusal(u, nil)
	}
	p.give(u, units)
	return nil
}

// Wait gives a user one unit until Free. If ctx ends before there is one, it returns an *Error that wraps the cause.
func (p *Pool) Wait(ctx context.Context, u User) error {
	ready := p.enqueue(u)
	if ready == nil {
		return nil
	}
	defer usage.Begin(ctx, &usage.Wait{For: "pool " + p.kind.Name, Blocker: p.holders}).End()
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return p.withdraw(u, ready, context.Cause(ctx))
	}
}

// Await is Wait for a caller that cannot give up. The other holders must free their units soon.
func (p *Pool) Await(u User) {
	if ready := p.enqueue(u); ready != nil {
		<-ready
	}
}

// Free returns units of a user.
func (p *Pool) Free(u User, units int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used -= units
	if left := p.held[u] - units; left == 0 {
		delete(p.held, u)
	} else {
		p.held[u] = left
	}
	if i := p.queueOf(u); i >= 0 { // it has just had its turn
		q := p.queues[i]
		p.queues = append(slices.Delete(p.queues, i, i+1), q)
	}
	p.serve()
}

// TakeSpare takes one unit until FreeSpare, for brief work whose user is not known. It does not wait or use the reserve, and reports
// whether there was a unit.
func (p *Pool) TakeSpare() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used >= p.size {
		return false
	}
	p.used++
	return true
}

// FreeSpare returns the unit of TakeSpare.
func (p *Pool) FreeSpare() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used--
	p.serve()
}

// admits reports whether a user may take units now. The caller holds p.mu.
func (p *Pool) admits(u User, units int64) bool {
	beyond := p.used + units - (p.size - p.withheld)
	return beyond <= 0 || beyond <= p.reserve && p.held[u]+units <= p.minimum
}

func (p *Pool) give(u User, units int64) {
	p.used += units
	p.held[u] += units
}

func (p *Pool) queueOf(u User) int {
	return slices.IndexFunc(p.queues, func(q *queue) bool { return q.user == u })
}

// enqueue gives a user one unit and returns nil, or returns a channel that is closed when the user has it.
func (p *Pool) enqueue(u User) chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.admits(u, 1) {
		p.give(u, 1)
		return nil
	}
	i := p.queueOf(u)
	if i < 0 {
		i, p.queues = len(p.queues), append(p.queues, &queue{user: u})
	}
	ready := make(chan struct{})
	p.queues[i].waiters = append(p.queues[i].waiters, ready)
	return ready
}

// withdraw removes a waiter and returns its error, or nil if it has got its unit meanwhile.
func (p *Pool) withdraw(u User, ready chan struct{}, cause error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-ready:
		return nil
	default:
	}
	i := p.queueOf(u)
	q := p.queues[i]
	if q.waiters = slices.DeleteFunc(q.waiters, func(w chan struct{}) bool { return w == ready }); len(q.waiters) == 0 {
		p.queues = slices.Delete(p.queues, i, i+1)
	}
	return p.refusal(u, cause)
}

// serve gives units to waiters as far as possible. The caller holds p.mu.
func (p *Pool) serve() {
	for len(p.queues) > 0 {
		next := 0
		for i, q := range p.queues {
			if p.held[q.user] < p.held[p.queues[next].user] {
				next = i
			}
		}
		q := p.queues[next]
		if !p.admits(q.user, 1) { // nor any user who holds more
			return
		}
		p.give(q.user, 1)
		close(q.waiters[0])
		p.queues = slices.Delete(p.queues, next, next+1)
		if q.waiters = q.waiters[1:]; len(q.waiters) > 0 {
			p.queues = append(p.queues, q)
		}
	}
}
