package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"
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

// memory is the memory of a request for its body and for an answer that is complete before it is sent.
type memory struct {
	node         backend
	client       string
	body, answer int           // bytes that are taken
	working      *atomic.Int64 // see sessions
	exhausted    bool          // the request does not wait again
}

// cover takes memory for a text of a size in bytes. taken is a field of m.
func (m *memory) cover(ctx context.Context, taken *int, size int) error {
	if size <= max(*taken, smallText) {
		return nil
	}
	more := max(size-*taken, memoryStep)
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
		if err = m.node.HoldMemory(ctx, m.client, bytes); err == nil {
			m.working.Add(1)
		}
		return err
	}
	m.working.Add(-1)
	defer m.working.Add(1)
	for range memoryWaits {
		bounded, cancel := context.WithTimeout(ctx, memoryWait)
		err = m.node.HoldMemory(bounded, m.client, bytes)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || m.working.Load() == 0 {
			break
		}
	}
	return err
}

// free releases the memory at the end of the request.
func (m *memory) free() {
	if taken := m.body + m.answer; taken > 0 {
		m.node.FreeMemory(m.client, taken)
		m.working.Add(-1)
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
	if failed := b.memory.cover(b.ctx, &b.memory.body, b.size); failed != nil {
		return n, failed
	}
	return n, err
}
