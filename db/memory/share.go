package memory

import (
	"context"
	"sync"

	"github.com/rsqld/rsqld/db/internal/usage"
)

// Share is a part of the memory for requests, for work that cannot be refused and therefore waits for its turn. Work that is
// larger than the share runs alone.
type Share struct {
	account *Account
	size    int64
	turn    chan struct{} // contains a token while a caller of Wait is the next one
	freed   chan struct{} // contains a token after memory was released

	mu   sync.Mutex // guards the field below
	used int64
}

func newShare(account *Account, size int64) *Share {
	return &Share{account: account, size: size, turn: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
}

// Wait takes memory until the caller calls free. Callers receive it in their order, and must not wait while they have some.
func (s *Share) Wait(ctx context.Context, bytes int64) (free func(), err error) {
	defer usage.Begin(ctx, usage.Memory).End()
	bytes = min(bytes, s.size)
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	for !s.add(bytes) {
		select {
		case <-s.freed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return func() {
		s.add(-bytes)
		select {
		case s.freed <- struct{}{}:
		default:
		}
	}, nil
}

// add changes the used memory, unless it would exceed the share.
func (s *Share) add(bytes int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used+bytes > s.size {
		return false
	}
	s.used += bytes
	s.account.used.Add(bytes)
	return true
}
