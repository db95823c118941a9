package archive

import (
	"cmp"
	"context"
	"errors"
	"sort"
	"time"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// shipper uploads the entries of the leader. On other nodes, it asks a follower how far they are archived.
type shipper struct {
	*shared
	// turn is the lock for the fields below.
	turn
	follower follower
	tenure   *tenure
	backlog  backlog
	// chains are those of the databases at the beginning of an upload, and stored those in the spans of this leader.
	chains, stored chains
	// snapshot is the index of the newest snapshot at the last look, and skipped the end of the last counted gap.
	snapshot, skipped raft.Index
	// written is the time of the last upload of entries, and marked that of the last upload of entries or of a marker.
	written, marked time.Time
	// anchor is the name of the first marker of the history, as seen at the time anchored.
	anchor   string
	anchored time.Time
}

func newShipper(s *shared) *shipper {
	return &shipper{shared: s, turn: newTurn(), follower: follower{shared: s}, tenure: newTenure(s)}
}

// step does what is due at each interval.
func (s *shipper) step(ctx context.Context) error {
	return s.locked(ctx, func() (err error) {
		chain, _ := s.config.Source.Applied()
		s.backlog.add(chain.Index, time.Now())
		leading := s.config.Source.Leading()
		if leading || s.current().writing {
			err = s.ship(ctx, false)
		} else {
			err = s.follower.step(ctx, chain.Index)
		}
		s.update(func(status *Status) {
			if status.Restorable || !leading {
				status.Current = later(status.Current, s.backlog.settle(status.Archived))
			}
		})
		return err
	})
}

// flush uploads all applied entries, and records the time.
func (s *shipper) flush(ctx context.Context) error {
	return s.locked(ctx, func() error { return s.ship(ctx, true) })
}

// catchUp reads the archive again and uploads the applied entries that it lacks at its end.
func (s *shipper) catchUp(ctx context.Context) error {
	return s.locked(ctx, func() error {
		isLeader := s.config.Source.Leading()
		if !isLeader && !s.tenure.mayFinish() {
			return errNotWriting
		}
		if err := s.look(ctx, isLeader); err != nil {
			return err
		}
		return s.upload(ctx)
	})
}

// takeOver is like flush, and overrides a refusal to write the archive.
func (s *shipper) takeOver(ctx context.Context) error {
	return s.locked(ctx, func() error {
		err := s.ship(ctx, true)
		if errors.Is(err, ErrConflict) {
			s.tenure.isForced = true
			err = s.ship(ctx, true)
			s.tenure.isForced = false
		}
		return err
	})
}

// lead returns nil if this leader may upload now.
func (s *shipper) lead(ctx context.Context) error {
	const mostLooks = 4
	for range mostLooks {
		if s.current().writing {
			if lasts, err := s.tenure.lasts(ctx); lasts || err != nil {
				return err
			}
			s.update(func(s *Status) { s.writing = false })
		}
		if err := s.look(ctx, true); errors.Is(err, errOvertaken) {
			continue
		} else if err != nil {
			return err
		}
		s.written, s.marked = time.Now(), time.Now()
		// Another leader may have stopped before a snapshot that was due.
		s.update(func(s *Status) { s.writing, s.recheck = true, true })
	}
	return errOvertaken
}

// ship does the work of the leader. A former leader uploads once more, because the log of the next one may begin later.
func (s *shipper) ship(ctx context.Context, last bool) error {
	if !s.config.Source.Leading() {
		if !s.current().writing {
			return nil
		}
		s.update(func(s *Status) { s.writing, s.Restorable = false, false })
		if !s.tenure.mayFinish() {
			return nil
		}
		return s.upload(ctx)
	}
	if err := s.lead(ctx); err != nil {
		return err
	}
	if err := s.upload(ctx); err != nil {
		return err
	}
	if last || time.Since(s.marked) >= idlePause(s.marked.Sub(s.written), s.config.Interval) {
		if err := s.mark(ctx); err != nil {
			return err
		}
	}
	return s.checkAnchor(ctx)
}

// idlePause returns the time from one marker of an idle leader to the next. It grows with the time since the last entry.
func idlePause(idle, interval time.Duration) time.Duration {
	return min(max(idle, interval), slowIntervals*interval)
}

// look reads from the archive where its log ends. An empty archive begins with the next entry.
func (s *shipper) look(ctx context.Context, isLeader bool) (err error) {
	if err := s.claim(ctx); err != nil {
		return err
	}
	var h *History
	if isLeader {
		h, err = s.tenure.enter(ctx)
	} else {
		h, err = readEpoch(ctx, s.store, s.config.Cluster, s.epoch())
	}
	if err != nil {
		return err
	}
	s.stored = nil
	if s.snapshot = 0; len(h.Snapshots) > 0 {
		s.snapshot = h.Snapshots[len(h.Snapshots)-1].Index
	}
	first, last := h.run()
	chain, _ := s.config.Source.Applied()
	s.update(func(status *Status) {
		if last == 0 {
			last = cmp.Or(s.snapshot, min(status.Archived, chain.Index), chain.Index)
			first = last + 1
		}
		status.First, status.Archived = first, last
	})
	return nil
}

// run returns the last sequence of entries in the log.
func (h *History) run() (first, last raft.Index) {
	for _, s := range h.Log {
		if last == 0 || s.First > last+1 {
			first = s.First
		}
		last = max(last, s.Last)
	}
	return first, last
}

// upload stores the entries that are applied at its beginning.
func (s *shipper) upload(ctx context.Context) error {
	chain, at := s.applied()
	if s.config.Member != nil && s.current().Archived < chain.Index {
		s.chains = chains{}
		for id, own := range s.config.Member.Chains() {
			s.chains[id] = own.Hash
		}
	}
	for {
		from := s.current().Archived
		if from >= chain.Index {
			return nil
		}
		entries, err := s.config.Source.Entries(from+1, chain.Index, s.spanBytes)
		switch {
		case errors.Is(err, wal.ErrCompacted) && !s.config.Source.Leading():
			return nil
		case errors.Is(err, wal.ErrCompacted):
			err = s.skip(ctx, chain.Index)
		case err == nil:
			err = s.put(ctx, entries, chain, at)
		}
		if err != nil {
			return err
		}
	}
}

// skip continues after the entries that are neither in the archive nor in the log.
func (s *shipper) skip(ctx context.Context, applied raft.Index) error {
	if err := s.look(ctx, true); err != nil { // another leader may have stored them
		return err
	}
	from := s.current().Archived
	resume := from + raft.Index(sort.Search(int(max(applied, from)-from), func(i int) bool {
		index := from + 1 + raft.Index(i)
		_, err := s.config.Source.Entries(index, index, 1) // the upload reports other errors
		return !errors.Is(err, wal.ErrCompacted)
	}))
	if resume == from {
		return nil
	}
	isNew := resume > max(s.snapshot, s.skipped)
	if s.skipped = resume; isNew {
		s.config.Logger.Error("entries have left the log before they were archived: the moments between two snapshots cannot be restored",
			"first", uint64(from+1), "last", uint64(resume))
	}
	s.update(func(status *Status) {
		if status.First, status.Archived = resume+1, resume; isNew {
			status.Gaps, status.LastGap = status.Gaps+1, time.Now()
			status.Restorable, status.recheck = false, true
		}
	})
	return nil
}

// put stores entries. chain and at describe the newest applied entry, which may be a later one.
func (s *shipper) put(ctx context.Context, entries []raft.Entry, chain model.Chain, at time.Time) error {
	if err := s.claim(ctx); err != nil { // the store may be a directory that was emptied or unmounted
		return err
	}
	if err := s.storeRestoreKey(ctx); err != nil { // the entries may contain tokens of a new authority
		return err
	}
	if err := s.putExcerpt(ctx, entries, at); err != nil { // first, because the next leader continues after the span
		return err
	}
	m := &archivepb.Log{Origin: s.config.Program.origin(), First: uint64(entries[0].ID.Index)}
	for _, e := range entries {
		m.Entries = append(m.Entries, encodeEntry(e))
	}
	last := entries[len(entries)-1].ID.Index
	stored := s.stored
	if last == chain.Index && chain.Hash != 0 {
		m.Chain, m.Chains, stored = chain.Hash, s.chains.since(stored), s.chains
	}
	name := objectName(s.prefix(), logDir, entries[0].ID.Index, last, at)
	n, err := put(ctx, s.store, name, m)
	if err == nil {
		s.stored, s.tenure.own[name] = stored, true
		s.written, s.marked = time.Now(), time.Now()
		s.update(func(s *Status) { s.Archived, s.Uploaded = last, s.Uploaded+int64(n) })
	}
	return err
}

// putExcerpt stores the entries that have created or dropped a database, if there are any.
func (s *shipper) putExcerpt(ctx context.Context, entries []raft.Entry, at time.Time) error {
	if s.config.Databases == nil {
		return nil
	}
	m := excerptOf(entries, s.config.Databases)
	if m == nil {
		return nil
	}
	m.Origin = s.config.Program.origin()
	first := raft.Index(m.First)
	n, err := put(ctx, s.store, objectName(s.prefix(), catalogDir, first, first+raft.Index(len(m.Entries)-1), at), m)
	s.update(func(s *Status) { s.Uploaded += int64(n) })
	return err
}

// mark records that there is no newer entry than the archived ones. This distinguishes an idle cluster from a stalled archive.
func (s *shipper) mark(ctx context.Context) error {
	chain, at := s.applied()
	if s.config.Now == nil || chain.Index != s.current().Archived {
		return nil
	}
	err := s.claim(ctx)
	if err == nil {
		_, err = putMarker(ctx, s.store, s.prefix(), currentDir, chain.Index, at)
	}
	if err == nil {
		s.marked = time.Now()
	}
	return err
}

// checkAnchor has the archive checked if it was exchanged for another one of this cluster, as when a file system is mounted again.
func (s *shipper) checkAnchor(ctx context.Context) error {
	if time.Since(s.anchored) < slowIntervals*s.config.Interval {
		return nil
	}
	objects, err := s.store.List(ctx, s.prefix()+beginDir)
	if err != nil {
		return err
	}
	anchor := ""
	if len(objects) > 0 {
		anchor = objects[0].Name
	}
	if anchor != s.anchor {
		s.update(func(s *Status) { s.recheck = true })
	}
	s.anchor, s.anchored = anchor, time.Now()
	return nil
}

// backlog remembers until when each applied entry was the newest one, until it is archived.
type backlog []sighting

type sighting struct {
	index raft.Index
	time  time.Time
}

func (b *backlog) add(index raft.Index, now time.Time) {
	const most = 1024
	if n := len(*b); n == most || n > 0 && (*b)[n-1].index == index {
		*b = (*b)[:n-1]
	}
	*b = append(*b, sighting{index, now})
}

// settle forgets the archived entries. It returns the time until which no other one was applied, or zero.
func (b *backlog) settle(archived raft.Index) (until time.Time) {
	for len(*b) > 0 && (*b)[0].index <= archived {
		until, *b = (*b)[0].time, (*b)[1:]
	}
	return until
}
