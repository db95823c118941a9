package history

import (
	"cmp"
	"fmt"
	"slices"
)

// span contains the first and the last time that a transaction has seen on the clock of the database.
type span struct {
	transaction int
	first, last int64
}

// span returns the times of transaction i. ok is false if it has seen none.
func (c *checker) span(i int) (s span, ok bool) {
	for _, o := range c.history[i].Operations {
		if o.Time == 0 {
			continue
		}
		if !ok {
			s, ok = span{i, o.Time, o.Time}, true
		}
		s.first, s.last = min(s.first, o.Time), max(s.last, o.Time)
	}
	return s, ok
}

// backward reports the transactions that count and in which the time decreases.
func (c *checker) backward() {
	for i, t := range c.history {
		var newest int64
		for _, o := range t.Operations {
			if c.counts[i] && o.Time != 0 && o.Time < newest {
				c.report("internal", []string{o.Key}, []int{i}, fmt.Sprintf("T1 sees the time %d after %d", o.Time, newest))
				break
			}
			newest = max(newest, o.Time)
		}
	}
}

// addClock adds an edge from each transaction to those that have seen a later time than its first. Transactions that have seen only
// the same time have no order. Two whose spans overlap form a cycle.
func (g *graph) addClock(c *checker) {
	var spans []span
	for i, counts := range c.counts {
		if s, ok := c.span(i); ok && counts {
			spans = append(spans, s)
		}
	}
	slices.SortStableFunc(spans, func(a, b span) int { return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.last, b.last)) })
	// Each group of transactions without an order lies between two moments.
	for n, s := range spans {
		if n == 0 || spans[n-1].first < s.last {
			g.nodes++
		}
		g.add(clock, g.nodes-1, s.transaction, nil, 0)
		g.add(clock, s.transaction, g.nodes, nil, 0)
		if n > 0 && s.first < spans[n-1].last {
			g.add(clock, s.transaction, spans[n-1].transaction, nil, 0)
		}
	}
	g.nodes++
}
