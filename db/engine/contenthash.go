package engine

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
)

// storedTables returns the tables and, for each, a query for its stored content in the order of its own key (NOT
// INDEXED). The query returns the rowid, by a name that is not the name of a column, and all columns except virtual
// generated ones (hidden = 2). If columns have all three names of the rowid, no query can read it. The hash still
// depends on the order of the rows.
const storedTables = `SELECT t.name, format('SELECT %s FROM "%w" NOT INDEXED', concat_ws(', ',
		CASE WHEN NOT t.wr THEN (SELECT r.column1 FROM (VALUES ('rowid'), ('oid'), ('_rowid_')) AS r
			WHERE r.column1 NOT IN (SELECT lower(c.name) FROM pragma_table_xinfo(t.name) AS c) LIMIT 1) END,
		(SELECT group_concat(format('"%w"', c.name), ', ' ORDER BY c.cid) FROM pragma_table_xinfo(t.name) AS c WHERE c.hidden <> 2)), t.name)
	FROM pragma_table_list AS t
	WHERE t.schema = 'main' AND t.type IN ('table', 'shadow') AND t.name <> 'sqlite_schema' ORDER BY t.name`

// hashContent hashes the content that a connection reads, and counts the rows.
func (h *contentHasher) hashContent(conn *sqlite.Conn) (sum [sha256.Size]byte, err error) {
	h.conn, h.sum = conn, sha256.New()
	if err := h.hashTable("schema", "SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY type, name"); err != nil {
		return sum, err
	}
	queries, err := queryAll(conn, storedTables, func(stmt *sqlite.Stmt) [2]string { return [2]string{stmt.ColumnText(0), stmt.ColumnText(1)} })
	if err != nil {
		return sum, err
	}
	for _, q := range queries {
		if err := h.hashTable(q[0], q[1]); err != nil {
			return sum, fmt.Errorf("hashing table %s: %w", q[0], err)
		}
	}
	h.sum.Sum(sum[:0])
	return sum, nil
}

// hashNamed returns a hash of the hash of default and of the content of each database of a cut.
func (h *contentHasher) hashNamed(named *cut, first [sha256.Size]byte) ([sha256.Size]byte, error) {
	h.ctx = named.ctx
	all := sha256.New()
	all.Write(first[:])
	err := named.each(func(f *heldFile) error {
		sum, err := h.hashContent(f.conn)
		all.Write(sum[:])
		return err
	})
	return [sha256.Size]byte(all.Sum(nil)), err
}

// contentHasher hashes rows in batches, so that other readers can run between them.
type contentHasher struct {
	ctx     context.Context // cancels the verification between two batches
	readers *readers        // limits the number of concurrent steps
	conn    *sqlite.Conn
	sum     hash.Hash
	rows    *atomic.Int64
	packed  []byte
	// isSlow limits the rate to scheduledRate. owed is the time for the bytes since the last pause.
	isSlow bool
	owed   time.Duration
}

// rest pauses if the hasher is ahead of its rate.
func (h *contentHasher) rest() {
	if !h.isSlow || h.owed < leastRest {
		return
	}
	select {
	case <-time.After(h.owed):
	case <-h.ctx.Done():
	}
	h.owed = 0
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
		if err := h.readers.step(h.ctx); err != nil {
			return err
		}
		more, err = h.hashBatch(stmt)
		h.readers.stepped()
		if err != nil {
			return err
		}
		h.rest()
	}
	return nil
}

// hashBatch hashes the next rows. more is false after the last one.
func (h *contentHasher) hashBatch(stmt *sqlite.Stmt) (more bool, err error) {
	for rows, bytes := 0, 0; rows < rowsPerTurn && bytes < bytesPerTurn; rows++ {
		if more, err = stmt.Step(); err != nil || !more {
			return false, err
		}
		h.packed = appendRow(h.packed[:0], stmt, stmt.ColumnCount())
		h.sum.Write(h.packed)
		h.rows.Add(1)
		bytes += len(h.packed)
		h.owed += time.Duration(len(h.packed)+rowBytes) * time.Second / scheduledRate
	}
	return true, nil
}
