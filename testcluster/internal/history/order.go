package history

import (
	"fmt"
	"slices"
)

// observe determines the order of every list, and which transactions with an unknown outcome took effect.
func (c *checker) observe() {
	var next []int
	for i, counts := range c.counts {
		if counts {
			next = append(next, i)
		}
	}
	for len(next) > 0 {
		i := next[0]
		next = next[1:]
		for _, found := range c.effects[i].found {
			l := found.list
			l.reads = append(l.reads, read{i, len(found.values)})
			next = append(next, c.extend(l, i, found.values, nil)...)
			if own := of(c.effects[i].appended, l); own != nil {
				next = append(next, c.extend(l, i, found.values, own.values)...)
			}
		}
	}
}

// extend compares a version with the order of the list. Transaction i found the values found and appended own. If the
// version is longer, it becomes the order. extend returns the transactions that the version proves to have taken
// effect.
func (c *checker) extend(l *list, i int, found, own []int64) (shown []int) {
	if l.broken || len(found)+len(own) == 0 {
		return nil
	}
	values := found
	if len(own) > 0 {
		values = slices.Concat(found, own)
	}
	common := min(len(values), len(l.order))
	if !slices.Equal(values[:common], l.order[:common]) {
		l.broken = true
		c.report("incompatible orders", []string{l.name}, []int{l.source, i}, fmt.Sprintf("T1 reads %[2]v in %[1]s, but T2 reads %[3]v", l.name, l.order, values))
		return nil
	}
	for at := common; at < len(values); at++ {
		if l.broken = c.wrong(l, i, values[:at], values[at], at < len(found)); l.broken {
			return shown
		}
		if writer := l.writers[values[at]].transaction; !c.counts[writer] {
			c.counts[writer] = true
			shown = append(shown, writer)
		}
	}
	if len(values) > len(l.order) {
		l.order, l.source = values, i
	}
	return shown
}

// wrong reports an anomaly if transaction i cannot have a value in a list after the values before it. found is false if
// the value is the transaction's own.
func (c *checker) wrong(l *list, i int, before []int64, value int64, found bool) bool {
	w, known := l.writers[value]
	name, reason := "", ""
	switch {
	case !known:
		c.report("unwritten value", []string{l.name}, []int{i}, fmt.Sprintf("T1 reads %v in %s, but no transaction appends %d", append(slices.Clip(before), value), l.name, value))
		return true
	case slices.Contains(before, value):
		name, reason = "duplicate append", "appends it only once"
	case c.history[w.transaction].Outcome == Aborted:
		name, reason = "aborted read", "is aborted"
	case w.undone:
		name, reason = "aborted read", "has rolled it back to a savepoint"
	case found && w.transaction == i:
		name, reason = "internal", "is the same transaction, which has not appended it yet"
	default:
		return false
	}
	c.report(name, []string{l.name}, []int{i, w.transaction}, fmt.Sprintf("T1 reads %v in %s, but T2, which appends %d, %s",
		append(slices.Clip(before), value), l.name, value, reason))
	return true
}

// intermediate reports reads that return only a part of the values that a transaction appended to a list.
func (c *checker) intermediate() {
	for _, l := range c.ordered {
		for _, r := range l.reads {
			if l.broken || r.length == 0 {
				continue
			}
			value := l.order[r.length-1]
			if w := l.writers[value]; !w.last && w.transaction != r.transaction {
				l.broken = true
				c.report("intermediate read", []string{l.name}, []int{r.transaction, w.transaction},
					fmt.Sprintf("T1 reads %d at the end of %s, but T2 appends more values to it", value, l.name))
			}
		}
	}
}

// unseen determines the values of transactions that count and that no version contains.
func (c *checker) unseen() {
	for _, l := range c.ordered {
		if l.broken {
			continue
		}
		seen := make(map[int64]bool, len(l.order))
		for _, value := range l.order {
			seen[value] = true
		}
		for value, w := range l.writers {
			if c.counts[w.transaction] && !w.undone && !seen[value] {
				l.unseen = append(l.unseen, value)
			}
		}
		slices.Sort(l.unseen)
		l.unseen = slices.DeleteFunc(l.unseen, func(value int64) bool { return c.lost(l, value) })
	}
}

// lost reports an anomaly if a read should have returned a value.
func (c *checker) lost(l *list, value int64) bool {
	writer := l.writers[value].transaction
	for _, r := range l.reads {
		if c.history[writer].precedes(c.history[r.transaction]) {
			c.report("lost append", []string{l.name}, []int{writer, r.transaction},
				fmt.Sprintf("T1 appended %d to %s and ended before T2 began, but no read returns the value", value, l.name))
			return true
		}
	}
	return false
}
