package history

import (
	"fmt"
	"slices"
	"strings"
)

// Check returns the anomalies of a history in any order. A strictly serializable history has none.
func Check(history []*Transaction) []Anomaly {
	c := &checker{history: slices.Clip(history), lists: make(map[string]*list)}
	for i, t := range history {
		c.effects, c.counts = append(c.effects, c.run(i)), append(c.counts, t.Outcome == Committed)
	}
	for i, t := range history {
		if t.Outcome != Committed {
			c.addFinalReads(i)
		}
	}
	c.observe()
	c.intermediate()
	c.unseen()
	c.backward()
	c.cycles()
	return c.anomalies
}

// checker is the state of one call of Check. Transactions are identified by their index in the history.
type checker struct {
	history []*Transaction
	effects []effect
	lists   map[string]*list
	ordered []*list // the lists in the order of their first use
	// counts reports which transactions took effect: the committed ones, the final reads of the others, and those with an
	// unknown outcome from which a transaction that counts has read a value.
	counts    []bool
	anomalies []Anomaly
}

// list contains what is known about a list.
type list struct {
	name    string
	writers map[int64]writer
	// order is the longest known version. All other versions are prefixes of it, unless the list is broken.
	order  []int64
	source int // the transaction that read order
	reads  []read
	// broken reports that the order has an anomaly. No dependencies are derived from a broken list.
	broken bool
	// unseen contains values that transactions that count have appended but no version contains. They come after order.
	unseen []int64
}

// writer is the transaction that has appended a value.
type writer struct {
	transaction int
	// undone reports that the append was rolled back to a savepoint.
	undone bool
	// last reports that it is the last append of the transaction to the list.
	last bool
}

// read is a read that returned the first length values of a list's order.
type read struct{ transaction, length int }

// effect is the part of a transaction that is visible to others.
type effect struct {
	// found contains the lists that it has read, without its own appends.
	found []version
	// final is the number of elements of found that were not provisional.
	final int
	// appended contains the lists to which it has appended, with the values that were not rolled back to a savepoint.
	appended []version
}

// version is the content of a list at some time.
type version struct {
	list   *list
	values []int64
}

// of returns the version of a list in versions, or nil.
func of(versions []version, l *list) *version {
	if i := slices.IndexFunc(versions, func(v version) bool { return v.list == l }); i >= 0 {
		return &versions[i]
	}
	return nil
}

// report adds an anomaly. The reasons refer to the transactions as T1, T2 and so on.
func (c *checker) report(name string, lists []string, transactions []int, reasons ...string) {
	var b strings.Builder
	for n, i := range transactions {
		fmt.Fprintf(&b, "  T%d = #%d %s\n", n+1, i, c.history[i].about(lists))
	}
	for _, reason := range reasons {
		fmt.Fprintf(&b, "  %s\n", reason)
	}
	c.anomalies = append(c.anomalies, Anomaly{Name: name, Text: b.String()})
}

func (c *checker) list(name string) *list {
	l := c.lists[name]
	if l == nil {
		l = &list{name: name, writers: make(map[int64]writer)}
		c.lists[name], c.ordered = l, append(c.ordered, l)
	}
	return l
}

// run evaluates the operations of a transaction, compares its reads with its own appends, and records the writers of
// its values.
func (c *checker) run(i int) (e effect) {
	var (
		force []Operation // appends in force, in order
		marks []int       // length of force at each savepoint
	)
	provisional := c.history[i].provisional()
	for at, o := range c.history[i].Operations {
		switch o.Kind {
		case Append:
			force = append(force, o)
		case Read:
			isVoid := at >= provisional && c.history[i].Outcome == Aborted
			if reason := e.read(c.list(o.Key), o.List, force, isVoid); reason != "" {
				c.report("internal", []string{o.Key}, []int{i}, fmt.Sprintf("T1 reads %v, but %s", o, reason))
			}
			if at < provisional {
				e.final = len(e.found)
			}
		case Savepoint:
			marks = append(marks, len(force))
		case RollbackTo:
			mark := marks[len(marks)-1]
			for _, undone := range force[mark:] {
				c.wrote(i, undone, true)
			}
			force = force[:mark]
		case Release:
			marks = marks[:len(marks)-1]
		}
	}
	for _, o := range force {
		l := c.list(o.Key)
		c.wrote(i, o, false)
		v := of(e.appended, l)
		if v == nil {
			e.appended = append(e.appended, version{list: l})
			v = &e.appended[len(e.appended)-1]
		}
		v.values = append(v.values, o.Value)
	}
	for _, v := range e.appended {
		value := v.values[len(v.values)-1]
		w := v.list.writers[value]
		w.last = true
		v.list.writers[value] = w
	}
	return e
}

// addFinalReads adds the reads of transaction i that were not provisional to the history, as a transaction that counts.
// The time of their last answer is unknown.
func (c *checker) addFinalReads(i int) {
	t, found := c.history[i], c.effects[i].found[:c.effects[i].final]
	if len(found) == 0 {
		return
	}
	reads := &Transaction{Client: fmt.Sprintf("final reads of #%d %s", i, t.Client), Outcome: Unknown, Begin: t.Begin, Session: t.Session, Stale: t.Stale}
	for _, o := range t.Operations[:t.provisional()] {
		if o.Kind == Clock && t.Outcome == Aborted { // otherwise the transaction itself may count, with the same times
			reads.Operations = append(reads.Operations, o)
		}
	}
	for _, v := range found {
		reads.Operations = append(reads.Operations, Operation{Kind: Read, Key: v.list.name, List: v.values})
	}
	c.history, c.effects, c.counts = append(c.history, reads), append(c.effects, effect{found: found}), append(c.counts, true)
}

// wrote records the writer of a value.
func (c *checker) wrote(i int, o Operation, undone bool) {
	l := c.list(o.Key)
	if w, twice := l.writers[o.Value]; twice {
		c.report("invalid history", []string{o.Key}, []int{w.transaction, i}, fmt.Sprintf("both append %d to %s: values must be unique", o.Value, o.Key))
		return
	}
	l.writers[o.Value] = writer{transaction: i, undone: undone}
}

// read records a read of a transaction whose own appends so far are force. It returns the contradiction to earlier
// operations of the transaction, or "". A void read was never confirmed, so it may come from another moment than they.
func (e *effect) read(l *list, values []int64, force []Operation, isVoid bool) (contradiction string) {
	before := values
	for _, o := range slices.Backward(force) {
		if o.Key != l.name {
			continue
		}
		if len(before) == 0 || before[len(before)-1] != o.Value {
			return fmt.Sprintf("it has appended %d at that position", o.Value)
		}
		before = before[:len(before)-1]
	}
	if isVoid {
		return ""
	}
	known := of(e.found, l)
	if known == nil {
		e.found = append(e.found, version{l, before})
		return ""
	}
	if !slices.Equal(known.values, before) {
		return fmt.Sprintf("an earlier read returned %v of others", known.values)
	}
	return ""
}
