package memory

import (
	"context"

	"golang.org/x/sync/semaphore"

	"github.com/rsqld/rsqld/db/internal/usage"
)

// Share is a part of the memory for requests, for work that cannot be refused and therefore waits for its turn. Work that is
// larger than the share runs alone.
type Share struct {
	account *Account
	size    int64
	places  *semaphore.Weighted
}

func newShare(account *Account, size int64) *Share {
	return &Share{account: account, size: size, places: semaphore.NewWeighted(size)}
}

// Wait takes memory until the caller calls free. Callers receive it in their order, and must not wait while they have some.
func (s *Share) Wait(ctx context.Context, bytes int64) (free func(), err error) {
	defer usage.Begin(ctx, usage.Memory).End()
	bytes = min(bytes, s.size)
	if s.places.Acquire(ctx, bytes) != nil {
		return nil, context.Cause(ctx)
	}
	s.account.used.Add(bytes)
	return func() {
		s.account.Free(bytes)
		s.places.Release(bytes)
	}, nil
}
