package writer

import "github.com/rsqld/rsqld/db/internal/engine/model"

// SQLite accepts some statements whose stored form it cannot read: it stores CREATE VIEW IF NOT EXISTS IF without the
// condition, and the new name of a virtual table can make a shadow table of one with triggers.

// resetSchema discards the schema in memory, and reads it.
const resetSchema = "PRAGMA writable_schema=RESET; SELECT 1 FROM sqlite_schema LIMIT 0"

// readStrictly reads the schema without the tolerance of model.ReadSchema.
func (w *Writer) readStrictly() error {
	defer model.Suspend(w.Conn).Resume()
	// A CHECK cannot search, and earlier execution versions could not read a table that tries to.
	w.Conn.TrustSearch(false)
	defer w.Conn.TrustSearch(w.Follows(model.StoredSearch))
	return w.Conn.Exec(resetSchema)
}

// checkReadable returns an error if SQLite cannot read the schema that the entry leaves. It follows release.
func (w *Writer) checkReadable() error {
	if !w.left.schema || !w.Follows(model.ReadableSchemas) || !w.uses(sourceSchema) {
		return nil
	}
	err := w.readStrictly()
	w.left.stale, w.left.unprotected = err != nil, err != nil
	return err
}

// refuseUnreadable returns a refusal if err says that the changed schema cannot be read, and otherwise err. The refusal
// hides no damage of this node: the former schema is read after the rollback, before a result is stored.
func (w *Writer) refuseUnreadable(err error) error {
	if !w.left.schema {
		return err
	}
	problem := model.SchemaProblem(err)
	if problem == "" {
		return err
	}
	w.left.unprotected = true
	return model.NotSupported("a schema that SQLite cannot read again",
		problem+"; quote the new name, choose another one, or drop that object first")
}
