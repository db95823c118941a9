package heal

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/raft"
)

// QuarantineConfig contains what a Quarantine depends on.
type QuarantineConfig struct {
	Dir       *datadir.Dir
	Databases *engine.Set
	Log       *slog.Logger
	Self      datadir.Node
	Volume    *disk.Volume
}

// Quarantine prevents the use of a database that is wrong or incomplete, also after a restart, until a snapshot replaces it.
type Quarantine struct {
	dir       *datadir.Dir
	databases *engine.Set
	log       *slog.Logger
	self      datadir.Node
	volume    *disk.Volume

	noted quarantineNote
}

// NewQuarantine returns a Quarantine. It starts no goroutine.
func NewQuarantine(c QuarantineConfig) *Quarantine {
	return &Quarantine{
		dir: c.Dir, databases: c.Databases, log: c.Log, self: c.Self, volume: c.Volume,
	}
}

// quarantineNote keeps the quarantine file consistent with the state of the engine. Both change under one lock, so that
// the end of a quarantine cannot remove the file of the next one.
type quarantineNote struct {
	mu sync.Mutex // held while the file and the engine's state change
	// written reports that the file exists or may exist.
	written bool
}

// Restore restores the quarantine of a node that was quarantined when it stopped. It also quarantines the
// database if the file cannot be read: the existence of the file shows that the database must not be used, and another
// node can send a snapshot.
func (qt *Quarantine) Restore() {
	q, found := qt.dir.Quarantine()
	if !found {
		return
	}
	qt.noted.mu.Lock()
	defer qt.noted.mu.Unlock()
	qt.noted.written = true
	if !q.About(qt.databases.Generation()) {
		// The node stopped after a snapshot had replaced the database, and before the file was removed.
		qt.log.Info("the quarantine is obsolete: a snapshot has replaced the database", "node", qt.self.Node, "err", q)
		qt.deleteQuarantineFile()
		return
	}
	qt.databases.Quarantine(model.Chain{}, q)
	keys := []any{"node", qt.self.Node, "err", q}
	if q.Unread != nil {
		keys = append(keys, "hint", "the node requests a snapshot from the voters; "+
			"if this node has the only correct copy, stop it and remove the file")
	}
	qt.log.Error("this node is quarantined: it serves no requests until a snapshot has replaced its database", keys...)
}

// hexChain formats the hash of a result chain.
func hexChain(hash uint64) string { return fmt.Sprintf("%016x", hash) }

// enter is quarantine without the update of the node's fitness. It returns false if a snapshot has replaced
// the database in which the chain was found, or the generation that q names.
func (qt *Quarantine) enter(found model.Chain, q datadir.Quarantine) bool {
	qt.noted.mu.Lock()
	defer qt.noted.mu.Unlock()
	if !q.About(qt.databases.Generation()) {
		return false
	}
	q.Generation = qt.databases.Generation()
	if !qt.databases.Quarantine(found, q) {
		return false
	}
	qt.log.Error("this node has diverged: it serves no requests until a snapshot has replaced its database",
		"node", qt.self.Node, "err", q)
	if err := qt.writeQuarantineFile(q); err != nil {
		qt.log.Error("cannot write the quarantine file: after a restart the node must detect the divergence again",
			"node", qt.self.Node, "err", err)
	}
	return true
}

// writeQuarantineFile writes the quarantine file durably. The caller holds qt.noted.mu.
func (qt *Quarantine) writeQuarantineFile(q datadir.Quarantine) error {
	text, err := json.Marshal(q)
	if err != nil {
		return err
	}
	qt.noted.written = true
	return qt.dir.Replace(datadir.QuarantineFile, append(text, '\n'))
}

// dropRows makes room for a snapshot and quarantines the database, unless it has applied an entry after through.
func (qt *Quarantine) dropRows(through raft.Index) error {
	qt.noted.mu.Lock()
	defer qt.noted.mu.Unlock()
	var q datadir.Quarantine
	earlier := errors.As(qt.databases.Quarantined(), &q)
	chain := hexChain(qt.databases.Chain().Hash)
	q.Index, q.Mine, q.Others = cmp.Or(q.Index, through), cmp.Or(q.Mine, chain), cmp.Or(q.Others, chain)
	q.Dropped, q.Generation, q.Unread = true, "", nil
	if err := qt.volume.DropBallast(); err != nil {
		return err
	}
	bytes := qt.databases.Size()
	err := qt.databases.DropRows(through, q, func(generation string) error {
		if !earlier { // an earlier quarantine must also cover the old generation
			q.Generation = generation
		}
		return qt.writeQuarantineFile(q)
	})
	if err != nil {
		return fmt.Errorf("dropping the rows of node %d to make room for a snapshot: %w", qt.self.Node, err)
	}
	qt.log.Warn("this node has dropped its rows to make room for a snapshot: it serves no requests until that is installed",
		"node", qt.self.Node, "index", through, "bytes", bytes)
	return nil
}

// KeepBallast creates the ballast of the volume, unless rows are being dropped, which needs its space.
func (qt *Quarantine) KeepBallast(free uint64) error {
	if !qt.noted.mu.TryLock() {
		return nil
	}
	defer qt.noted.mu.Unlock()
	return qt.volume.CreateBallast(free)
}

// hasDroppedRows reports whether this node waits for a snapshot after dropRows.
func (qt *Quarantine) hasDroppedRows() bool {
	q, _ := errors.AsType[datadir.Quarantine](qt.databases.Quarantined())
	return q.Dropped
}

// removeQuarantineFile removes the file of an ended quarantine. It reports whether a quarantine had ended.
func (qt *Quarantine) removeQuarantineFile() bool {
	qt.noted.mu.Lock()
	defer qt.noted.mu.Unlock()
	if !qt.noted.written || qt.databases.Quarantined() != nil {
		return false
	}
	qt.deleteQuarantineFile()
	qt.log.Info("this node's database was replaced: it is no longer quarantined", "node", qt.self.Node)
	return true
}

// deleteQuarantineFile deletes the quarantine file. The caller holds qt.noted.mu.
func (qt *Quarantine) deleteQuarantineFile() {
	qt.noted.written = false
	err := os.Remove(qt.dir.File(datadir.QuarantineFile))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = qt.dir.Sync()
	}
	if err != nil {
		qt.log.Warn("cannot remove the file of an ended quarantine: remove it manually",
			"node", qt.self.Node, "file", qt.dir.File(datadir.QuarantineFile), "err", err)
	}
}
