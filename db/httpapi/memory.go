package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/transport"
)

const (
	// smallText is the size in bytes up to which the body and the answer of a request are not counted. The number of sessions
	// limits their memory.
	smallText = 64 << 10
	// memoryStep is the minimum number of bytes that a growing text takes at once.
	memoryStep = 1 << 20
	// A request that has memory waits for more at most memoryWaits times for memoryWait.
	memoryWait  = 300 * time.Millisecond
	memoryWaits = 33
)

// sharedMemory describes the memory of all requests.
type sharedMemory struct {
	// working is the number of requests that have memory and do not wait for more.
	working atomic.Int64
	// held is the number of bytes that requests have from the backend.
	held      atomic.Int64
	overdraft transport.Overdraft
}

// memory is the memory of a request for its body and for an answer that is complete before it is sent.
type memory struct {
	all          *sharedMemory
	node         backend
	client       string
	body, answer int  // bytes that are taken
	overdrawn    int  // the part of them that is from the overdraft
	holdsLock    bool // other requests may wait for the transaction of this one
	exhausted    bool // the request does not wait again
}

// grow is cover for a text whose final size is unknown. With small steps, many requests would each get a part of what
// they need, and wait for each other. The holder of a lock need not wait, and spares the overdraft.
func (m *memory) grow(ctx context.Context, taken *int, size int) error {
	if m.holdsLock {
		return m.cover(ctx, taken, size, min(*taken/2, memoryStep))
	}
	return m.cover(ctx, taken, size, memoryStep)
}

// cover takes memory for a text of a size in bytes, at least step bytes at once. taken is a field of m.
func (m *memory) cover(ctx context.Context, taken *int, size, step int) error {
	if size <= max(*taken, smallText) {
		return nil
	}
	more := max(size-*taken, step)
	if m.exhausted = m.exhausted || m.hold(ctx, more) != nil; m.exhausted {
		return refuse(http.StatusTooManyRequests, "TOO_MANY_REQUESTS",
			"the requests and answers of this user, or of all users, need too much memory (limits user_bytes and --memory): send fewer large ones at a time")
	}
	*taken += more
	return nil
}

// hold takes more memory. A request that has some waits only while another one may release its own: otherwise it would wait for
// itself, or for requests that wait for it.
func (m *memory) hold(ctx context.Context, bytes int) (err error) {
	if m.body+m.answer == 0 {
		if err = m.take(ctx, bytes); err == nil {
			m.all.working.Add(1)
		}
		return err
	}
	m.all.working.Add(-1)
	defer m.all.working.Add(1)
	for range memoryWaits {
		bounded, cancel := context.WithTimeout(ctx, memoryWait)
		err = m.take(bounded, bytes)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || m.all.working.Load() == 0 {
			break
		}
	}
	return err
}

// take takes memory from the backend. The holder of a lock uses the overdraft instead of waiting.
func (m *memory) take(ctx context.Context, bytes int) error {
	if m.holdsLock {
		ended, cancel := context.WithCancel(ctx)
		cancel() // the backend then grants only memory that is free
		if m.await(ended, bytes) == nil {
			return nil
		}
		if m.all.overdraft.Take(bytes, int(m.all.held.Load())-m.held()) {
			m.overdrawn += bytes
			return nil
		}
	}
	return m.await(ctx, bytes)
}

func (m *memory) await(ctx context.Context, bytes int) error {
	err := m.node.HoldMemory(ctx, m.client, bytes)
	if err == nil {
		m.all.held.Add(int64(bytes))
	}
	return err
}

// held returns the number of bytes that the request has from the backend.
func (m *memory) held() int { return m.body + m.answer - m.overdrawn }

// free releases the memory at the end of the request.
func (m *memory) free() {
	if m.body+m.answer > 0 {
		m.node.FreeMemory(m.client, m.held())
		m.all.held.Add(-int64(m.held()))
		m.all.overdraft.Free(m.overdrawn)
		m.all.working.Add(-1)
	}
}

// countedBody is a body whose size may not be known before it is read. At most MaxBodyBytes of it are in memory, because a
// larger one is written to a file.
type countedBody struct {
	io.ReadCloser
	ctx    context.Context
	memory *memory
	size   int
}

func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.size = min(b.size+n, MaxBodyBytes)
	if failed := b.memory.grow(b.ctx, &b.memory.body, b.size); failed != nil {
		return n, failed
	}
	return n, err
}
