package replica

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// snapshotCache shares the newest snapshot of the state machine between concurrent transfers, and keeps it for the next
// attempt after a failed one, which only has to send the missing part. To create a snapshot reads all data, so only
// one is created at a time.
type snapshotCache struct {
	machine raft.Snapshotter
	// keep is how long an unused snapshot is kept after a failed transfer.
	keep time.Duration
	// creating has capacity 1. It is full while a snapshot is created.
	creating chan struct{}

	mu     sync.Mutex // guards the fields below, and users and unused of every cachedSnapshot
	cached *cachedSnapshot
	closed bool
}

// cachedSnapshot is a snapshot with the number of transfers that use it. The last user closes it if it is not in the
// cache anymore.
type cachedSnapshot struct {
	raft.SnapshotReader
	users int
	// unused is the time at which users became zero.
	unused time.Time
}

// isUsable reports whether the snapshot is readable, and a log that begins at first continues it.
func (h *cachedSnapshot) isUsable(first raft.Index) bool {
	fallible, is := h.SnapshotReader.(interface{ HasFailed() bool })
	return h.Meta().Applied.Index+1 >= first && !(is && fallible.HasFailed())
}

func newSnapshotCache(machine raft.Snapshotter, keep time.Duration) *snapshotCache {
	return &snapshotCache{machine: machine, keep: keep, creating: make(chan struct{}, 1)}
}

// acquire returns a snapshot that the log continues. first returns the first index of the log. The caller must release
// the snapshot.
func (s *snapshotCache) acquire(ctx context.Context, first func() raft.Index) (*cachedSnapshot, error) {
	select {
	case s.creating <- struct{}{}:
		defer func() { <-s.creating }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if h, err := s.use(first()); h != nil || err != nil {
		return h, err
	}
	taken, err := s.machine.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("reading a snapshot: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cached = &cachedSnapshot{SnapshotReader: taken, users: 1}
	return s.cached, nil
}

// use returns the cached snapshot if it is usable. Otherwise it drops the snapshot and returns nil.
func (s *snapshotCache) use(first raft.Index) (*cachedSnapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cached != nil && s.cached.isUsable(first) {
		s.cached.users++
		return s.cached, nil
	}
	return nil, s.drop()
}

// drop removes the snapshot from the cache, and closes it if it is unused. The caller holds s.mu.
func (s *snapshotCache) drop() error {
	h := s.cached
	s.cached = nil
	if h == nil || h.users > 0 {
		return nil
	}
	return h.Close()
}

// evict keeps further transfers from using a snapshot that the caller has acquired.
func (s *snapshotCache) evict(h *cachedSnapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cached == h {
		s.cached = nil
	}
}

// release ends the use of a snapshot by a transfer. After a failed transfer, the snapshot remains in the cache.
func (s *snapshotCache) release(h *cachedSnapshot, failed bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	h.users--
	h.unused = time.Now()
	switch {
	case h.users > 0:
		return nil
	case s.cached != h:
		return h.Close()
	case !failed || s.closed:
		return s.drop()
	}
	return nil
}

// expire drops an unused snapshot that is too old or that the log, which begins at first, does not continue.
func (s *snapshotCache) expire(first raft.Index) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.cached
	if h == nil || h.users > 0 || h.isUsable(first) && time.Since(h.unused) < s.keep {
		return nil
	}
	return s.drop()
}

// close empties the cache. Snapshots that are still in use are closed by release.
func (s *snapshotCache) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	return s.drop()
}
