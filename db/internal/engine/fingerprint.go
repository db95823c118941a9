package engine

import (
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// Chains returns the result chain of each database after its newest entry.
func (s *Set) Chains() map[model.DatabaseID]model.Chain {
	single := s.root.Chain()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.position == nil {
		return map[model.DatabaseID]model.Chain{model.DefaultID: single}
	}
	return maps.Clone(s.position.Chains)
}

// ContentHash hashes what a consistency check compares of one database, which includes its result chain. No entry may
// be applied meanwhile.
func (s *Set) ContentHash(ctx context.Context, id model.DatabaseID) (sum [sha256.Size]byte, err error) {
	e, err := s.Engine(id)
	if err != nil {
		return sum, err
	}
	conn, err := files.OpenSnapshotReader(*e.generation.Load())
	if err != nil {
		return sum, err
	}
	h := &contentHasher{ctx: ctx, limits: e.limits, rows: new(atomic.Int64), isComplete: true}
	sum, err = h.hashContent(conn)
	return sum, errors.Join(err, conn.Close())
}
