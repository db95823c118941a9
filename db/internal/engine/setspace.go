package engine

import (
	"errors"
	"fmt"
	"math"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// SizeOf returns the size of the files of a database in bytes. It does not open them.
func (s *Set) SizeOf(id model.DatabaseID) int64 {
	if id == model.DefaultID {
		return s.root.Size()
	}
	return s.open.sizeOf(id)
}

// Size returns the size of the files of all databases in bytes.
func (s *Set) Size() (bytes int64) {
	for _, d := range s.catalog.Load().All {
		bytes += s.SizeOf(d.ID)
	}
	return bytes
}

// Written returns the number of bytes that commits of all databases have written since the start.
func (s *Set) Written() int64 { return s.root.writtenByAll.Load() }

// Owed returns the bytes by which the files of the databases must still grow, for pages in their write-ahead logs.
func (s *Set) Owed() int64 { return s.root.disk.Owed() }

// DiskOf returns the space of the node that has the databases.
func DiskOf(s *Set) *files.Disk { return s.root.disk }

// Shrink calls Engine.Shrink for each open database. Closing has shrunk the others.
func (s *Set) Shrink() (err error) {
	for _, e := range s.Awake() {
		if e.rehearsals.Current() == nil { // the others must not wait for it
			err = errors.Join(err, e.Shrink())
		}
	}
	return err
}

// Trim calls Engine.Trim for each open database.
func (s *Set) Trim() {
	for _, e := range s.Awake() {
		e.Trim()
	}
}

// Suspend makes Apply return why, see Engine.Suspend.
func (s *Set) Suspend(why error) (resume func()) {
	s.applying.acquire()
	defer s.applying.release()
	for _, e := range s.Awake() {
		resume = e.Suspend(why) // each frees its own space, and replaces the suspension of the node
	}
	return resume
}

// DropRows makes room for a snapshot, see Engine.DropRows. It also deletes the files of the named databases. They may
// have entries after through, which the log keeps until the position has reached them.
func (s *Set) DropRows(through raft.Index, why error, note func(generation string) error) error {
	s.applying.acquire()
	defer s.applying.release()
	if s.position == nil {
		return s.root.DropRows(through, why, note)
	}
	if applied := s.Applied(); applied > through {
		return fmt.Errorf("this node has meanwhile applied the entries up to %d", applied)
	}
	err := s.root.DropRows(math.MaxUint64, why, note)
	if err != nil {
		return err
	}
	s.loading.acquire()
	defer s.loading.release()
	for _, e := range s.loaded() { // an open file keeps its space
		err = errors.Join(err, s.open.disconnect(e, errRowsDropped))
	}
	for _, id := range s.position.IDs()[1:] {
		err = errors.Join(err, s.files().First(id).RemoveAll())
		s.open.setSize(id, 0)
	}
	return err
}
