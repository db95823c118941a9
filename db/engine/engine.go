package engine

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/changes"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// Engine is one database on one node. See the package documentation for its contract.
type Engine struct {
	*host
	membership
	config Config
	log    *slog.Logger
	// generation is the current generation. Restore replaces it.
	generation atomic.Pointer[generation]

	// applying is held by Apply, Base and Close. It guards writer, decoder and writes to history.
	applying sync.Mutex
	decoder  entryDecoder
	// writer is nil after an error of the environment, while the engine rests, and after Close. Apply and Base open it again.
	writer *writer
	// panicErr is the error of a panic in Apply, or nil. It is guarded by applying.
	panicErr *PanicError
	// changes contains the changes of the entries if the setting changes.keep is not off.
	changes *changes.Log
	// transaction is the open transaction that keeps the lock, or nil.
	transaction atomic.Pointer[Transaction]
	pending     pendingList
	speculation speculation
	reservedIDs reservedIDs
	// damage is the first damage that a read has found. See Damage.
	damage atomic.Pointer[damage]
	// intact is the last success of checkStructure, and dismissed that of DismissDamage.
	intact, dismissed atomic.Pointer[finding]
	expected          expectation
	// isRepairing is set while a repair executes entries, which a quarantine does not prevent.
	isRepairing atomic.Bool
	// committed is the state after the last commit.
	committed atomic.Pointer[state]

	// chains guards history.
	chains  sync.Mutex
	history chainHistory

	readers      *readers
	classifier   *classifier
	checkpointer *checkpointer

	closed        atomic.Bool
	verifications verifications
	lifetime      atomic.Pointer[lifetime]
	// connecting is held for reading while a connection is opened outside of the applier and the readers, and while a
	// snapshot or backup is created.
	connecting sync.RWMutex
	guard      spaceGuard
	// written is the number of bytes of pages that were committed since the start.
	written atomic.Int64
	// measured is the last measurement of the size, or nil.
	measured atomic.Pointer[measurement]
	// unlimitedReads is the number of running reads and trials to which sql.reader_timeout does not apply.
	unlimitedReads atomic.Int64
}

// Open creates or opens the database in a directory. First it tests SQLite, because replicas would diverge if its
// behavior differed. It refuses a directory with several databases, which needs OpenSet. The caller must close the Engine.
func Open(config Config) (*Engine, error) { return openDefault(config, nil) }

// openDefault opens the database "default" of a Set, or a single database if set is nil.
func openDefault(config Config, set *Set) (*Engine, error) {
	config = config.withDefaults()
	for _, v := range config.Versions {
		if err := v.Library.SelfTest(); err != nil {
			return nil, fmt.Errorf("testing SQLite %s: %w", v.Library.Version, err)
		}
		config.executions = append(config.executions, executionOf(v.Execution()))
	}
	e := &Engine{host: newHost(config), membership: membership{set: set}, config: config, log: config.Logger}
	found, isNew, err := e.find()
	if err == nil {
		err = e.open(found, filepath.Join(config.Dir, changesName), func() (*state, error) { return e.openDefaultFile(found, isNew) })
	}
	if err != nil {
		return nil, fmt.Errorf("opening the database in %s: %w", config.Dir, err)
	}
	return e, nil
}

// find returns the current generation with its execution version. It refuses an unknown format before any data is changed.
func (e *Engine) find() (found generation, isNew bool, err error) {
	if err := os.MkdirAll(e.config.Dir, directoryPerm); err != nil {
		return found, false, err
	}
	if err := e.emptyTempDir(); err != nil {
		return found, false, err
	}
	found, isNew, err = findGeneration(e.config.Dir)
	if err != nil {
		return found, false, err
	}
	stored := new(state)
	if !isNew {
		if stored, err = e.config.storedMeta(found.file()); err != nil {
			return found, false, err
		}
	}
	if stored.hasCatalog() && e.set == nil {
		return found, false, errNeedsSet
	}
	if found.version, err = e.config.version(stored.execution); err != nil {
		e.log.Error("this node applies no entries", "err", err)
	}
	return found, isNew, nil
}

// open opens the recorded changes in a directory, and a generation whose state openFile returns.
func (e *Engine) open(found generation, changesDir string, openFile func() (*state, error)) (err error) {
	e.begin()
	e.generation.Store(&found)
	e.changes, err = changes.Open(changes.Config{Dir: changesDir, MaxBytes: e.config.MaxChangesBytes, Logger: e.log})
	if err != nil {
		return err
	}
	s, err := openFile()
	if err != nil {
		return errors.Join(err, e.changes.Close())
	}
	e.publish(s, nil)
	e.readers = newReaders(e)
	e.classifier = newClassifier(e)
	e.checkpointer = startCheckpointer(e)
	return nil
}

// openDefaultFile opens the writer of default, and removes what a crash has left of other generations.
func (e *Engine) openDefaultFile(found generation, isNew bool) (_ *state, err error) {
	if isNew {
		if err := e.create(found); err != nil {
			return nil, err
		}
	}
	if e.writer, err = e.openWriter(found, false); err != nil {
		return nil, err
	}
	next := e.writer.state.base.Applied.Index + 1
	err = errors.Join(found.salvage(snapshot.IncomingPath(e.config.SnapshotDir, next)), found.removeOthers(e.writer.state.upload))
	if err != nil {
		return nil, errors.Join(err, e.writer.close())
	}
	return &e.writer.state, nil
}

// create creates the first generation. The file is closed before the generation becomes the current one, so that it has
// no write-ahead log.
func (e *Engine) create(g generation) error {
	if err := g.begin(); err != nil {
		return err
	}
	w, err := e.openWriter(g, true)
	if err != nil {
		return err
	}
	if err := errors.Join(w.finish(), w.close()); err != nil {
		return err
	}
	if err := g.commit(wal.OS()); err != nil {
		return err
	}
	e.log.Info("database created", "file", g.file())
	return nil
}

// Base returns the position of the database in the log, see raft.Machine.
func (e *Engine) Base() (raft.Base, error) {
	e.applying.Lock()
	defer e.applying.Unlock()
	if err := e.reopen(); err != nil {
		return raft.Base{}, err
	}
	return e.committed.Load().base, nil
}

// reopen opens the writer again after an error of the environment, or after the engine has rested.
func (e *Engine) reopen() error {
	if e.closed.Load() {
		return ErrClosed
	}
	if e.panicErr != nil {
		return e.panicErr
	}
	if e.writer != nil {
		return nil
	}
	e.touch()
	g := *e.generation.Load()
	w, err := e.openWriter(g, false)
	if e.id != DefaultID {
		w, err = checkedWriter(w, g.asDamage(err), func(file *state) error { return e.expected.checkAgainst(g, file, e.committed.Load()) })
	}
	if err != nil {
		return e.contain(err)
	}
	e.writer = w
	e.publish(&w.state, nil)
	e.log.Debug("database opened again", "index", w.state.base.Applied.Index, "term", w.state.base.Applied.Term)
	return e.followVersion() // the error may have occurred before the version changed
}

// abandon closes a writer after an error. Its transaction is rolled back. If this fails too, the file still contains
// the transaction as uncommitted.
func (e *Engine) abandon() {
	e.speculation.reset()
	if err := e.writer.close(); err != nil {
		e.log.Warn("closing the database after a failure", "err", err)
	}
	e.writer = nil
}

// publish makes a committed state visible to all goroutines. chain contains the chains of the entries that were
// committed with it.
func (e *Engine) publish(s *state, chain []Chain) {
	if !s.hasCatalog() { // otherwise the Set has the history
		e.chains.Lock()
		e.history.add(chain)
		e.chains.Unlock()
	}
	e.publishChanges(s)
	published := *s
	before := e.committed.Swap(&published)
	if before != nil && before.limits != published.limits {
		e.readers.renew()
	}
}

// publishChanges makes the changes of committed entries readable.
func (e *Engine) publishChanges(s *state) {
	e.changes.Publish(uint64(s.base.Applied.Index), s.limits.keepChanges)
}

// Changes returns the log of changes, which the caller may only read.
func (e *Engine) Changes() *changes.Log { return e.changes }

// Close waits for a running Apply, interrupts reads, moves SQLite's write-ahead log to the database and closes the
// files. A read whose sink waits for a client ends only when the sink returns, so the caller must disconnect the
// clients first. Further calls have no effect. Closing the database "default" of a Set closes the Set.
func (e *Engine) Close() error {
	if e.set != nil && e.id == DefaultID {
		return e.set.Close()
	}
	return e.close()
}

func (e *Engine) close() error {
	if e.closed.Swap(true) {
		return nil
	}
	e.lifetime.Load().end(ErrClosed)
	if t := e.transaction.Load(); t != nil {
		t.Kill(ErrClosed)
	}
	e.seize() // no verification starts after this
	defer e.applying.Unlock()
	e.connecting.Lock() // wait for snapshots and backups
	defer e.connecting.Unlock()
	errs := []error{e.checkpointer.close(), e.readers.close(), e.classifier.close()}
	e.verifications.working.Wait()
	if t := e.transaction.Load(); t != nil { // it began after the first check
		t.markEnded(ErrClosed)
	}
	if e.writer != nil {
		errs = append(errs, e.writer.close())
		e.writer = nil
	}
	errs = append(errs, e.changes.Close())
	return joinClose(errs)
}

// file returns the path of the database file.
func (e *Engine) file() string { return e.generation.Load().file() }

// Applied returns the index of the last entry that is applied and committed.
func (e *Engine) Applied() raft.Index { return e.committed.Load().base.Applied.Index }

// Chain returns the result chain after the last applied entry.
func (e *Engine) Chain() Chain { return e.committed.Load().chain }

// ChainAt returns the result chain after an earlier entry. It is available for the last 65,536 entries that were
// applied since the start.
func (e *Engine) ChainAt(index raft.Index) (Chain, bool) {
	if current := e.Chain(); current.Index == index {
		return current, true
	}
	return e.earlierChain(index)
}

// earlierChain returns a result chain from the history.
func (e *Engine) earlierChain(index raft.Index) (Chain, bool) {
	e.chains.Lock()
	defer e.chains.Unlock()
	hash, kept := e.history.lookup(index)
	return Chain{index, hash}, kept
}

// Cluster returns the ID of the cluster, or zero before Bootstrap was applied.
func (e *Engine) Cluster() [16]byte { return e.committed.Load().cluster }

// Epoch returns the epoch of the last applied Recover, or an empty string if there is none.
func (e *Engine) Epoch() string { return e.committed.Load().epoch }

// Members returns the members, sorted by ID. The caller must not change them.
func (e *Engine) Members() []Member { return e.committed.Load().members }

// MemberKey returns the public key (PKIX, DER) of a current or removed member, or nil if there is none. The caller must
// not change it.
func (e *Engine) MemberKey(id raft.ID) []byte { return e.committed.Load().keys[id] }

// Settings returns all settings of the cluster. The caller owns the map.
func (e *Engine) Settings() map[string]string { return maps.Clone(e.committed.Load().settings) }

// TargetVoters returns the settings cluster.target_voters, 0 for no target, and cluster.replace_after, the time after
// which an unreachable voter is replaced.
func (e *Engine) TargetVoters() (target int, replaceAfter time.Duration) {
	s := e.committed.Load().limits
	return int(s.targetVoters), s.replaceAfter
}

// LightBytes returns the setting sql.light_bytes, which is about the maximum size of the changes of a script without a budget.
func (e *Engine) LightBytes() uint64 {
	return uint64(min(e.committed.Load().limits.light.bytes, largestLight))
}

// LearnerRole returns the setting cluster.learner_role, the highest role of clients that are connected to a learner.
func (e *Engine) LearnerRole() uint8 { return e.committed.Load().limits.learnerRole }

// LearnerRoleIsSet reports whether cluster.learner_role was set explicitly, also to the value of its default.
func (e *Engine) LearnerRoleIsSet() bool { return e.committed.Load().limits.learnerRoleSet }

// ManualUpgrade reports whether the setting cluster.upgrade is manual.
func (e *Engine) ManualUpgrade() bool { return e.committed.Load().limits.manualUpgrade }

// LastTime returns the time of the cluster after the last applied entry, in Unix nanoseconds.
func (e *Engine) LastTime() int64 { return e.committed.Load().time }

// Age returns the age of the cluster after the last entry that the node has applied. Session IDs begin with it.
func (e *Engine) Age() int64 { return max(e.committed.Load().age, e.nodeAge(0)) }

// Size returns the size of the database file and its write-ahead log in bytes.
func (e *Engine) Size() int64 { return e.generation.Load().size() }

// Generation returns the name of the current generation. A snapshot or a restore replaces it.
func (e *Engine) Generation() string { return e.generation.Load().name() }
