package replica

import (
	"context"
	"fmt"

	"github.com/rsqld/rsqld/raft"
)

// SharedRead is a round that confirms a read index for all reads that have begun before it. Its index stays valid for
// them, however late they use it.
type SharedRead struct {
	request ReadRound
	// isJoined reports that the round has several reads. It is guarded by the mutex of the inbox.
	isJoined bool
	// done is closed after index and err are set.
	done  chan struct{}
	index raft.Index
	err   error
}

func newSharedRead() *SharedRead {
	s := &SharedRead{done: make(chan struct{})}
	s.request.Done = func(index raft.Index, err error) {
		s.index, s.err = index, err
		close(s.done)
	}
	return s
}

// Done returns a channel that is closed when the round has ended.
func (s *SharedRead) Done() <-chan struct{} { return s.done }

// Wait waits for the end of the round. Its results are those of [Replica.ReadIndex].
func (s *SharedRead) Wait(ctx context.Context) (raft.Index, error) {
	select {
	case <-s.done:
		return s.index, s.err
	case <-ctx.Done():
		return 0, fmt.Errorf("waiting for a quorum to confirm the leader: %w", ctx.Err())
	}
}
