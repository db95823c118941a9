package writer

import (
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// An INSERT with automatic ids can be replaced by one that takes them as arguments. Concurrent transactions do that to
// reserve ids, and other writes to avoid those. Scripts do it on every node, so the set of the statements and tables
// that permit it is a part of the execution version.

const (
	// longestReserving is the length in bytes of the longest INSERT that gets reserved ids. A longer one is a bulk
	// load, which keeps the write lock anyway.
	longestReserving = 64 << 10
	// cachedInserts is the maximum number of statements whose analysis is kept.
	cachedInserts = 256
	// cachedInsertBytes bounds their texts, which no budget counts.
	cachedInsertBytes = 256 << 10
)

// insertCache contains the analysis of statements for one schema.
type insertCache struct {
	stamp sqlite.SchemaStamp
	// inserts contains statements by their text, and nil for those that keep automatic ids.
	inserts map[string]*reservingInsert
	bytes   int // of these texts
	// tables contains tables by their folded name, and nil for those that keep automatic ids.
	tables map[string]*rowidTable
}

// reservingInsert is an INSERT that takes the id of each row as an argument.
type reservingInsert struct {
	sqltext.Extended
	table *rowidTable
	// isUpsert reports that the original has a clause ON CONFLICT, which an automatic id never reaches. If another row
	// takes the explicit id, the statement changes fewer rows, which a transaction notices as a conflict.
	isUpsert bool
}

// NewIDs describes the automatic ids that an INSERT is about to use.
type NewIDs struct {
	Table         string
	Autoincrement bool
	// Last precedes the first of them, and Count is their number.
	Last, Count int64
	// AreKeys reports that the id is an INTEGER PRIMARY KEY, and AreChecked that a CHECK constraint names it.
	AreKeys, AreChecked bool

	table *rowidTable
}

// AppearIn reports whether the ids are stored in one of the trees that Stmt.Traversed has returned.
func (ids NewIDs) AppearIn(roots []int32) bool {
	return slices.ContainsFunc(roots, func(root int32) bool {
		return root == sqlite.AnyTree || slices.Contains(ids.table.roots, root)
	})
}

// LastID returns what ids.Last would be now. The schema must not have changed.
func (w *Writer) LastID(ids NewIDs) (int64, error) { return ids.table.lastID(w.Conn) }

// WithIDs returns a statement that has the same effect as s, except that its ids follow the result of after, which must
// be at least NewIDs.Last. It returns nil if s must keep automatic ids, or after returns false. stmt is s after its
// compilation.
func (w *Writer) WithIDs(
	stmt *sqlite.Stmt, s *sqlpb.Statement, after func(NewIDs) (int64, bool),
) (*sqlpb.Statement, error) {
	// A temporary table may hide the table, and a temporary trigger may belong to it.
	if len(s.Sql) > longestReserving || !sqltext.First(s.Sql).Is("insert") || w.Conn.HasTemporary() {
		return nil, nil
	}
	in, err := w.inserts.analyze(w, s.Sql)
	if in == nil || in.isUpsert && !w.Follows(model.UpsertIDs) || !in.fits(w, stmt) || !allNull(s.Args, in.Null) {
		return nil, err
	}
	last, err := in.table.lastID(w.Conn)
	if err != nil || last > policy.RoomyRowID {
		return nil, err
	}
	last, ok := after(NewIDs{
		Table: in.table.name, Autoincrement: in.table.autoincrement, Last: last, Count: int64(len(in.After)),
		AreKeys: in.table.hasKey, AreChecked: in.table.checksID, table: in.table,
	})
	if !ok || last > policy.RoomyRowID {
		return nil, nil
	}
	return &sqlpb.Statement{Sql: in.SQL, Args: in.arguments(s.Args, last+1)}, nil
}

// avoidReserved replaces a bound statement s that would take reserved ids by one that takes the ids after them. The
// caller releases the statement that is returned, unless it is nil.
func (w *Writer) avoidReserved(
	stmt *sqlite.Stmt, s *sqlpb.Statement, reserved []*commandpb.Reservation,
) (*sqlite.Stmt, error) {
	rewritten, err := w.WithIDs(stmt, s, func(ids NewIDs) (int64, bool) {
		i := slices.IndexFunc(reserved, func(r *commandpb.Reservation) bool { return string(r.Table) == ids.Table })
		if i < 0 {
			return 0, false
		}
		return reserved[i].Last, reserved[i].Last > ids.Last
	})
	if rewritten == nil {
		return stmt, err
	}
	stmt, _, err = w.Substitute(stmt, s, rewritten)
	return stmt, err
}

// Substitute releases stmt, which is the compiled original, and prepares and binds the result of WithIDs instead. If
// that exceeds a limit, it returns to the original. The caller releases the statement, unless it is nil.
func (w *Writer) Substitute(
	stmt *sqlite.Stmt, original, rewritten *sqlpb.Statement,
) (_ *sqlite.Stmt, used *sqlpb.Statement, err error) {
	w.Preparer.Done(stmt)
	for _, used = range [...]*sqlpb.Statement{rewritten, original} {
		stmt, _, err = w.Preparer.Prepare(used.Sql)
		if err == nil {
			return stmt, used, w.State.Limits.Named(model.Bind(stmt, used.Args))
		}
		if !model.Deterministic(err) {
			break
		}
	}
	return nil, nil, err
}

// analyze returns the form of a statement with reserved ids, or nil.
func (r *insertCache) analyze(w *Writer, text string) (*reservingInsert, error) {
	isFull := len(r.inserts) >= cachedInserts || r.bytes >= cachedInsertBytes
	if stamp := w.Conn.SchemaStamp(); r.inserts == nil || r.stamp != stamp || isFull {
		r.stamp, r.bytes = stamp, 0
		r.inserts, r.tables = make(map[string]*reservingInsert), make(map[string]*rowidTable)
	}
	in, known := r.inserts[text]
	if known {
		return in, nil
	}
	text = strings.Clone(text) // it may be a part of a large request
	in, err := r.parse(w, text)
	if err != nil {
		return nil, err
	}
	r.inserts[text], r.bytes = in, r.bytes+len(text)
	return in, nil
}

func (r *insertCache) parse(w *Writer, text string) (*reservingInsert, error) {
	parsed, target := sqltext.ParseUpsert(text)
	isUpsert := parsed != nil
	if !isUpsert {
		parsed = sqltext.ParseInsert(text)
	}
	if parsed == nil {
		return nil, nil
	}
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
	if table == nil || isUpsert && !table.conflictsOnlyOnID(target) {
		return nil, nil
	}
	extended, ok := table.withIDs(parsed)
	if !ok {
		return nil, nil
	}
	return &reservingInsert{extended, table, isUpsert}, nil
}

// fits reports whether the statement is within the limits that its original stmt is within.
func (in *reservingInsert) fits(w *Writer, stmt *sqlite.Stmt) bool {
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
