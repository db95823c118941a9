package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/history"
)

// Ledger records the results of the clients' writes to one database. An acknowledged write must exist once, a refused one must not
// exist, and one with an unknown outcome may exist once. A write of a script may exist only if the previous one exists.
type Ledger struct {
	history *History
	tally   *Tally

	mu      sync.Mutex // guards the fields below
	clients int
	// sessions contains the clients that write to the database.
	sessions []*Client
	writes   []*write
	rows     int64 // number of acknowledged rows of table t
	// transactions contains the transactions on lists. values is the last value that was appended to a list.
	transactions []*history.Transaction
	values       int64
}

// mark is a position in a Ledger: the number of writes and transactions.
type mark struct{ writes, transactions int }

// gone is the prefix for the name of a table that must not exist after a write.
const gone = "no "

// write is an atomic write.
type write struct {
	client string
	kind   Kind
	begun  time.Time
	// names contains the names of the rows or tables that it creates.
	names []string
	// id is the ID of the first row according to the answer, or 0.
	id int64
	// err is the error that the client received, or nil.
	err error
	// after is an earlier write that must exist if this one exists, or nil.
	after *write
	// there reports whether the check has found the write.
	there bool
}

func (w *write) String() string { return fmt.Sprintf("%s %s", w.kind, strings.Join(w.names, ", ")) }

func (l *Ledger) newClient() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clients++
	return fmt.Sprintf("client%d", l.clients)
}

func (l *Ledger) addSession(c *Client) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sessions = append(l.sessions, c)
}

// Rows returns the number of acknowledged rows in table t.
func (l *Ledger) Rows() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rows
}

func (l *Ledger) add(writes []*write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, writes...)
	for _, w := range writes {
		if w.err == nil && w.kind != kindTable && w.kind != kindDrop {
			l.rows += int64(len(w.names))
		}
	}
}

// newValue returns a value that was not appended to a list yet.
func (l *Ledger) newValue() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.values++
	return l.values
}

func (l *Ledger) addTransaction(t *history.Transaction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.transactions = append(l.transactions, t)
}

// mark returns the current position.
func (l *Ledger) mark() mark {
	l.mu.Lock()
	defer l.mu.Unlock()
	return mark{len(l.writes), len(l.transactions)}
}

// errUndone is the outcome of a write that a restore has undone.
var errUndone = errors.New("a restore has undone the write")

// undo records that a restore has returned the database to its state at a mark.
func (l *Ledger) undo(to mark) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.sessions {
		c.last = ""
		c.seen.Store(0)
	}
	l.transactions = l.transactions[:to.transactions]
	for _, w := range l.writes[to.writes:] {
		if w.err == nil && w.kind != kindTable && w.kind != kindDrop {
			l.rows -= int64(len(w.names))
		}
		if strings.HasPrefix(w.names[0], gone) {
			w.err = nil // the table was created and dropped after the backup
		} else if w.err == nil || errors.Is(w.err, driver.ErrOutcomeUnknown) {
			w.err = errUndone
		}
	}
}

// wrong reports a violation and the events around it.
func (l *Ledger) wrong(t *testing.T, client string, at time.Time, text string) {
	t.Errorf("violation: %s\n%s", text, l.history.Around(at.Sub(l.history.begun), client))
}

// found is a row or table of the database.
type found struct {
	times int
	id    int64 // ID of the row
}

// check compares the content of the database with the results of the clients' writes.
func (l *Ledger) check(t *testing.T, admin *Client) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if results, err := admin.execute(ctx, driver.Request{SQL: inventory}); err != nil {
		t.Errorf("violation: the database cannot be read: %v", err)
	} else {
		l.checkInventory(t, results)
	}
}

// inventory lists the rows and tables of a database, and then the times of its lists.
const inventory = "select name, count(*), min(id) from t group by name union all select name, 1, 0 from sqlite_schema;" +
	storedTimes

// checkInventory is check for the results of inventory.
func (l *Ledger) checkInventory(t *testing.T, results []result) {
	there := make(map[string]found)
	for _, row := range results[0].rows {
		there[row[0].(string)] = found{int(row[1].(int64)), row[2].(int64)}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.writes {
		if text := w.compare(there); text != "" {
			l.wrong(t, w.client, w.begun, fmt.Sprintf("%v: %s; the result was: %v", w, text, w.err))
		}
	}
	if late, next := findLate(l.writes, there); late != nil {
		l.wrong(t, late.client, next.begun,
			fmt.Sprintf("%v took effect after %v; the result was: %v", late, next, late.err))
	}
	l.addStoredTimes(results[1].rows)
	for _, anomaly := range history.Check(l.transactions) {
		t.Errorf("violation: %v", anomaly)
	}
}

// orderedKinds contains the kinds whose rows get their IDs in the order of the commits. A concurrent transaction takes
// its IDs earlier.
var orderedKinds = []Kind{kindSingle, kindReturning, kindHeavy, kindLong, kindScript, kindBroken, kindAtomic}

// findLate returns a write that took effect after a later, acknowledged write of its client, and that later write. Both
// are nil if all writes are in order.
func findLate(writes []*write, there map[string]found) (late, next *write) {
	id := func(w *write) int64 { return there[w.names[0]].id }
	newest := make(map[string]*write) // the write of each client with the highest ID so far
	for _, w := range writes {
		if id(w) == 0 || !slices.Contains(orderedKinds, w.kind) {
			continue
		}
		if earlier := newest[w.client]; earlier == nil || id(earlier) < id(w) {
			newest[w.client] = w
		} else if w.err == nil {
			return earlier, w
		}
	}
	return nil, nil
}

// compare returns a description of the error of a write, or "".
func (w *write) compare(there map[string]found) string {
	var times []int
	for _, name := range w.names {
		if table, is := strings.CutPrefix(name, gone); is {
			times = append(times, 1-there[table].times)
		} else {
			times = append(times, there[name].times)
		}
	}
	least, most := slices.Min(times), slices.Max(times)
	w.there = most > 0
	switch id := there[w.names[0]].id; {
	case most > 1:
		return fmt.Sprintf("it exists %v times", times)
	case least != most:
		return fmt.Sprintf("only a part of it exists: %v", times)
	case w.err == nil && least == 0:
		return "it does not exist"
	case w.err == nil && w.id != 0 && w.id != id:
		return fmt.Sprintf("its row has the ID %d, not %d", id, w.id)
	case w.err != nil && most > 0 && !errors.Is(w.err, driver.ErrOutcomeUnknown):
		return "it exists"
	case w.there && w.after != nil && !w.after.there:
		return "it exists without the previous write"
	}
	return ""
}
