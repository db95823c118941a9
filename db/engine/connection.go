package engine

import "fmt"

// Some work runs only on some nodes: transactions, speculation, repetitions and their reads. It uses the connection
// that applies the log, and must leave nothing on it that an entry could notice. DESIGN.md lists these states.

// restoreConnection removes what work has left on the connection. Every entry, transaction and speculation ends with it,
// whether it was kept or undone. staleSchema reports whether the work may have changed the schema or the statistics.
// Otherwise all prepared statements remain, because reading the schema takes much longer than a small transaction.
func (w *writer) restoreConnection(staleSchema bool) error {
	w.conn.SetDeferForeignKeys(false)
	if w.uses(sourceForeignKeys) {
		w.conn.ClearDeferredFKs()
	}
	switch temporary := w.conn.HasTemporary(); {
	case temporary && w.conn.Autocommit():
		return w.dropTemporary()
	case temporary: // the SQLite transaction ends after this work, and then the schema is read anyway
		return nil
	case staleSchema:
		return w.forgetSchema()
	}
	return nil
}

// setContext sets what an entry sees of its connection: the time, the random numbers and the values of its session come
// from the entry.
func (w *writer) setContext(unixNano int64, seed uint64, v SessionValues) {
	w.stepContext(unixNano, seed)
	if w.uses(sourceState) {
		w.conn.SetCounters(v.Counters)
	}
	if w.uses(sourceSession) {
		v.setPragmas(w.conn)
	}
}

// forgetSchema makes SQLite read the schema and the statistics again. After a rolled-back ANALYZE or a DROP INDEX,
// those in memory differ from those that a restarted node reads, so that a query without ORDER BY could return other
// rows. R-tree reads the statistics at the next use of a table. The SELECT loads the schema immediately. Otherwise a
// running statement would load it under the limit for the size of users' values.
func (w *writer) forgetSchema() error {
	if !w.uses(sourceSchema) {
		return nil
	}
	if err := w.flushVirtual(); err != nil { // SQLite creates new objects for virtual tables, without the buffered changes
		return fmt.Errorf("writing virtual tables before reading the schema again: %w", err)
	}
	if err := w.conn.Exec("PRAGMA writable_schema=RESET; SELECT 1 FROM sqlite_schema LIMIT 0"); err != nil {
		return fmt.Errorf("reading the schema again: %w", err)
	}
	w.left.stale = false
	return nil
}

// dropTemporary removes all temporary objects after the end of a transaction. The next entry must not see them, because
// they are neither in the database file nor in a snapshot.
func (w *writer) dropTemporary() error {
	if !w.conn.HasTemporary() || !w.uses(sourceTemporary) {
		return nil
	}
	if err := w.conn.DropTemporary(); err != nil {
		return err
	}
	return w.conn.Exec(readSchema) // SQLite has discarded the schema of the main database too
}
