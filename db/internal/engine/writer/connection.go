package writer

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
)

// Some work runs only on some nodes: transactions, speculation, replays and their reads. It uses the connection
// that applies the log, and must leave nothing on it that an entry could notice. DESIGN.md lists these states.

// restoreConnection removes what work has left on the connection. Every entry, transaction and speculation ends with
// it, whether it was kept or undone. staleSchema reports whether the work may have changed the schema or the
// statistics. Otherwise all prepared statements remain, because reading the schema takes much longer than a small
// transaction.
func (w *Writer) restoreConnection(staleSchema bool) error {
	w.Conn.SetDeferForeignKeys(false)
	if w.uses(sourceForeignKeys) {
		w.Conn.ClearDeferredFKs()
	}
	switch temporary := w.Conn.HasTemporary(); {
	case temporary && w.Conn.Autocommit():
		return w.dropTemporary()
	case temporary: // the SQLite transaction ends after this work, and then the schema is read anyway
		return nil
	case staleSchema, w.Conn.ReferencesRTree():
		return w.reloadSchema(false)
	}
	return nil
}

// setContext sets what an entry sees of its connection: the time, the random numbers and the values of its session come
// from the entry.
func (w *Writer) setContext(unixNano int64, key model.RandomKey, seed uint64, v model.SessionValues) {
	w.StepContext(unixNano, 0, key, seed)
	w.Conn.ForgetViews()
	if w.uses(sourceState) {
		w.Conn.SetCounters(v.Counters)
	}
	if w.uses(sourceSession) {
		model.SetPragmas(w.Conn, v, &w.State.Limits)
	}
}

// forgetSchema makes SQLite read the schema and the statistics again. After a rolled-back ANALYZE or a DROP INDEX,
// those in memory differ from those that a restarted node reads, so that a query without ORDER BY could return other
// rows. R-tree reads the statistics at the next use of a table. The schema is loaded immediately. Otherwise a
// running statement would load it under the limit for the size of users' values.
func (w *Writer) forgetSchema() error {
	return w.reloadSchema(!w.Follows(model.ReadableSchemas)) // with the rule, only the end of the entry counts
}

// reloadSchema is forgetSchema with readStrictly, or else with model.ReadSchema.
func (w *Writer) reloadSchema(strict bool) (err error) {
	if !w.uses(sourceSchema) {
		return nil
	}
	// SQLite creates new objects for virtual tables, without the buffered changes
	if err := w.FlushVirtual(); err != nil {
		return fmt.Errorf("writing virtual tables before reading the schema again: %w", err)
	}
	if strict {
		err = w.readStrictly()
	} else {
		err = model.ReadSchema(w.Conn, resetSchema)
	}
	if err != nil {
		return fmt.Errorf("reading the schema again: %w", err)
	}
	w.left.stale = false
	return nil
}

// dropTemporary removes all temporary objects after the end of a transaction. The next entry must not see them, because
// they are neither in the database file nor in a snapshot.
func (w *Writer) dropTemporary() error {
	if !w.Conn.HasTemporary() || !w.uses(SourceTemporary) {
		return nil
	}
	if err := w.Conn.DropTemporary(); err != nil {
		return err
	}
	return model.ReadSchema(w.Conn, policy.ReadSchema) // SQLite has discarded the schema of the main database too
}

// SessionAfter returns the values of a session after its work. A limit can end a statement while full-text tables write
// buffered changes. How many of them count then depends on the earlier entries of the batch, so the counters remain
// those of before.
func (w *Writer) SessionAfter(before model.SessionValues) model.SessionValues {
	now := model.SessionValuesOf(w.Conn)
	if w.meter.breach != nil {
		now.Counters = before.Counters
	}
	return now
}
