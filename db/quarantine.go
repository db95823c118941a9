package db

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
)

// quarantineNote keeps the quarantine file consistent with the state of the engine. Both change under one lock, so that
// the end of a quarantine cannot remove the file of the next one.
type quarantineNote struct {
	mu sync.Mutex // held while the file and the engine's state change
	// written reports that the file exists or may exist.
	written bool
}

// restoreQuarantine restores the quarantine of a node that was quarantined when it stopped. It also quarantines the
// database if the file cannot be read: the existence of the file shows that the database must not be used, and another
// node can send a snapshot.
func (n *Node) restoreQuarantine() {
	q, found := n.dir.Quarantine()
	if !found {
		return
	}
	n.noted.mu.Lock()
	defer n.noted.mu.Unlock()
	n.noted.written = true
	if !q.About(n.engine.Generation()) {
		// The node stopped after a snapshot had replaced the database, and before the file was removed.
		n.log.Info("the quarantine is obsolete: a snapshot has replaced the database", "node", n.self.Node, "err", q)
		n.deleteQuarantineFile()
		return
	}
	n.engine.Quarantine(engine.Chain{}, q)
	keys := []any{"node", n.self.Node, "err", q}
	if q.Unread != nil {
		keys = append(keys, "hint", "the node requests a snapshot from the voters; "+
			"if this node has the only correct copy, stop it and remove the file")
	}
	n.log.Error("this node is quarantined: it serves no requests until a snapshot has replaced its database", keys...)
}

// hexChain formats the hash of a result chain.
func hexChain(hash uint64) string { return fmt.Sprintf("%016x", hash) }

// quarantine quarantines this node's database durably because of the chain found.
func (n *Node) quarantine(found engine.Chain, q datadir.Quarantine) {
	if n.noteQuarantine(found, q) {
		n.updateFitness()
	}
}

// noteQuarantine is quarantine without the update of the node's fitness. It returns false if a snapshot has replaced
// the database in which the chain was found.
func (n *Node) noteQuarantine(found engine.Chain, q datadir.Quarantine) bool {
	n.noted.mu.Lock()
	defer n.noted.mu.Unlock()
	q.Generation = n.engine.Generation()
	if !n.engine.Quarantine(found, q) {
		return false
	}
	n.log.Error("this node has diverged: it serves no requests until a snapshot has replaced its database",
		"node", n.self.Node, "err", q)
	if err := n.writeQuarantineFile(q); err != nil {
		n.log.Error("cannot write the quarantine file: after a restart the node must detect the divergence again",
			"node", n.self.Node, "err", err)
	}
	return true
}

// writeQuarantineFile writes the quarantine file durably. The caller holds n.noted.mu.
func (n *Node) writeQuarantineFile(q datadir.Quarantine) error {
	text, err := json.Marshal(q)
	if err != nil {
		return err
	}
	n.noted.written = true
	return n.dir.Replace(datadir.QuarantineFile, append(text, '\n'))
}

// dropRows makes room for a snapshot and quarantines the database, unless it has applied an entry after through.
func (n *Node) dropRows(through raft.Index) error {
	n.noted.mu.Lock()
	defer n.noted.mu.Unlock()
	var q datadir.Quarantine
	earlier := errors.As(n.engine.Quarantined(), &q)
	chain := hexChain(n.engine.Chain().Hash)
	q.Index, q.Mine, q.Others = cmp.Or(q.Index, through), cmp.Or(q.Mine, chain), cmp.Or(q.Others, chain)
	q.Dropped, q.Generation, q.Unread = true, "", nil
	if err := n.volume.DropBallast(); err != nil {
		return err
	}
	bytes := n.engine.Size()
	err := n.engine.DropRows(through, q, func(generation string) error {
		if !earlier { // an earlier quarantine must also cover the old generation
			q.Generation = generation
		}
		return n.writeQuarantineFile(q)
	})
	if err != nil {
		return fmt.Errorf("dropping the rows of node %d to make room for a snapshot: %w", n.self.Node, err)
	}
	n.log.Warn("this node has dropped its rows to make room for a snapshot: it serves no requests until that is installed",
		"node", n.self.Node, "index", through, "bytes", bytes)
	return nil
}

// keepBallast creates the ballast of the volume, unless rows are being dropped, which needs its space.
func (n *Node) keepBallast(free uint64) error {
	if !n.noted.mu.TryLock() {
		return nil
	}
	defer n.noted.mu.Unlock()
	return n.volume.CreateBallast(free)
}

// hasDroppedRows reports whether this node waits for a snapshot after dropRows.
func (n *Node) hasDroppedRows() bool {
	q, _ := errors.AsType[datadir.Quarantine](n.engine.Quarantined())
	return q.Dropped
}

// released removes the quarantine file after a snapshot has ended the quarantine.
func (n *Node) released() {
	if n.removeQuarantineFile() {
		n.updateFitness()
	}
}

// removeQuarantineFile removes the file of an ended quarantine. It reports whether a quarantine had ended.
func (n *Node) removeQuarantineFile() bool {
	n.noted.mu.Lock()
	defer n.noted.mu.Unlock()
	if !n.noted.written || n.engine.Quarantined() != nil {
		return false
	}
	n.deleteQuarantineFile()
	n.log.Info("this node's database was replaced: it is no longer quarantined", "node", n.self.Node)
	return true
}

// deleteQuarantineFile deletes the quarantine file. The caller holds n.noted.mu.
func (n *Node) deleteQuarantineFile() {
	n.noted.written = false
	err := os.Remove(n.dir.File(datadir.QuarantineFile))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = n.dir.Sync()
	}
	if err != nil {
		n.log.Warn("cannot remove the file of an ended quarantine: remove it manually",
			"node", n.self.Node, "file", n.dir.File(datadir.QuarantineFile), "err", err)
	}
}

// refuseQuarantined returns the error for all requests while this node's database is quarantined, or nil. The error
// permits a retry on another node.
func (n *Node) refuseQuarantined() *fault.Error {
	why := n.engine.Quarantined()
	if why == nil {
		return nil
	}
	return fault.Quarantined(why)
}
