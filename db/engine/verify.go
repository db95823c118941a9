package engine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// An entry can request that every replica hashes its content as of that entry. The entry ends its batch, and a read
// transaction is opened before the next batch begins. The hash is computed from this transaction, concurrently with
// later writes. It includes the schema and the rows of all tables in the order of their keys, including the internal
// tables. It does not include pages, because their unused parts can differ between replicas. It does not include
// virtual generated columns: they depend only on other columns, and an error in computing one for some row would hide
// the remaining rows. The named databases are hashed one after the other, as of the same entry, see type cut.

const (
	// maxVerifications is the number of newest outcomes that are kept. They are kept in memory only.
	maxVerifications = 8
	// maxHashing is the maximum number of concurrent verifications. A further one cancels the oldest, because each
	// prevents the truncation of SQLite's write-ahead log, and because a replica that replays its log applies entries
	// whose verifications are no longer needed.
	maxHashing = 2
	// rowsPerTurn and bytesPerTurn limit how much is hashed before other readers can continue.
	rowsPerTurn  = 256
	bytesPerTurn = 1 << 20
)

// ErrVerificationUnknown means that this replica has no verification with the ID: it has not applied the entry yet, or
// was restarted since.
var ErrVerificationUnknown = errors.New("this node has no such verification: it was restarted since, or has not applied the entry yet")

// ErrVerificationReplaced means that newer verifications canceled this one.
var ErrVerificationReplaced = errors.New("newer verifications canceled this one")

// verification is the ID of a verification.
type verification [8]byte

// Verification is the outcome of a verification. Hash and Took are 0 while it is running.
type Verification struct {
	// Index is the index of the entry that requested it.
	Index raft.Index
	Hash  [sha256.Size]byte
	Rows  int64
	Took  time.Duration
}

type verifications struct {
	mu sync.Mutex // protects order and known
	// order contains the keys of known, the oldest first.
	order []verification
	known map[verification]*verificationRun
	// working counts the running verifications.
	working sync.WaitGroup
}

// verificationRun is a verification that is running or finished.
type verificationRun struct {
	done   chan struct{} // closed when result and err are set
	cancel context.CancelCauseFunc
	index  raft.Index
	rows   atomic.Int64 // hashed so far
	result Verification
	err    error
}

// beginVerification starts the verification that the last entry of the newest batch requested, if any. The caller must
// hold e.applying.
func (e *Engine) beginVerification(w *writer) {
	id := w.verify
	if id == (verification{}) {
		return
	}
	w.verify = verification{}
	ctx, cancel := context.WithCancelCause(e.lifetime.Load())
	v := &verificationRun{done: make(chan struct{}), cancel: cancel, index: w.state.base.Applied.Index}
	e.verifications.add(id, v)
	conn, err := openSnapshotReader(*e.generation.Load())
	if err != nil {
		v.finish(err)
		return
	}
	var named *cut
	if w.state.hasCatalog() {
		named = e.set.beginCut(ctx, DefaultID+1)
	}
	e.verifications.working.Go(func() {
		began := time.Now()
		var err error
		v.result.Hash, err = e.hashContent(ctx, conn, &v.rows)
		if named != nil {
			if err == nil {
				v.result.Hash, err = e.hashNamed(named, v.result.Hash, &v.rows)
			}
			err = errors.Join(err, named.close())
		}
		v.result.Index, v.result.Rows, v.result.Took = v.index, v.rows.Load(), time.Since(began)
		v.finish(errors.Join(err, conn.Close()))
	})
}

func (v *verificationRun) finish(err error) {
	v.err = err
	v.cancel(nil)
	close(v.done)
}

func (v *verificationRun) finished() bool {
	select {
	case <-v.done:
		return true
	default:
		return false
	}
}

func (s *verifications) add(id verification, v *verificationRun) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known == nil {
		s.known = make(map[verification]*verificationRun)
	}
	if previous, exists := s.known[id]; exists {
		previous.cancel(ErrVerificationReplaced)
		s.order = slices.DeleteFunc(s.order, func(other verification) bool { return other == id })
	}
	if len(s.order) == maxVerifications {
		delete(s.known, s.order[0])
		s.order = s.order[1:]
	}
	s.known[id], s.order = v, append(s.order, id)
	running := 0
	for _, id := range slices.Backward(s.order) {
		if v := s.known[id]; !v.finished() {
			if running++; running > maxHashing {
				v.cancel(ErrVerificationReplaced)
			}
		}
	}
}

// openSnapshotReader opens a connection with a snapshot of the current committed state. The snapshot ends when the
// connection is closed.
func openSnapshotReader(g generation) (*sqlite.Conn, error) {
	conn, err := g.open(sqlite.CheckpointOptions())
	if err != nil {
		return nil, err
	}
	return holdSnapshot(conn)
}

// holdSnapshot begins a read transaction. It closes the connection after an error.
func holdSnapshot(conn *sqlite.Conn) (*sqlite.Conn, error) {
	err := conn.Exec("BEGIN")
	if err == nil {
		_, err = conn.SchemaVersion() // the first read creates the snapshot
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// Verification waits for the outcome of a verification. If ctx is canceled first, it returns the number of rows hashed
// so far and the cause of ctx.
//
// It returns ErrVerificationUnknown before this replica has applied the entry. If Applied had reached the entry before
// the call, ErrVerificationUnknown is final, because a verification starts before Applied returns the index of its
// entry.
func (e *Engine) Verification(ctx context.Context, id [8]byte) (Verification, error) {
	e.verifications.mu.Lock()
	v := e.verifications.known[id]
	e.verifications.mu.Unlock()
	if v == nil {
		return Verification{}, ErrVerificationUnknown
	}
	select {
	case <-v.done:
		return v.result, v.err
	case <-ctx.Done():
		return Verification{Index: v.index, Rows: v.rows.Load()}, context.Cause(ctx)
	}
}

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
func (e *Engine) hashContent(ctx context.Context, conn *sqlite.Conn, rows *atomic.Int64) (sum [sha256.Size]byte, err error) {
	h := contentHasher{ctx: ctx, readers: e.readers, conn: conn, sum: sha256.New(), rows: rows}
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
func (e *Engine) hashNamed(named *cut, first [sha256.Size]byte, rows *atomic.Int64) ([sha256.Size]byte, error) {
	all := sha256.New()
	all.Write(first[:])
	err := named.each(func(f *heldFile) error {
		sum, err := e.hashContent(named.ctx, f.conn, rows)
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
	}
	return true, nil
}

// ErrQuarantined is wrapped by the errors of a quarantined database, whose content differs from that of other replicas.
var ErrQuarantined = errors.New("this node's database is quarantined")

// Quarantine stops the use of the database for the reason why: it applies and returns nothing until a snapshot replaces
// it. Its content is not changed. found is the result chain that showed the difference. If the engine does not have
// found in its history, a snapshot may have replaced the database since. Then Quarantine has no effect and returns
// false. A zero found always matches.
func (e *Engine) Quarantine(found Chain, why error) bool {
	refusal := fmt.Errorf("%w: %w", ErrQuarantined, why)
	e.evict() // waits for a running Apply or Restore
	defer e.applying.Unlock()
	if found != (Chain{}) {
		if now, kept := e.ChainAt(found.Index); !kept || now != found {
			return false
		}
	}
	e.quarantined.Store(&refusal)
	return true
}

// Quarantined returns the reason why the database is quarantined, wrapped in ErrQuarantined, or nil.
func (e *Engine) Quarantined() error {
	if why := e.quarantined.Load(); why != nil {
		return *why
	}
	return nil
}
