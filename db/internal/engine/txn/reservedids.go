package txn

import (
	"slices"
	"strings"
	"sync"

	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	// longestReserving is the length in bytes of the longest INSERT that gets reserved ids. A longer one is a bulk
	// load, which keeps the write lock anyway.
	longestReserving = 64 << 10
	// cachedInserts is the maximum number of statements whose analysis is kept.
	cachedInserts = 256
)

// ReservedIDs chooses the ids of the rows that concurrent transactions insert. SQLite would give each of them the same
// next rowid, so that all but one would conflict. The ids become arguments of the INSERT, so a repetition and the entry
// have the same ids.
//
// A reservation is not a lock: any statement with an automatic or explicit id can take a reserved one. The zero value
// is ready for use.
type ReservedIDs struct {
	// The following fields are guarded by the writer's lock. They describe the schema stamp of the connection conn.
	conn  *sqlite.Conn
	stamp sqlite.SchemaStamp
	// inserts contains statements by their text, and nil for those that keep automatic ids.
	inserts map[string]*reservingInsert
	// tables contains tables by their folded name, and nil for those that keep automatic ids.
	tables map[string]*rowidTable

	mu   sync.Mutex // guards open
	open []reservation
}

// reservation contains the ids that a statement of an open transaction has reserved.
type reservation struct {
	owner       *Transaction
	table       *rowidTable
	first, last int64
}

// reservingInsert is an INSERT that takes the id of each row as an argument.
type reservingInsert struct {
	sqltext.Extended
	table *rowidTable
}

// Rewrite returns a statement that has the same effect as s, except that its rows get ids which no other open
// transaction has reserved. Without such transactions they are the ids that SQLite would choose. The result is nil if s
// keeps automatic ids. stmt is s after its compilation. The caller must hold the writer's lock, and the writer must
// contain the earlier changes of owner.
func (r *ReservedIDs) Rewrite(
	w *writer.Writer, owner *Transaction, stmt *sqlite.Stmt, s *sqlpb.Statement,
) (*sqlpb.Statement, error) {
	// A temporary table may hide the table, and a temporary trigger may belong to it.
	if len(s.Sql) > longestReserving || !sqltext.First(s.Sql).Is("insert") || w.Conn.HasTemporary() {
		return nil, nil
	}
	in, err := r.analyze(w, s.Sql)
	if in == nil || !in.fits(w, stmt) || !allNull(s.Args, in.Null) {
		return nil, err
	}
	last, err := in.table.lastID(w.Conn)
	if err != nil {
		return nil, err
	}
	first, ok := r.reserve(owner, in.table, last, len(in.After))
	if !ok {
		return nil, nil
	}
	return &sqlpb.Statement{Sql: in.SQL, Args: in.arguments(s.Args, first)}, nil
}

// Release ends the reservations of a transaction. If it commits, the next rewrite must see its rows.
func (r *ReservedIDs) Release(owner *Transaction) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open = slices.DeleteFunc(r.open, func(x reservation) bool { return x.owner == owner })
}

// reserve reserves count ids above last and above those of other transactions. ok is false near the largest rowid.
func (r *ReservedIDs) reserve(owner *Transaction, table *rowidTable, last int64, count int) (first int64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.open {
		if x.owner != owner && x.table.name == table.name {
			last = max(last, x.last)
		}
	}
	if last > policy.RoomyRowID {
		return 0, false
	}
	r.open = append(r.open, reservation{owner, table, last + 1, last + int64(count)})
	return last + 1, true
}

// noteInsert marks the transactions whose id a row has taken, if AUTOINCREMENT promises that an id is never used twice.
// Their repetition would not notice it after the row was deleted. by is the transaction that inserts the row, or nil.
// The caller must hold the writer's lock.
func (r *ReservedIDs) noteInsert(u sqlite.Update, by *Transaction) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.open {
		if x.first <= u.RowID && u.RowID <= x.last && x.owner != by && x.table.autoincrement &&
			x.table.name == u.Table() {
			x.owner.hasLostID = true
		}
	}
}

// analyze returns the form of a statement with reserved ids, or nil.
func (r *ReservedIDs) analyze(w *writer.Writer, text string) (*reservingInsert, error) {
	if stamp := w.Conn.SchemaStamp(); r.conn != w.Conn || r.stamp != stamp || len(r.inserts) >= cachedInserts {
		r.conn, r.stamp = w.Conn, stamp
		r.inserts, r.tables = make(map[string]*reservingInsert), make(map[string]*rowidTable)
	}
	in, known := r.inserts[text]
	if known {
		return in, nil
	}
	text = strings.Clone(text) // it may be a part of a large request
	if parsed := sqltext.ParseInsert(text); parsed != nil {
		name := sqltext.FoldName(parsed.Table)
		table, known := r.tables[name]
		if !known {
			var err error
			table, err = readRowidTable(w, name)
			if err != nil {
				return nil, err
			}
			r.tables[name] = table
		}
		if table != nil {
			if extended, ok := table.withIDs(parsed); ok {
				in = &reservingInsert{extended, table}
			}
		}
	}
	r.inserts[text] = in
	return in, nil
}

// fits reports whether the statement is within the limits that its original stmt is within.
func (in *reservingInsert) fits(w *writer.Writer, stmt *sqlite.Stmt) bool {
	return int64(len(in.SQL)) <= w.State.Limits.MaxStatement &&
		stmt.ParamCount()+len(in.After) <= w.Conn.Limit(sqlite.LimitVariableNumber, -1) &&
		len(in.table.inserted) < w.Conn.Limit(sqlite.LimitColumn, -1)
}

// arguments returns the original arguments with the ids from first on. The caller has bound them, so they are complete.
func (in *reservingInsert) arguments(original []byte, first int64) []byte {
	const packedInteger = 11 // bytes at most
	args, taken := make([]byte, 0, len(original)+packedInteger*len(in.After)), 0
	for i, after := range in.After {
		var before []byte
		before, original, _ = wire.CutRow(original, after-taken)
		args, taken = wire.AppendInteger(append(args, before...), first+int64(i)), after
	}
	return append(args, original...)
}

// allNull reports whether the packed arguments with the given numbers, which ascend, are NULL.
func allNull(args []byte, numbers []int) bool {
	rest, skipped := args, 0
	for _, number := range numbers {
		_, rest, _ = wire.CutRow(rest, number-1-skipped)
		skipped = number - 1
		if v, _, err := wire.CutValue(rest); err != nil || v.Class != wire.Null {
			return false
		}
	}
	return true
}
