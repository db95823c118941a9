package txn

import (
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// SQLite gives a new row the largest id of its table. A reserved id is not the largest if a later one is committed
// first. Comparing results cannot reveal that, because each repetition uses the same id. So an insert that was
// overtaken is a conflict if the order of its ids matters:
//
//   - A later read of the transaction traverses the table, one of its indexes, or sqlite_sequence. An earlier read has
//     not seen the larger id, and its repetition proves that this makes no difference.
//   - Any write of the transaction does so. What it stores is not compared.
//   - OrderIDs was called, and the id is an INTEGER PRIMARY KEY.
//
// After the deletion of the newest row, a reserved id is still the largest, and leaves a gap as AUTOINCREMENT does.
// The workers of a queue cause that all the time. So under OrderIDs it is a conflict only if a write queries the table,
// as for max(id) + 1, or before the rule KeptIDs.

// errIDOrder ends a transaction whose reserved id would make it differ from SQLite.
var errIDOrder = fmt.Errorf("%w: the largest id", ErrConflict)

// idOrder contains what a transaction knows about the order of its reserved ids. It outlasts the read set: a
// transaction that was overtaken can still see that after it has begun to keep the lock.
type idOrder struct {
	// followsCommits and begun are set by OrderIDs. From then on, tables contains the targets of inserts of any form.
	followsCommits bool
	begun          time.Time
	tables         []string

	inserts []reservedInsert
	// traversed has the trees that writes have traversed, and queried those that writes with a query have read.
	traversed, queried rootSet
}

// reservedInsert is a statement whose ids follow ids.Last.
type reservedInsert struct {
	statement *sqlpb.Statement
	label     Label
	ids       writer.NewIDs
	// isAutomatic reports that the statement leaves the ids to SQLite, and isNext that they began without a gap.
	isAutomatic, isNext bool

	orderMatters, isOvertaken, hasGap bool
}

// OrderIDs gives a concurrent transaction the keys that it would generate if all transactions ran in the order of their
// commits, except for gaps after deletions. The caller calls it before the first statement.
func OrderIDs(t *Transaction) { t.order.followsCommits, t.order.begun = true, time.Now() }

// covers reports whether OrderIDs applies to some ids.
func (o *idOrder) covers(ids writer.NewIDs) bool { return o.followsCommits && ids.AreKeys }

// HasReservedKeys reports whether a text has reserved ids to which OrderIDs applies.
func HasReservedKeys(t *Transaction, l Label) bool {
	return slices.ContainsFunc(t.order.inserts, func(in reservedInsert) bool { return in.label == l && in.ids.AreKeys })
}

// add remembers an insert before its first execution.
func (o *idOrder) add(in reservedInsert) {
	in.orderMatters = o.covers(in.ids) || in.ids.AppearIn(o.traversed)
	o.inserts = append(o.inserts, in)
}

// noteQueries follows the first execution of a write.
func (o *idOrder) noteQueries(stmt *sqlite.Stmt, sql string) {
	if o.followsCommits && hasSubquery(sql) {
		o.queried.add(stmt.Searched()...)
	}
}

// checkTraversal follows the first execution of a statement, which may have compiled it again for its arguments. It
// returns a conflict if the statement may have seen that the transaction was overtaken.
func (t *Transaction) checkTraversal(stmt *sqlite.Stmt, writes bool) error {
	o, precedesInserts := &t.order, writes && !t.keepsLock
	if len(o.inserts) == 0 && t.uuids.next == 0 && !precedesInserts {
		return nil
	}
	roots := stmt.Traversed()
	if precedesInserts {
		o.traversed.add(roots...)
	}
	for i := range o.inserts {
		in := &o.inserts[i]
		in.orderMatters = in.orderMatters || in.ids.AppearIn(roots)
		if err := t.checkOrder(in); err != nil {
			return err
		}
	}
	t.uuids.traversed.add(roots...)
	return t.uuids.check()
}

// checkLargestID precedes the repetition of a write. It returns errIDOrder if the write must have the largest id of
// its table, and no longer has.
func (t *Transaction) checkLargestID(w *writer.Writer, s *sqlpb.Statement) error {
	i := slices.IndexFunc(t.order.inserts, func(in reservedInsert) bool { return in.statement == s })
	if i < 0 {
		return nil
	}
	in := &t.order.inserts[i]
	last, err := w.LastID(in.ids)
	if err != nil {
		return err
	}
	in.isOvertaken = last > in.ids.Last || in.isAutomatic && last < in.ids.Last
	in.hasGap = in.isNext && last < in.ids.Last
	return t.checkOrder(in)
}

// checkOrder blames the insert for a conflict, so that its text takes turns from now on.
func (t *Transaction) checkOrder(in *reservedInsert) error {
	showsGap := in.hasGap && t.order.covers(in.ids) && in.ids.AppearIn(t.order.queried)
	if !showsGap && (!in.isOvertaken || !in.orderMatters) {
		return nil
	}
	if t.viewing.call != nil { // only the writer decides
		return errIDOrder
	}
	t.readSet.conflicting = in.label
	t.noteLostID(in.ids.Table, in.ids.AreKeys || in.label.HasConflicted)
	return fmt.Errorf("%w of the table %q", errIDOrder, in.ids.Table)
}
