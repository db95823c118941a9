package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// syncInterval is the time after an entry at which a Set makes it durable. It bounds the replay after a crash.
const syncInterval = 10 * time.Second

// ErrReplaying reports that a database is ahead of the node, which has not applied its log again after a crash.
var ErrReplaying = errors.New("this node is applying its log again after a crash: try again later")

// now returns the position of the node.
func (s *Set) now() position {
	single := s.root.committed.Load() // first, because it is the position only until a ledger is published
	if p := s.published.Load(); p != nil {
		return *p
	}
	return single.position()
}

// Applied returns the index up to which all entries are applied.
func (s *Set) Applied() raft.Index { return s.now().base.Applied.Index }

// AppliedTerm returns the term of that entry.
func (s *Set) AppliedTerm() raft.Term { return s.now().base.Applied.Term }

// LastTime returns the time of the cluster after that entry, in Unix nanoseconds.
func (s *Set) LastTime() int64 { return s.now().time }

// Age returns the age of the cluster after that entry.
func (s *Set) Age() int64 { return s.now().age }

// Chain returns the result chain of the node, which is the sum of those of its databases. While a replay skips entries that a
// file already has, it returns an earlier one or zero.
func (s *Set) Chain() Chain { return s.now().chain }

// Replaying reports whether Chain is behind Applied.
func (s *Set) Replaying() bool {
	p := s.now()
	return p.chain.Index != p.base.Applied.Index
}

// ChainAt returns the result chain of the node after an earlier entry, see Engine.ChainAt.
func (s *Set) ChainAt(index raft.Index) (Chain, bool) {
	if current := s.Chain(); current.Index == index {
		return current, true
	}
	s.mu.Lock()
	hash, kept := s.history.lookup(index)
	s.mu.Unlock()
	if kept {
		return Chain{index, hash}, true
	}
	return s.root.earlierChain(index)
}

// copyLedger returns a copy of the ledger, or nil if there is none.
func (s *Set) copyLedger() *ledger {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ledger == nil {
		return nil
	}
	return s.ledger.clone()
}

// Newest returns the newest entry that the node or any of its files has applied. It opens all files.
func (s *Set) Newest() (raft.EntryID, error) {
	newest := s.now().base.Applied
	err := s.eachFile(func(f *heldFile) error {
		if applied := f.state.base.Applied; applied.Index > newest.Index {
			newest = applied
		}
		return nil
	})
	return newest, err
}

// Durable makes the applied entries of all databases durable and returns their end, see Engine.Durable.
func (s *Set) Durable() (raft.Base, error) {
	for !s.closed.Load() {
		if base, err := s.sync(); base != nil || err != nil {
			return *base, err
		}
		if base, err := s.root.Durable(); err != nil || s.published.Load() == nil {
			return base, err
		}
	}
	return raft.Base{}, ErrClosed
}

// sync makes the ledger durable and returns its position, or nil if there is no ledger. It does not wait for entries or transactions.
func (s *Set) sync() (*raft.Base, error) {
	s.syncing.acquire()
	defer s.syncing.release()
	l := s.copyLedger()
	if l == nil {
		return nil, nil
	}
	if l.base.Applied != s.durable.Applied {
		if err := s.store(l); err != nil {
			return new(raft.Base), fmt.Errorf("making the applied entries durable: %w", err)
		}
		s.durable = l.base
	}
	return &l.base, nil
}

// store syncs the files that have changed since the last call, and then stores a ledger.
func (s *Set) store(l *ledger) error {
	files := s.root.config.Files
	for id, mark := range l.marks {
		e := s.engine(id)
		if e == nil || mark.Index <= s.durable.Applied.Index {
			continue
		}
		// All commits are in the write-ahead log or were synced by a checkpoint, which SQLite runs before it removes the log.
		if err := syncFile(files, e.file()+"-wal"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return s.files().writeLedger(files, l)
}

// keepDurable syncs the ledger syncInterval after it has advanced, until the Set is closed.
func (s *Set) keepDurable() {
	for {
		select {
		case <-s.advanced:
		case <-s.stop:
			return
		}
		select {
		case <-time.After(syncInterval):
		case <-s.stop:
			return
		}
		if _, err := s.sync(); err != nil {
			s.root.log.Warn("after a crash this node would apply more entries again", "err", err)
		}
	}
}
