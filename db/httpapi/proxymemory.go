package httpapi

import (
	"context"
	"sync"
	"time"

	budget "github.com/rsqld/rsqld/db/internal/memory"
)

const (
	// copies is how often a large text or row counts, as at a node.
	copies = 4
	// proxyMemoryWait is how long a request waits for the memory of others.
	proxyMemoryWait = 10 * time.Second
)

// proxyMemory is the memory of a proxy for large requests and answers. The rows that arrive from nodes have a part of
// their own: they cannot be refused, and must not wait for a request that waits for them.
type proxyMemory struct{ texts, rows allowance }

// HoldMemory takes memory for a body or an answer until FreeMemory.
func (m *proxyMemory) HoldMemory(ctx context.Context, _ string, bytes int) error {
	if copies*int64(bytes) > m.texts.size {
		return budget.ErrExhausted
	}
	ctx, cancel := context.WithTimeout(ctx, proxyMemoryWait)
	defer cancel()
	return m.texts.take(ctx, copies*int64(bytes))
}

// FreeMemory releases memory that HoldMemory has taken.
func (m *proxyMemory) FreeMemory(_ string, bytes int) { m.texts.free(copies * int64(bytes)) }

// reserveRows waits for the memory for rows. Those that exceed the whole part arrive alone.
func (m *proxyMemory) reserveRows(ctx context.Context, bytes int) (free func(), err error) {
	size := min(copies*int64(bytes), m.rows.size)
	if err := m.rows.take(ctx, size); err != nil {
		return nil, err
	}
	return func() { m.rows.free(size) }, nil
}

// allowance is a number of bytes for which callers wait.
type allowance struct {
	size int64

	mu    sync.Mutex // guards the fields below
	used  int64
	freed chan struct{} // closed by free; nil if nothing waits
}

func (a *allowance) take(ctx context.Context, bytes int64) error {
	a.mu.Lock()
	for a.used+bytes > a.size {
		if a.freed == nil {
			a.freed = make(chan struct{})
		}
		freed := a.freed
		a.mu.Unlock()
		select {
		case <-freed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		a.mu.Lock()
	}
	a.used += bytes
	a.mu.Unlock()
	return nil
}

func (a *allowance) free(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.used -= bytes
	if a.freed != nil {
		close(a.freed)
		a.freed = nil
	}
}
