package archive

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// follower learns how far the leader has archived. A node must keep the later entries, because it may become the leader, and
// only it can report a leader that archives nothing. A store charges for each listed object, so it lists only the newest ones.
type follower struct {
	*shared
	// looked is the time of the last listing of the log, and audited that of the verifications.
	looked, audited time.Time
	// cursor is the first entry of the newest span.
	cursor raft.Index
	warned bool
	// term is the last one in which this archive was found to be that of the leader.
	term raft.Term
}

func (f *follower) step(ctx context.Context, applied raft.Index) error {
	pause := slowIntervals * f.config.Interval
	isDue := time.Since(f.looked) >= pause
	if isDue {
		if err := f.claim(ctx); err != nil {
			return err
		}
		f.term = 0
	}
	if err := f.findLeader(ctx); err != nil || !isDue {
		return err
	}
	before := f.current()
	if before.Archived < applied {
		if err := f.follow(ctx); err != nil {
			return err
		}
	}
	if time.Since(f.audited) >= f.config.SnapshotInterval {
		h, err := f.list(ctx, verifiedDir, 0)
		if err != nil {
			return err
		}
		f.audited = time.Now()
		f.update(func(s *Status) { s.Verified = h.Verified })
	}
	stalled := before.Archived < applied && f.current().Archived == before.Archived && time.Since(before.Current) >= 2*pause
	if stalled && !f.warned {
		f.config.Logger.Warn("the leader adds nothing to the archive: check its log, and that it runs with the same --archive", "since", before.Current)
	}
	f.looked, f.warned = time.Now(), stalled
	return nil
}

// findLeader checks that the leader writes this archive, and learns the epoch. Addresses cannot show that, because the
// same path may be a local directory on each machine.
func (f *follower) findLeader(ctx context.Context) error {
	member := f.config.Member
	if member == nil || member.Term() == f.term {
		return nil
	}
	term, announced := member.Term(), member.LeaderWriter(ctx)
	if announced == "" {
		return nil
	}
	var number uint64
	if _, err := fmt.Sscanf(announced, writerFormat, &number, new(string)); err != nil {
		return fmt.Errorf("the leader names the writer %q: %w", announced, err)
	}
	w, err := f.readWriter(ctx, number)
	if err != nil {
		return err
	}
	if w.String() != announced {
		return cmp.Or(f.claim(ctx), errOtherArchive) // the cause may be a key
	}
	if f.term = term; f.setEpoch(w.Epoch) {
		f.cursor, f.looked = 0, time.Time{}
	}
	return nil
}

// follow updates Status.Archived.
func (f *follower) follow(ctx context.Context) error {
	h, err := f.list(ctx, logDir, f.cursor)
	if err == nil && len(h.Log) == 0 && f.cursor > 0 { // the span was merged or has expired
		h, err = f.list(ctx, logDir, 0)
	}
	if err != nil {
		return err
	}
	if f.cursor = 0; len(h.Log) > 0 {
		f.cursor = h.Log[len(h.Log)-1].First
	}
	first, last := h.run()
	if archived := f.current().Archived; last <= archived { // the archive may end with a snapshot
		if h, err = f.list(ctx, snapshotDir, archived+1); err != nil {
			return err
		}
		first, last = h.end()+1, h.end()
	}
	f.update(func(s *Status) {
		if first > s.Archived+1 {
			s.First = first
		}
		s.Archived = max(s.Archived, last)
	})
	return nil
}

// list returns the objects of one kind from an index on.
func (s *shared) list(ctx context.Context, dir string, from raft.Index) (*History, error) {
	prefix := s.prefix() + dir
	objects, err := s.store.ListAfter(ctx, prefix, fmt.Sprintf("%s%016x", prefix, uint64(from)))
	if err != nil {
		return nil, fmt.Errorf("listing the archive: %w", err)
	}
	if histories := historiesOf(objects); len(histories) > 0 {
		return &histories[0], nil
	}
	return new(History), nil
}
