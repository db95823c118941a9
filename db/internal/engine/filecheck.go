package engine

import (
	"errors"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// A file can be intact and yet wrong: SQLite ignores a write-ahead log from a changed byte on, and an operator may put
// back an older copy or the file of another database. So each file is compared with the position when its engine is
// loaded, and with the engine whenever a connection is opened. The result chain identifies both the database and its
// last entry.

// Log is the Raft log of a node, see wal.WAL.Entries.
type Log interface {
	Entries(first, last raft.Index, maxBytes int) ([]raft.Entry, error)
}

// UseLog gives the Set the log from which it repairs files, and by which it checks those that are ahead of the node.
func (s *Set) UseLog(log Log) { s.log.Store(&log) }

// checkPlace compares the state of a file with the position. It returns an error unless the file belongs to the
// database. complete is the entry that the file must have.
func (s *Set) checkPlace(id model.DatabaseID, g files.Generation, file *system.State) (complete raft.Index, _ error) {
	s.mu.Lock()
	stored, complete, position, exists := s.position.PlaceOf(id)
	s.mu.Unlock()
	if !exists {
		return 0, model.ErrNoDatabase
	}
	switch at := file.Base.Applied; {
	case files.Contradicts(file.Chain, stored),
		at.Index > complete && at.Index <= position,
		id == model.DefaultID && len(file.Databases().All) == 0,
		id != model.DefaultID && (file.Cluster != s.root.Cluster() || at.Index < raft.Index(id)),
		at.Index != stored.Index && s.isOfOther(at, id):
		return 0, files.ForeignError(g, at.Index)
	}
	return complete, nil
}

// isOfOther reports whether the log shows that an entry is not one of a database. The log may lack the entry.
func (s *Set) isOfOther(entry raft.EntryID, id model.DatabaseID) bool {
	log := s.log.Load()
	if log == nil || entry.Index == raft.Index(id) {
		return false
	}
	found, err := (*log).Entries(entry.Index, entry.Index, 1)
	if err != nil || len(found) == 0 || found[0].ID != entry {
		return false
	}
	d, err := model.DecodeEntry(found[0])
	return err == nil && d.Database() != id && !d.Resets(id)
}

// checkComplete is checkPlace, and also returns an error if the file lacks entries.
func (s *Set) checkComplete(id model.DatabaseID, g files.Generation, file *system.State) error {
	complete, err := s.checkPlace(id, g, file)
	if at := file.Base.Applied.Index; err == nil && at < complete {
		return files.BehindError(g, at, complete)
	}
	return err
}

// expectation tells connections what to expect of the file of a loaded engine.
type expectation struct {
	// horizon is the newest entry that the applier has begun. Its commit precedes the published state.
	horizon atomic.Uint64
	// switches is odd while the generation and the published state do not belong together.
	switches atomic.Uint64
}

// checkAgainst returns an error unless a file can have a state, if the engine had another one before the file was read.
func (x *expectation) checkAgainst(g files.Generation, file, before *system.State) error {
	return g.CheckEnd(file.Chain, before.Chain, raft.Index(x.horizon.Load()))
}

// openChecked opens a connection to the current generation. The file of a named database may have changed while it was
// closed.
func (e *Engine) openChecked(o sqlite.Options) (*sqlite.Conn, error) {
	switches, g, before := e.expected.switches.Load(), e.generation.Load(), e.State()
	conn, err := g.Open(o)
	e.noteOpening(e.id, err)
	if e.id == model.DefaultID {
		return conn, err
	}
	var file system.State
	if err == nil {
		err = file.LoadMeta(conn)
	}
	isSwitched := switches%2 == 1 || switches != e.expected.switches.Load()
	if err == nil && !isSwitched {
		err = e.expected.checkAgainst(*g, &file, before)
	}
	switch {
	case err == nil:
		return conn, nil
	case conn != nil:
		err = errors.Join(err, conn.Close())
	}
	if isSwitched {
		return nil, errors.Join(errReplaced, err)
	}
	return nil, e.contain(g.AsDamage(err))
}
