package autokey

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/conflict"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// After a row has taken a reserved id, reservations in its table leave idGap ids between each other for gapTime. The
// inserts that must keep automatic ids, which follow the largest committed one, then find unreserved ones.
const (
	idGap   = 8
	gapTime = 10 * time.Second
)

// Registry chooses the ids of the rows that concurrent transactions insert. SQLite would give each of them the same
// next rowid, so that all but one would conflict. The ids become arguments of the INSERT, so a replay and the entry
// have the same ids. idorder.go keeps them from changing results.
//
// A reservation is not a lock: a statement with an explicit id can take a reserved one, and so can one that must keep
// automatic ids. The zero value is ready for use, and its methods may be called concurrently.
type Registry struct {
	mu   sync.Mutex // guards open
	open []*reservation
	// gaps contains the tables whose reservations leave gaps. contended is explained in contended.go.
	gaps, contended tableSet
}

// reservation contains the ids that a statement of an open transaction has reserved.
type reservation struct {
	owner       *Tracker
	schema      Schema
	ids         writer.NewIDs
	first, last int64
	// isWeak is set for the keys of OrderIDs. Only transactions that have asked to be concurrent skip them. Any other
	// writer takes them: its commit dooms their owner anyway, so skipping would leave a gap that no serial run has.
	isWeak bool
}

// Reserve returns a statement that has the same effect as s, except that its rows get ids which no other open
// transaction has reserved. Without such transactions they are the ids that SQLite would choose. The result is nil if s
// keeps automatic ids. stmt is s after its compilation.
func (k *Tracker) Reserve(c Call, stmt *sqlite.Stmt, s *sqlpb.Statement) (*sqlpb.Statement, error) {
	if c.KeepsLock && k.registry.isEmpty() {
		return nil, nil
	}
	w := c.Writer()
	in := reservedInsert{label: c.Label}
	var refusal error
	rewritten, err := w.WithIDs(stmt, s, func(ids writer.NewIDs) (_ int64, isExplicit bool) {
		if ids.AreChecked { // an insert that skips a reserved id could violate the constraint
			return 0, false
		}
		in.ids = ids
		in.ids.Last, refusal = k.registry.reserve(c, k, ids)
		in.isNext = in.ids.Last == ids.Last
		forbidsGaps := k.ids.covers(ids) && !w.Follows(model.KeptIDs)
		in.isAutomatic = in.isNext && (c.KeepsLock || forbidsGaps)
		return in.ids.Last, !in.isAutomatic
	})
	if refusal != nil {
		return nil, refusal
	}
	if (rewritten != nil || in.isAutomatic) && !c.KeepsLock { // nothing overtakes an insert under the lock
		in.statement = cmp.Or(rewritten, s)
		k.ids.add(in)
	}
	return rewritten, err
}

// Release ends the reservations of the transaction. If it commits, the next reservation must see its rows.
func (k *Tracker) Release() {
	r := k.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open = slices.DeleteFunc(r.open, func(x *reservation) bool { return x.owner == k })
}

// HasLostID reports whether another row has taken an AUTOINCREMENT id that the transaction has reserved. The caller
// holds the writer's lock.
func (k *Tracker) HasLostID() bool { return k.hasLostID }

// Displacing returns the label of an insert that has taken the reserved id of another transaction, or the zero Label.
func (k *Tracker) Displacing() conflict.Label {
	if l := k.displacing.Load(); l != nil {
		return *l
	}
	return conflict.Label{}
}

func (r *Registry) isEmpty() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.open) == 0
}

// reserve reserves ids above those of other transactions, and returns the one before them. A transaction that keeps the
// lock needs no reservation. The error is that of Conn.LastID.
func (r *Registry) reserve(c Call, owner *Tracker, ids writer.NewIDs) (last int64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isWeak := owner.ids.covers(ids)
	last, err = c.LastID(ids, !isWeak)
	if err != nil {
		return 0, err
	}
	skipsWeak := !isWeak && !c.KeepsLock
	hasSkipped := false
	for _, x := range r.open {
		if x.owner == owner || x.ids.Table != ids.Table {
			continue
		}
		if !x.isWeak || skipsWeak {
			last = max(last, x.last)
			hasSkipped = true
		} else if !c.KeepsLock && x.last > ids.Last {
			// The insert has not got its turn, so one of the two transactions will fail. Without the lock, so would
			// all but one of those whose waits end next.
			r.contended.add(c.Schema.tableKey(ids.Table), contendedTime)
		}
	}
	if c.KeepsLock {
		return last, nil
	}
	if hasSkipped && r.gaps.has(c.Schema.tableKey(ids.Table)) {
		last += idGap
	}
	r.open = append(r.open, &reservation{
		owner: owner, schema: c.Schema, ids: ids, first: last + 1, last: last + ids.Count, isWeak: isWeak,
	})
	return last, nil
}

// Reservations returns the largest reserved id of each table, which a single write must skip. It calls locked while no
// transaction can reserve ids.
func (r *Registry) Reservations(locked func()) (list []*commandpb.Reservation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	locked()
	for _, x := range r.open {
		if x.isWeak {
			continue
		}
		i := slices.IndexFunc(list, func(k *commandpb.Reservation) bool { return string(k.Table) == x.ids.Table })
		if i < 0 {
			list = append(list, &commandpb.Reservation{Table: []byte(x.ids.Table), Last: x.last})
		} else {
			list[i].Last = max(list[i].Last, x.last)
		}
	}
	return list
}

// Tables returns some ids of each table with a reservation that was made for a schema.
func (r *Registry) Tables(s Schema) (list []writer.NewIDs) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.open {
		isListed := slices.ContainsFunc(list, func(ids writer.NewIDs) bool { return ids.Table == x.ids.Table })
		if !isListed && x.schema == s {
			list = append(list, x.ids)
		}
	}
	return list
}

// NoteInsert finds the reservations whose id a new row has taken. A replay notices that by itself, unless the row is
// deleted meanwhile. That matters only for AUTOINCREMENT, which never uses an id twice, so such owners are marked. by
// is the transaction that inserts the row, or nil. The caller must hold the writer's lock.
func (r *Registry) NoteInsert(u sqlite.Update, by *Tracker) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.open {
		hasID := x.first <= u.RowID && u.RowID <= x.last
		if !hasID || x.isWeak || x.owner == by || x.ids.Table != u.Table() {
			continue
		}
		if x.ids.Autoincrement {
			x.owner.hasLostID = true
		}
		if by != nil && by.writing.Inserts {
			by.displacing.Store(new(by.writing))
		}
		r.gaps.add(x.schema.tableKey(x.ids.Table), gapTime)
	}
}
