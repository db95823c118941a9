package engine

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/read"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// storedTables returns the tables and, for each, a query for its stored content in the order of its own key (NOT
// INDEXED). The query returns the rowid, by a name that is not the name of a column, and all columns except virtual
// generated ones (hidden = 2). No query can read the rowid if columns have all three of its names, or beside 2,000
// columns. The hash still depends on the order of the rows.
const storedTables = `SELECT t.name, format('SELECT %s FROM "%w" NOT INDEXED', concat_ws(', ',
		CASE WHEN NOT t.wr AND (SELECT count(*) FROM builtin.pragma_table_xinfo(t.name) WHERE hidden <> 2) < 2000
		THEN (SELECT r.column1 FROM (VALUES ('rowid'), ('oid'), ('_rowid_')) AS r
			WHERE r.column1 NOT IN (SELECT lower(c.name) FROM builtin.pragma_table_xinfo(t.name) AS c) LIMIT 1) END,
		(SELECT group_concat(format('"%w"', c.name), ', ' ORDER BY c.cid)
			FROM builtin.pragma_table_xinfo(t.name) AS c WHERE c.hidden <> 2)), t.name)
	FROM builtin.pragma_table_list AS t
	WHERE t.schema = 'main' AND t.type IN ('table', 'shadow') AND t.name <> 'sqlite_schema' ORDER BY t.name`

// hashFrozen returns the hash of a frozen database.
func (h *contentHasher) hashFrozen(f *files.Frozen) (sum [sha256.Size]byte, err error) {
	err = f.Query(func(conn *sqlite.Conn) (err error) {
		sum, err = h.hashContent(conn)
		return err
	})
	if err != nil {
		return [sha256.Size]byte{}, err
	}
	return sum, nil
}

// hashContent hashes the content that a connection reads, and counts the rows.
func (h *contentHasher) hashContent(conn *sqlite.Conn) (sum [sha256.Size]byte, err error) {
	h.conn, h.sum = conn, sha256.New()
	err = h.hashTable("schema", "SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY type, name")
	if err != nil {
		return sum, err
	}
	queries, err := model.QueryAll(conn, storedTables, func(stmt *sqlite.Stmt) [2]string {
		return [2]string{stmt.ColumnText(0), stmt.ColumnText(1)}
	})
	if err != nil {
		return sum, err
	}
	for _, q := range queries {
		if err := h.hashTable(q[0], q[1]); err != nil {
			return sum, fmt.Errorf("hashing table %s: %w", q[0], err)
		}
	}
	if h.isComplete {
		if err := h.hashDerived(); err != nil {
			return sum, err
		}
	}
	h.sum.Sum(sum[:0])
	return sum, nil
}

// storedIndexes returns the indexes that are stored apart from their tables, each with its CREATE INDEX and with a
// query that reads only the index. No query can read the stored values of expressions.
const storedIndexes = `SELECT i.name, s.sql, format('SELECT %s FROM "%w" INDEXED BY "%w"', (
		SELECT concat_ws(', ', 'NULL', group_concat(iif(c.cid >= 0, format('"%w"', c.name),
			(SELECT r.column1 FROM (VALUES ('rowid'), ('oid'), ('_rowid_')) AS r
				WHERE r.column1 NOT IN (SELECT lower(name) FROM builtin.pragma_table_xinfo(t.name)) LIMIT 1)),
			', ' ORDER BY c.seqno))
		FROM builtin.pragma_index_xinfo(i.name) AS c
		WHERE c.cid >= -1 AND c.cid NOT IN (SELECT cid FROM builtin.pragma_table_xinfo(t.name) WHERE hidden = 2)),
		t.name, i.name)
	FROM builtin.pragma_table_list AS t, builtin.pragma_index_list(t.name) AS i
		JOIN sqlite_schema AS s ON s.type = 'index' AND s.name = i.name
	WHERE t.schema = 'main' AND t.type IN ('table', 'shadow') ORDER BY i.name`

// hashDerived hashes the numbers that programs keep in the header of the file, and the entries of the indexes.
func (h *contentHasher) hashDerived() error {
	const header = "SELECT * FROM builtin.pragma_user_version, builtin.pragma_application_id"
	if err := h.hashTable("header", header); err != nil {
		return err
	}
	queries, err := model.QueryAll(h.conn, storedIndexes, func(stmt *sqlite.Stmt) [2]string {
		return [2]string{stmt.ColumnText(0), stmt.ColumnText(2) + indexCondition(stmt.ColumnText(1))}
	})
	if err != nil {
		return err
	}
	for _, q := range queries {
		// SQLite has no plan for some partial indexes, and a wrong index can fail the query. Equal nodes fail equally.
		err := h.hashTable(q[0], q[1])
		if model.Damaged(err) {
			if damage := files.CheckPages(h.ctx, h.conn); damage != nil {
				return fmt.Errorf("hashing index %s: %w", q[0], damage)
			}
		}
		if model.Deterministic(err) || model.Doubtful(err) {
			fmt.Fprintln(h.sum, model.SQLiteCode(err))
		} else if err != nil {
			return fmt.Errorf("hashing index %s: %w", q[0], err)
		}
	}
	return nil
}

// indexCondition returns the WHERE clause of a CREATE INDEX with a space before it, or "".
func indexCondition(create string) string {
	s := sqltext.NewScanner(create)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Is("where") {
			return " " + create[t.Pos:]
		}
	}
	return ""
}

// hashNamed hashes each named database of a cut, whatever happens to the others.
func (h *contentHasher) hashNamed(named *cut) (hashes []model.ContentHash) {
	h.ctx = named.ctx
	for _, id := range named.position.IDs()[1:] {
		one := model.ContentHash{Database: id}
		one.Err = named.visit(id, func(f *files.HeldFile) (err error) {
			one.Hash, err = h.hashFrozen(f.Frozen)
			named.set.root.reportDamage(id, f.Generation, err)
			return err
		})
		if one.Err != nil {
			one.Err = fmt.Errorf("database %q: %w", named.set.catalog.Load().ByID[id].Name, one.Err)
		}
		hashes = append(hashes, one)
	}
	return hashes
}

// hashOfAll returns one hash for a node with a catalog, or the first error.
func hashOfAll(hashes []model.ContentHash) (sum [sha256.Size]byte, _ error) {
	all := sha256.New()
	for _, one := range hashes {
		if one.Err != nil {
			return sum, one.Err
		}
		all.Write(one.Hash[:])
	}
	return [sha256.Size]byte(all.Sum(nil)), nil
}

// contentHasher hashes rows in batches, so that other readers can run between them.
type contentHasher struct {
	ctx    context.Context // cancels the verification between two batches
	limits *read.Limits    // limits the number of concurrent steps
	conn   *sqlite.Conn
	sum    hash.Hash
	rows   *atomic.Int64
	packed []byte
	// isComplete includes what execution versions before model.ScheduledVerification do not hash.
	isComplete bool
}

// hashTable hashes a name and the rows of a query.
func (h *contentHasher) hashTable(name, sql string) error {
	fmt.Fprintf(h.sum, "%d %s\n", len(name), name)
	stmt, err := h.conn.Internal(sql)
	if err != nil {
		return err
	}
	defer stmt.Release()
	for more := true; more; {
		// The check is necessary because step may succeed although ctx is canceled.
		if h.ctx.Err() != nil {
			return context.Cause(h.ctx)
		}
		more, err = h.hashInTurn(stmt)
		if err != nil {
			return err
		}
	}
	return nil
}

// hashInTurn hashes a batch in one turn. A row may wait for the disk for any time, so a timer ends the turn, and that
// row is completed without one.
func (h *contentHasher) hashInTurn(stmt *sqlite.Stmt) (more bool, err error) {
	if err := h.limits.BeginTurn(h.ctx, share.User{}); err != nil {
		return false, err
	}
	var isOver atomic.Bool
	endTurn := func() {
		if !isOver.Swap(true) {
			h.limits.EndTurn(share.User{})
		}
	}
	defer endTurn()
	defer time.AfterFunc(timePerTurn, endTurn).Stop()
	return h.hashBatch(stmt, &isOver)
}

// hashBatch hashes at least one further row. more is false after the last one.
func (h *contentHasher) hashBatch(stmt *sqlite.Stmt, isOver *atomic.Bool) (more bool, err error) {
	for rows, bytes := 0, 0; rows == 0 || rows < rowsPerTurn && bytes < bytesPerTurn && !isOver.Load(); rows++ {
		more, err = stmt.Step()
		if err != nil || !more {
			return false, err
		}
		h.packed = model.AppendRow(h.packed[:0], stmt, stmt.ColumnCount())
		h.sum.Write(h.packed)
		h.rows.Add(1)
		bytes += len(h.packed)
	}
	return true, nil
}
