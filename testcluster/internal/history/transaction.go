package history

import (
	"fmt"
	"slices"
	"strings"
)

// Outcome is the outcome of a transaction as known to its client.
type Outcome int

const (
	// Committed: the database reported success.
	Committed Outcome = iota
	// Aborted: the database reported that the transaction had no effect, or the client rolled it back.
	Aborted
	// Unknown: the transaction may take effect at any time after it began, or never.
	Unknown
)

func (o Outcome) String() string { return [...]string{"committed", "aborted", "unknown"}[o] }

// Kind is the kind of an [Operation].
type Kind int

const (
	// Append appends Value to the list Key.
	Append Kind = iota
	// Read reads List from Key.
	Read
	// Savepoint begins a savepoint.
	Savepoint
	// RollbackTo rolls back to the newest savepoint and keeps the savepoint.
	RollbackTo
	// Release releases the newest savepoint and keeps the changes after it.
	Release
	// Clock reads Time.
	Clock
)

// Operation is a step of a transaction. An append without an answer is included because it may have been executed.
type Operation struct {
	Kind  Kind
	Key   string
	Value int64
	List  []int64
	// Time is the time that the operation has returned or stored, by the clock of the database, or 0.
	Time int64
}

func (o Operation) String() string {
	var text string
	switch o.Kind {
	case Append:
		text = fmt.Sprintf("%s+%d", o.Key, o.Value)
	case Read:
		text = fmt.Sprintf("%s=%v", o.Key, o.List)
	default:
		text = [...]string{Savepoint: "savepoint", RollbackTo: "rollback-to", Release: "release", Clock: "clock"}[o.Kind]
	}
	if o.Time != 0 {
		text += fmt.Sprint("@", o.Time)
	}
	return text
}

// Transaction is a transaction from the point of view of its client.
type Transaction struct {
	// Client describes the client and how it executed the transaction.
	Client     string
	Operations []Operation
	Outcome    Outcome
	// Confirmed is the number of operations, from the first, whose reads show only committed values even if the
	// transaction does not commit. Reads before the first append always do. See [Transaction.Confirm].
	Confirmed int
	// Begin and End are the times at which the client sent the first request and received the last answer. All clients
	// use the same clock. End is valid only if the transaction is committed.
	Begin, End int64
	// Session identifies the session. The transactions of a session see each other in order.
	Session int
	// Connection names the connection, or is empty if that is not known. The history must list the transactions of a
	// connection in the order in which they were sent.
	Connection string
	// Stale reports that the transaction only reads, and may miss transactions of other sessions that committed before
	// it began.
	Stale bool
	// Follows is an earlier statement of the same request, or nil. It comes first in the order although its answer may
	// have arrived later.
	Follows *Transaction
}

// Confirm records an answer on which a client may act without a commit: the error of a statement, or a successful
// rollback. All reads so far must show only committed values.
func (t *Transaction) Confirm() { t.Confirmed = len(t.Operations) }

// provisional returns the position of the first operation whose result is valid only if the transaction commits.
func (t *Transaction) provisional() int {
	first := slices.IndexFunc(t.Operations, func(o Operation) bool { return o.Kind == Append })
	if first < 0 {
		return len(t.Operations)
	}
	return max(first, t.Confirmed)
}

// maxShown is the number of operations up to which a transaction is shown completely.
const maxShown = 12

// about describes the transaction. If it is long, only the operations on the given lists are shown.
func (t *Transaction) about(lists []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, %s, ", t.Client, t.Outcome)
	if t.Outcome == Committed {
		fmt.Fprintf(&b, "%d to %d:", t.Begin, t.End)
	} else {
		fmt.Fprintf(&b, "from %d:", t.Begin)
	}
	hidden := 0
	for _, o := range t.Operations {
		if len(t.Operations) > maxShown && o.Kind <= Read && !slices.Contains(lists, o.Key) {
			hidden++
			continue
		}
		b.WriteByte(' ')
		b.WriteString(o.String())
	}
	if hidden > 0 {
		fmt.Fprintf(&b, " and %d operations on other lists", hidden)
	}
	return b.String()
}

// precedes reports whether t must come before u because it ended before u began.
func (t *Transaction) precedes(u *Transaction) bool {
	return t.Outcome == Committed && t.End < u.Begin && (!u.Stale || t.Session == u.Session)
}

// Anomaly is a contradiction to every order of the transactions.
type Anomaly struct {
	// Name is one of the names in the documentation of the package.
	Name string
	// Text contains the transactions and the reasons for the contradiction, in several lines.
	Text string
}

func (a Anomaly) String() string { return a.Name + "\n" + a.Text }
