package engine

import (
	"errors"
	"io/fs"
	"os"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// A file can be intact and yet wrong: SQLite ignores a write-ahead log from a changed byte on, and an operator may put back an
// older copy or the file of another database. So each file is compared with the ledger when its engine is loaded, and with the
// engine whenever a connection is opened. The result chain identifies both the database and its last entry.

// Log is the Raft log of a node, see wal.WAL.Entries.
type Log interface {
	Entries(first, last raft.Index, maxBytes int) ([]raft.Entry, error)
}

// UseLog gives the Set the log from which it repairs files, and by which it checks those that are ahead of the node.
func (s *Set) UseLog(log Log) { s.log.Store(&log) }

func behindError(g generation, at, want raft.Index) error {
	return damagef("%s lacks entries: it ends at entry %d instead of %d", g.file(), at, want)
}

func foreignError(g generation, at raft.Index) error {
	return damagef("%s, which ends at entry %d, belongs to another database or has another history", g.file(), at)
}

// checkPlace compares the state of a file with the ledger. It returns an error unless the file belongs to the database.
// complete is the entry that the file must have.
func (s *Set) checkPlace(id DatabaseID, g generation, file *state) (complete raft.Index, _ error) {
	s.mu.Lock()
	mark, exists := Chain{}, false
	if s.ledger != nil {
		mark, exists = s.ledger.marks[id]
	}
	if !exists {
		s.mu.Unlock()
		return 0, ErrNoDatabase
	}
	complete, position := s.ledger.newestOf(id), s.ledger.base.Applied.Index
	s.mu.Unlock()
	switch at := file.base.Applied; {
	case at.Index == mark.Index && file.chain != mark,
		at.Index > complete && at.Index <= position,
		id == DefaultID && len(file.databases().all) == 0,
		id != DefaultID && (file.cluster != s.root.Cluster() || at.Index < raft.Index(id)),
		at.Index != mark.Index && s.isOfOther(at, id):
		return 0, foreignError(g, at.Index)
	}
	return complete, nil
}

// isOfOther reports whether the log shows that an entry is not one of a database. The log may lack the entry.
func (s *Set) isOfOther(entry raft.EntryID, id DatabaseID) bool {
	log := s.log.Load()
	if log == nil || entry.Index == raft.Index(id) {
		return false
	}
	found, err := (*log).Entries(entry.Index, entry.Index, 1)
	if err != nil || len(found) == 0 || found[0].ID != entry {
		return false
	}
	d, err := decodeEntry(found[0])
	return err == nil && d.database() != id && !d.resets(id)
}

// checkComplete is checkPlace, and also returns an error if the file lacks entries.
func (s *Set) checkComplete(id DatabaseID, g generation, file *state) error {
	complete, err := s.checkPlace(id, g, file)
	if at := file.base.Applied.Index; err == nil && at < complete {
		return behindError(g, at, complete)
	}
	return err
}

// asDamage returns an error for which Damaged is true, if the error of opening a file shows that it is missing or no database of rsqld.
func (g generation) asDamage(err error) error {
	switch sqliteCode(err) {
	case sqlite.CodeError: // it lacks the internal tables, for example because it is empty
		return damagef("%v", err)
	case sqlite.CodeCantOpen:
		if _, gone := os.Stat(g.file()); errors.Is(gone, fs.ErrNotExist) {
			return damagef("%s is missing", g.file())
		}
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
func (x *expectation) checkAgainst(g generation, file, before *state) error {
	switch at, want := file.base.Applied.Index, before.base.Applied.Index; {
	case at < want:
		return behindError(g, at, want)
	case at == want && file.chain != before.chain, at > want && at > raft.Index(x.horizon.Load()):
		return foreignError(g, at)
	}
	return nil
}

// openChecked opens a connection to the current generation. The file of a named database may have changed while it was closed.
func (e *Engine) openChecked(o sqlite.Options) (*sqlite.Conn, error) {
	switches, g, before := e.expected.switches.Load(), e.generation.Load(), e.committed.Load()
	conn, err := g.open(o)
	if e.id == DefaultID {
		return conn, err
	}
	var file state
	if err == nil {
		err = file.loadMeta(conn)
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
	return nil, e.contain(g.asDamage(err))
}
