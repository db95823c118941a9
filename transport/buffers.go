package transport

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/rsqld/rsqld/transport/internal/sqlconn"
)

// ErrBuffers is returned if the requests and answers of one user, or of all users, exceed their memory limit.
var ErrBuffers = sqlconn.ErrBuffers

// SmallFrame is the maximum size in bytes of a frame that Limits.UserBytes does not limit. The requests that end a
// transaction are smaller, so they never wait for requests that wait for the transaction. The number of sessions limits
// the memory for small frames.
const SmallFrame = sqlconn.SmallFrame

const (
	// frameCopies is the number of copies of a large request in memory: received, decoded, as a log entry, and encoded
	// for the log and the peers. Answers are counted in the same way.
	frameCopies = 4
	// memoryRetry is the interval between attempts to take memory from an exhausted budget.
	memoryRetry = 50 * time.Millisecond
	// aloneWait is how long a request waits for the budget while no other one has memory here that it could release.
	aloneWait = 300 * time.Millisecond
)

// Memory is the budget of a node, from which large requests and answers take their memory.
type Memory interface {
	// Take takes bytes until Free, and reports whether they were available.
	Take(bytes int64) bool
	Free(bytes int64)
	// Exhausted returns the error for a request whose bytes were not available.
	Exhausted() error
}

// unlimitedMemory is a Memory without a limit.
type unlimitedMemory struct{}

func (unlimitedMemory) Take(int64) bool  { return true }
func (unlimitedMemory) Free(int64)       {}
func (unlimitedMemory) Exhausted() error { return nil }

// buffers limits the memory for the large requests and answers of each user, and takes this memory from the budget of
// the node. A session that a peer relays has no user, so only the budget limits it.
type buffers struct {
	limit  int
	wait   time.Duration // maximum time that a request waits for others to end
	memory Memory
	// overdraft is for the sessions that have a write lock.
	overdraft Overdraft

	mu   sync.Mutex     // guards the fields below
	by   map[string]int // bytes by user
	free chan struct{}  // closed when bytes are released; nil if nothing waits
}

// acquire takes bytes for a user. If the user has reached the limit, it waits until other requests of the user end. The
// first request of a user may exceed the limit. Errors wrap ErrBuffers or are those of the context.
func (b *buffers) acquire(ctx context.Context, user string, bytes int) error {
	return b.acquireMore(ctx, user, 0, bytes)
}

// acquireMore is acquire for a request that has own bytes already. It does not wait for itself.
func (b *buffers) acquireMore(ctx context.Context, user string, own, bytes int) error {
	free, refused := b.try(user, bytes)
	if refused == nil {
		return nil
	}
	late, look := time.NewTimer(b.wait), time.NewTicker(memoryRetry)
	defer late.Stop()
	defer look.Stop()
	for shared := time.Now(); refused != nil; {
		if b.used() > own {
			shared = time.Now()
		} else if time.Since(shared) >= aloneWait {
			return refused
		}
		select {
		case <-free:
		case <-look.C:
		case <-late.C:
			return refused
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		free, refused = b.try(user, bytes)
	}
	return nil
}

// used returns the bytes of all users.
func (b *buffers) used() (bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, used := range b.by {
		bytes += used
	}
	return bytes
}

// try takes the bytes, or returns an error and a channel that is closed when bytes are released.
func (b *buffers) try(user string, bytes int) (free <-chan struct{}, refused error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	used := b.by[user]
	if user != "" && used > 0 && used+bytes > b.limit {
		refused = fmt.Errorf("%w: those of %s have had %d MiB for %v (limit user_bytes): send fewer large ones at a time, and read the answers",
			ErrBuffers, user, b.limit>>20, b.wait)
	} else if !b.memory.Take(frameCopies * int64(bytes)) {
		refused = fmt.Errorf("%w: %w", ErrBuffers, b.memory.Exhausted())
	}
	if refused != nil {
		if b.free == nil {
			b.free = make(chan struct{})
		}
		return b.free, refused
	}
	if b.by == nil {
		b.by = make(map[string]int)
	}
	b.by[user] += bytes
	return nil, nil
}

func (b *buffers) release(user string, bytes int) {
	b.memory.Free(frameCopies * int64(bytes))
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.by[user] -= bytes; b.by[user] == 0 {
		delete(b.by, user)
	}
	if b.free != nil {
		close(b.free)
		b.free = nil
	}
}
