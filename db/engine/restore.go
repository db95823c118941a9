package engine

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/changes"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// A restore makes an uploaded file the database. Every replica starts with the same bytes and adds the internal tables
// (members, tokens, settings, sessions) with the same statements. Therefore the pages are equal on all replicas.
//
// Until the new generation is the current one, the engine writes only the write-ahead log of the file. Therefore it can
// apply the entry again to the same bytes after a crash.

// restore applies a Restore of a complete upload. The entry is always the only one of its batch.
func (e *Engine) restore(entry decodedEntry) (*Result, error) {
	size := e.Upload().Size
	e.publishChanges(e.committed.Load()) // a failed attempt may have recorded the entry
	next, r := e.generation.Load().upload(), &Result{Index: entry.ID.Index}
	w, err := e.succeed(next, entry, r)
	if err != nil {
		return nil, fmt.Errorf("applying the restore of entry %v: %w", entry.ID, err)
	}
	e.use(next, &w.state)
	e.writer = w
	if err := w.finish(); err != nil {
		e.log.Warn("the write-ahead log of SQLite will not be removed when the database is closed", "err", err)
	}
	e.log.Info("the database was restored", "index", entry.ID.Index, "bytes", size, "file", next.file())
	return r, nil
}

// succeed makes an uploaded file the current generation on disk, and returns its writer.
func (e *Engine) succeed(g generation, entry decodedEntry, r *Result) (*writer, error) {
	if err := beginLog(g.file()); err != nil {
		return nil, err
	}
	w, err := e.openWriter(g, true)
	if err != nil {
		return nil, err
	}
	err = w.inherit(e.writer, entry, r)
	if err == nil {
		err = syncFile(e.config.Files, g.file()+"-wal")
	}
	if err == nil {
		err = g.commit(wal.OS())
	}
	if err != nil {
		return nil, errors.Join(err, w.close())
	}
	return w, nil
}

// beginLog sets the mode of a database to WAL (sqlite.org/fileformat2.html#file_format_version_numbers) and removes an
// old write-ahead log. PRAGMA journal_mode would need a transaction, and a crash could leave its rollback journal.
func beginLog(path string) error {
	if err := removeIfExists(path + "-wal"); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt([]byte{2, 2}, formatOffset)
	return errors.Join(err, file.Close())
}

// clusterTables are the internal tables that describe the cluster, without their prefix.
var clusterTables = []string{"settings", "members", "authorities", "tokens", "users", "user_tokens"}

// beginAs begins a transaction that copies internal tables and the state of another database, except its upload.
func (w *writer) beginAs(from *writer, tables []string) error {
	if err := w.begin(); err != nil {
		return err
	}
	if from.state.hasCatalog() {
		if err := w.conn.Exec(stripComments(catalogSQL)); err != nil {
			return fmt.Errorf("creating the catalog: %w", err)
		}
		tables = append(slices.Clone(tables), "databases")
	}
	for _, table := range tables {
		if err := copyRows(w.conn, from.conn, internalPrefix+"_"+table); err != nil {
			return fmt.Errorf("copying table %s_%s: %w", internalPrefix, table, err)
		}
	}
	if err := w.storeExecution(from.state.execution); err != nil {
		return err
	}
	w.state = from.state
	w.state.upload = Upload{}
	return nil
}

// inherit copies the internal tables and the state of another database, and records the entry as applied.
func (w *writer) inherit(from *writer, entry decodedEntry, r *Result) error {
	if err := w.beginAs(from, slices.Concat(clusterTables, []string{"sessions", "results"})); err != nil {
		return err
	}
	s := &w.state
	s.passEntry(entry)
	s.noteApplied(entry, r)
	if w.changes.on = from.changes.on; w.changes.on {
		w.changes.begin(entry.ID.Index)
		w.changes.addStatement(changes.Restore, "")
		w.changes.end(false)
	}
	if err := w.commit(); err != nil {
		return err
	}
	return w.load()
}

// copyRows copies the rows of an internal table in the order of its key.
func copyRows(to, from *sqlite.Conn, table string) error {
	columns, err := queryInt(from, fmt.Sprintf("SELECT count(*) FROM pragma_table_info('%s')", table))
	if err != nil {
		return err
	}
	insert := fmt.Sprintf("INSERT OR REPLACE INTO %s VALUES (?%s)", table, strings.Repeat(", ?", int(columns)-1))
	return queryInternal(from, fmt.Sprintf("SELECT * FROM %s ORDER BY 1", table), func(stmt *sqlite.Stmt) error {
		values := make([]any, columns)
		for i := range values {
			switch stmt.ColumnType(i) {
			case sqlite.Integer:
				values[i] = stmt.ColumnInt64(i)
			case sqlite.Text:
				values[i] = stmt.ColumnText(i)
			default:
				values[i] = stmt.ColumnBytes(i, nil)
			}
		}
		return execInternal(to, insert, values...)
	})
}

// restores returns the first index of the upload that the entry restores, or 0 if it is not a Restore.
func (d *decodedEntry) restores() raft.Index {
	return raft.Index(d.command.GetRestore().GetFirst())
}
