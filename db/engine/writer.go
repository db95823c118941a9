package engine

import (
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// writer is the connection that changes the database, with the state of its transaction. After an error of the
// environment it is closed and another one is opened, because SQLite's memory may be inconsistent.
type writer struct {
	conn  *sqlite.Conn
	clock *sqlite.Clock
	meter meter
	// ticks counts the progress callbacks of all statements.
	ticks int
	users *preparer
	own   ownStatements
	// returned is the size in bytes of the results of statements in the current call of Apply.
	returned int
	// countsRows is set in a trial, which needs only the size of the rows that statements return.
	countsRows bool
	// state is the state of the open transaction, or the last committed state if there is none.
	state state
	// changed reports whether the open transaction has written internal tables other than _rsqld_meta.
	changed bool
	// schemaChanged reports whether a statement of the open transaction has changed the schema or the statistics.
	schemaChanged bool
	// committing is set during the writer's COMMIT. Other commits are rejected: if an error of the disk that SQLite did
	// not report has ended the transaction of the batch, each following statement would commit individually.
	committing bool
	// entry is the current or last applied entry.
	entry raft.EntryID
	// frames is the length of the write-ahead log after the last commit.
	frames int
	// pages is the last result of Engine.extent, or zero.
	pages pageCounts
	// wrote counts the bytes of a commit.
	wrote func(bytes int64)
	// member is that of the Engine.
	member *membership
	// activity is that of the Engine, or nil in a trial.
	activity *activity
	// verify is the verification that the last entry of the batch requests, or zero. The batch ends with this entry.
	verify verification
	// incoming writes the file of an upload.
	incoming uploadFile
	// changes records the changed rows.
	changes recorder
	// onInsert is called for each inserted row of a rowid table. It is nil in a trial.
	onInsert func(sqlite.Update)
	// resolveDoubt is that of the Engine. It is nil in a trial.
	resolveDoubt func(*Result) error
	// rebuilds contains the REINDEX statements that must follow the running statement.
	rebuilds []string
	// left describes the changes of the current entry to the state of the connection.
	left leftovers
	// omitted contains the determinism sources that a test disables.
	omitted determinismSource
}

// openWriter opens the writer of a generation. It reads the settings from the database. If isNew is set, it creates the
// internal tables in the write-ahead log. The database file does not change before finish.
func (e *Engine) openWriter(g generation, isNew bool) (*writer, error) {
	w := &writer{clock: sqlite.NewClock(), member: &e.membership, wrote: e.countWritten, activity: &e.activity, incoming: uploadFile{g.upload(), e.config.Files, e.RoomForUpload}}
	options := e.reserved(g.version.options(sqlite.WriterOptions(w.clock)))
	w.changes.log, w.resolveDoubt = e.changes, e.resolveDoubt
	w.onInsert = func(u sqlite.Update) { e.reservedIDs.noteInsert(u, e.speculation.resident.Load()) }
	options.Create = isNew
	options.Fault, options.Operations, options.Waiting = e.faultIn(g), &e.activity.operations, &e.activity.waiting
	options.Pragmas = append(options.Pragmas, e.keptLog())
	options.Configs = append(options.Configs, sqlite.ConfigValue{Config: sqlite.ConfigNoCheckpointOnClose, On: isNew})
	return w, w.open(g.file(), options)
}

// open opens the writer's connection. Without an error the caller must close it.
func (w *writer) open(path string, options sqlite.Options) (err error) {
	if w.conn, err = sqlite.Open(path, options); err != nil {
		return fmt.Errorf("opening %s for writing: %w", path, err)
	}
	if err := w.prepare(options.Create); err != nil {
		return errors.Join(fmt.Errorf("opening %s for writing: %w", path, err), w.conn.Close())
	}
	return nil
}

func (w *writer) prepare(isNew bool) error {
	if isNew {
		if err := createSchema(w.conn); err != nil {
			return err
		}
	}
	if err := w.load(); err != nil {
		return err
	}
	w.meter.conn = w.conn
	w.conn.SetProgress(stepsPerCount, func() bool {
		w.ticks++
		if w.activity != nil {
			w.activity.ticks.Add(1)
		}
		return w.conn.TopLevel() && w.meter.tick()
	})
	w.conn.SetUpdateHook(func(u sqlite.Update) {
		if w.uses(sourceVeto) {
			w.meter.changed(u)
		}
		if u.Op == sqlite.OpInsert && w.onInsert != nil {
			w.onInsert(u)
		}
	})
	w.conn.SetCommitHook(func(frames int) {
		grown := frames - w.frames
		if grown < 0 { // the log was reset
			grown = frames
		}
		w.wrote(int64(grown) * frameBytes)
		w.frames = frames
	})
	w.conn.SetCommitGuard(func() bool { return w.committing })
	w.users = newPreparer(w.conn, roleWriter, func() settings { return w.state.limits })
	if err := w.forgetSchema(); err != nil {
		return err
	}
	if err := w.own.prepare(w.conn); err != nil {
		return err
	}
	return w.conn.TakeRefusal()
}

// load reads the state and applies its settings to the connection.
func (w *writer) load() error {
	s, err := loadState(w.conn)
	if err != nil {
		return err
	}
	w.member.complete(s)
	if err := s.loadContent(w.conn); err != nil {
		return err
	}
	w.state, w.changed = *s, false
	w.own.session.clearKnown()
	w.own.recent.forget()
	w.meter.limits = s.limits
	w.follow(s.limits.keepChanges > 0)
	s.limits.limit(w.conn)
	if err := w.conn.Exec("PRAGMA recursive_triggers=" + switchWord(s.limits.recursiveTriggers)); err != nil {
		return fmt.Errorf("setting recursive_triggers: %w", err)
	}
	return nil
}

// follow enables or disables the recording of changes. The caller must clear the statement cache.
func (w *writer) follow(on bool) {
	if w.changes.on = on; !on {
		w.conn.SetChangeHook(nil)
		return
	}
	w.conn.SetChangeHook(func(c *sqlite.Change) {
		if w.meter.counting && w.conn.TopLevel() { // and not an internal table, or that of a virtual one
			w.changes.change(c)
		}
	})
}

// begin begins the transaction of a batch.
func (w *writer) begin() error {
	w.schemaChanged = false
	return once(w.own.begin)
}

// commit stores the state and commits the transaction of a batch. The batch fails if the disk has reported any error,
// even if SQLite has ignored it. After an error the writer must be opened again to find out whether the transaction was
// committed.
func (w *writer) commit() error {
	if err := errors.Join(w.own.recent.flush(), w.own.meta.store(&w.state), w.storeCounts()); err != nil {
		return fmt.Errorf("storing the state of the batch: %w", err)
	}
	w.changes.finish(w.state.base.Applied.Index)
	if err := w.conn.TakeRefusal(); err != nil {
		return fmt.Errorf("the disk reported an error before the commit: %w", err)
	}
	w.committing = true
	defer func() { w.committing = false }()
	if err := once(w.own.commit); err != nil {
		return fmt.Errorf("committing the batch: %w", err)
	}
	return nil
}

// settle removes temporary objects, and reads the state again if the committed batch has changed the cluster. The batch
// remains committed after an error.
func (w *writer) settle() error {
	if err := w.restoreConnection(false); err != nil {
		return err
	}
	if !w.changed {
		return nil
	}
	if err := w.load(); err != nil {
		return fmt.Errorf("reading the state after a batch: %w", err)
	}
	return w.conn.TakeRefusal()
}

// restoreState sets the state to the committed one after a rollback.
func (w *writer) restoreState(committed *state) {
	w.state, w.changed = *committed, false
	w.own.session.clearKnown()
	w.own.recent.rollBack()
}

// finish allows SQLite to move the write-ahead log of a new database to its file.
func (w *writer) finish() error { return w.conn.Config(sqlite.ConfigNoCheckpointOnClose, false) }

func (w *writer) close() error {
	if err := w.conn.Close(); err != nil {
		return fmt.Errorf("closing the writer: %w", err)
	}
	return nil
}

// determinismSource is a value or check that makes the results of an entry equal on all replicas. The package
// documentation lists them. TestEqualFailsWithout proves that each is needed.
type determinismSource uint8

const (
	sourceClock determinismSource = 1 << iota
	sourceSeed
	sourceState
	sourceForeignKeys
	sourceSchema
	sourceVeto
	sourceSession
	sourceTemporary
)

// follows reports whether the execution version in use follows a rule.
func (w *writer) follows(r rule) bool { return r.in(w.state.execution.version) }

// uses reports whether a source is enabled. Only tests disable one.
func (w *writer) uses(s determinismSource) bool { return w.omitted&s == 0 }
