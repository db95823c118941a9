package engine

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/changes"
	"github.com/rsqld/rsqld/db/memory"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// Defaults of a Config.
const (
	// DefaultMaxReaders is the default of Config.MaxReaders (sql.max_readers).
	DefaultMaxReaders = 64
	// DefaultReaderTimeout is the default of Config.ReaderTimeout (sql.reader_timeout).
	DefaultReaderTimeout = 30 * time.Second
	// DefaultReserve is the default of Config.Reserve (disk.reserve).
	DefaultReserve = 256 << 20
)

// Config contains the options of Open. Options that change the results of entries are replicated settings instead.
type Config struct {
	// Dir is the directory of the database. It is created if it does not exist.
	Dir string
	// MaxReaders is the maximum number of open reads (sql.max_readers). Further reads wait. Each open read uses up to 8
	// MiB for its page cache. The default is DefaultMaxReaders.
	MaxReaders int
	// ReaderTimeout is the maximum duration of a read unless sql.reader_timeout is set. The default is DefaultReaderTimeout.
	ReaderTimeout time.Duration
	// BatchTime is the time after which Apply starts no further entry and returns its results, so that clients do not
	// wait for the whole batch. 0 means no limit.
	BatchTime time.Duration
	// Memory is the memory budget of the node. The default is one with the limit memory.Default.
	Memory *memory.Budget
	// MaxTempBytes is the maximum total size of temporary files of reads and transactions (--temp-max-bytes). The
	// default is DefaultMaxTempBytes.
	MaxTempBytes int64
	// SnapshotDir is the directory for snapshots and backups. It must be on the same file system as Dir. The default is
	// Dir.
	SnapshotDir string
	// Reserve is the number of bytes that copies of the database and restored files leave free on the disk
	// (disk.reserve). The default is DefaultReserve.
	Reserve int64
	// KeptLogBytes is the size to which SQLite's write-ahead log is truncated after all its pages are in the database.
	// The default is sqlite.WALSizeLimitBytes.
	KeptLogBytes int64
	// MaxChangesBytes is the maximum size of the recorded changes (--changes-max-bytes). The default is
	// changes.DefaultMaxBytes.
	MaxChangesBytes int64
	// Versions are the execution versions of the program, in increasing order. The function Versions completes them.
	Versions []Version
	// executions are those of Versions.
	executions []execution
	// Files writes the files of uploads. The default is the operating system.
	Files wal.Files
	// Logger logs changes of state. The default is slog.Default.
	Logger *slog.Logger
	// Fault makes file operations of the writer and the checkpointer fail. It is used in tests.
	Fault sqlite.FaultFunc
}

func (c Config) withDefaults() Config {
	c.MaxReaders = cmp.Or(c.MaxReaders, DefaultMaxReaders)
	c.ReaderTimeout = cmp.Or(c.ReaderTimeout, DefaultReaderTimeout)
	c.MaxTempBytes = cmp.Or(c.MaxTempBytes, DefaultMaxTempBytes)
	c.SnapshotDir = cmp.Or(c.SnapshotDir, c.Dir)
	c.Reserve = cmp.Or(c.Reserve, DefaultReserve)
	c.KeptLogBytes = cmp.Or(c.KeptLogBytes, sqlite.WALSizeLimitBytes)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	c.Files = cmp.Or(c.Files, wal.OS())
	if c.Memory == nil {
		c.Memory = memory.New(memory.Default())
	}
	c.Versions = Versions(c.Versions)
	return c
}

// Engine is the database of one node. See the package documentation for its contract.
type Engine struct {
	config Config
	log    *slog.Logger
	// generation is the current generation. Restore replaces it.
	generation atomic.Pointer[generation]

	// applying is held by Apply, Base and Close. It guards writer, decoded and writes to history.
	applying sync.Mutex
	// decoded contains the entries of the running Apply. The memory is reused.
	decoded []decodedEntry
	// writer is nil after an error of the environment and after Close. Apply and Base open it again.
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
	// committed is the state after the last commit.
	committed atomic.Pointer[state]

	// chains guards history.
	chains  sync.Mutex
	history chainHistory

	readers      *readers
	classifier   *classifier
	checkpointer *checkpointer
	// trials contains a token for each running trial.
	trials chan struct{}

	closed atomic.Bool
	// quarantined is the reason why the engine rejects entries and reads, or nil.
	quarantined   atomic.Pointer[error]
	verifications verifications
	lifetime      atomic.Pointer[lifetime]
	// connecting is held for reading while a connection is opened outside of the applier and the readers, and while a
	// snapshot or backup is created.
	connecting sync.RWMutex
	temp       tempSpace
	guard      spaceGuard
	// freeSpace returns the free disk space. Tests replace it.
	freeSpace func(dir string) (int64, error)
	// written is the number of bytes of pages that were committed since the start.
	written  atomic.Int64
	activity activity
	// unlimitedReads is the number of running reads and trials to which sql.reader_timeout does not apply.
	unlimitedReads atomic.Int64
}

// Open creates or opens the database in a directory. First it tests SQLite, because replicas would diverge if its
// behavior differed. The caller must close the Engine.
func Open(config Config) (*Engine, error) {
	config = config.withDefaults()
	e := &Engine{config: config, log: config.Logger, freeSpace: freeSpace, trials: make(chan struct{}, maxTrials)}
	e.temp.engine = e
	e.begin()
	for _, v := range config.Versions {
		if err := v.Library.SelfTest(); err != nil {
			return nil, fmt.Errorf("testing SQLite %s: %w", v.Library.Version, err)
		}
		e.config.executions = append(e.config.executions, executionOf(v.Execution()))
	}
	found, isNew, err := e.find()
	if err != nil {
		return nil, fmt.Errorf("opening the database in %s: %w", config.Dir, err)
	}
	e.changes, err = changes.Open(changes.Config{Dir: filepath.Join(config.Dir, "changes"), MaxBytes: config.MaxChangesBytes, Logger: config.Logger})
	if err != nil {
		return nil, err
	}
	if err := e.open(found, isNew); err != nil {
		return nil, errors.Join(fmt.Errorf("opening the database in %s: %w", config.Dir, err), e.changes.Close())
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
	var required execution
	if !isNew {
		if required, err = e.config.storedExecution(found.file()); err != nil {
			return found, false, err
		}
	}
	if found.version, err = e.config.version(required); err != nil {
		e.log.Error("this node applies no entries", "err", err)
	}
	return found, isNew, nil
}

func (e *Engine) open(found generation, isNew bool) (err error) {
	e.generation.Store(&found)
	if isNew {
		if err := e.create(found); err != nil {
			return err
		}
	}
	if e.writer, err = e.openWriter(found, false); err != nil {
		return err
	}
	next := e.writer.state.base.Applied.Index + 1
	err = errors.Join(found.salvage(snapshot.IncomingPath(e.config.SnapshotDir, next)), found.removeOthers(e.writer.state.upload))
	if err != nil {
		return errors.Join(err, e.writer.close())
	}
	e.publish(&e.writer.state, nil)
	e.readers = newReaders(e)
	e.classifier = newClassifier(e)
	e.checkpointer = startCheckpointer(e)
	return nil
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

// Apply executes committed entries in order, see raft.Machine. The result of a command is a *Result, that of other
// entries is nil. The first entry must follow the last applied one.
//
// An error means that this node cannot continue now: its disk or memory failed, or the program is too old for an entry.
// Nothing is stored for the entries without results. The next call opens the database again and may succeed. Until
// then, Applied may be less than the index of the last result.
//
// A transaction that keeps the lock ends, unless the entries were pending when it began. A long statement runs again.
func (e *Engine) Apply(entries []raft.Entry) (results []raft.Result, err error) {
	e.preempt()
	defer e.applying.Unlock()
	defer func() {
		if value := recover(); value != nil {
			err = e.panicked(value)
		}
		e.guard.starved = err != nil && Full(err)
	}()
	results = make([]raft.Result, 0, len(entries))
	began := time.Now()
	e.activity.begin(began)
	defer e.activity.end()
	expired := func() bool {
		return e.writer.returned > maxReturned || e.config.BatchTime > 0 && time.Since(began) > e.config.BatchTime
	}
	if err := errors.Join(e.Quarantined(), e.guard.suspension(), e.reopen()); err != nil {
		return results, err
	}
	e.writer.returned = 0
	decoded, stop := e.decodeEntries(e.committed.Load().base.Applied.Index, entries)
	defer e.releaseEntries()
	for len(results) < len(decoded) {
		if len(results) > 0 && expired() {
			return results, nil
		}
		applied, err := e.applyNext(decoded[len(results):], expired)
		results = append(results, applied...)
		if err != nil {
			return results, err
		}
	}
	return results, stop
}

// applyNext applies a restore or a batch at the beginning of entries. Its results are committed, also if it returns an error.
// The caller must hold e.applying.
func (e *Engine) applyNext(entries []decodedEntry, expired func() bool) ([]raft.Result, error) {
	first := &entries[0]
	if err := e.checkVersion(first); err != nil {
		return nil, fmt.Errorf("entry %v cannot be applied: %w", first.ID, err)
	}
	before := e.committed.Load().upload
	if before.Whole() && first.restores() == before.First {
		r, err := e.restore(*first)
		if err != nil {
			return nil, err
		}
		return []raft.Result{r}, nil
	}
	e.checkpointer.beforeBatch(e.writer)
	e.guardSpace()
	b, err := e.writer.applyBatch(e.executable(entries), expired)
	if err != nil {
		e.abandon()
		return nil, err
	}
	if err := b.settle(); err != nil {
		e.abandon()
		return b.results, err
	}
	e.beginVerification(b.writer) // before Applied includes its entry
	e.publish(&b.writer.state, b.chain)
	e.pending.applied(entries, b.chain)
	if err := e.removeDropped(before); err != nil {
		e.abandon()
		return b.results, err
	}
	if err := e.followVersion(); err != nil {
		return b.results, err
	}
	e.checkpointer.afterBatch(e.writer)
	return b.results, nil
}

// panicked handles a panic in Apply. The engine applies no more entries, because this one would panic again.
func (e *Engine) panicked(value any) error {
	e.panicErr = &PanicError{Value: value}
	if e.writer != nil {
		e.panicErr.Entry = e.writer.entry
		e.abandon()
	}
	e.log.Error("applying an entry panicked", "index", e.panicErr.Entry.Index, "term", e.panicErr.Entry.Term, "panic", value, "stack", string(debug.Stack()))
	return e.panicErr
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

// reopen opens the writer again after an error of the environment.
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
	w, err := e.openWriter(*e.generation.Load(), false)
	if err != nil {
		return err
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
	e.chains.Lock()
	e.history.add(chain)
	e.chains.Unlock()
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
// clients first. Further calls have no effect.
func (e *Engine) Close() error {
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

// Age returns the age of the cluster after the last applied entry. Session IDs begin with it.
func (e *Engine) Age() int64 { return e.committed.Load().age }

// Size returns the size of the database file and its write-ahead log in bytes.
func (e *Engine) Size() int64 {
	var size int64
	for _, suffix := range []string{"", "-wal"} {
		// A missing file has no bytes. Other errors are reported by the next use of the file.
		if file, err := os.Stat(e.file() + suffix); err == nil {
			size += file.Size()
		}
	}
	return size
}

// Generation returns the name of the current generation. A snapshot or a restore replaces it.
func (e *Engine) Generation() string { return e.generation.Load().name() }
