package history

import (
	"fmt"
	"slices"
)

// stages contains the dependencies among which cycles are searched, with the most severe anomalies first.
var stages = []dependency{
	ww, ww | wr, ww | wr | rw, ww | realtime, ww | wr | realtime, ww | wr | rw | realtime, ww | wr | rw | realtime | clock,
}

// cycles reports a short cycle for each component in which none was reported yet.
func (c *checker) cycles() {
	g := c.graph()
	s := search{graph: g, inside: make([]bool, g.nodes), reached: make([]int32, g.nodes)}
	reported := make([]bool, g.nodes)
	for _, s.kinds = range stages {
		for _, s.component = range g.components(s.kinds) {
			if slices.ContainsFunc(s.component, func(node int32) bool { return reported[node] }) {
				continue
			}
			cycle := s.cycle()
			for _, e := range cycle {
				reported[e.from] = true
			}
			c.reportCycle(cycle)
		}
	}
}

// search finds cycles of some kinds of dependencies in a component.
type search struct {
	*graph
	kinds     dependency
	component []int32
	inside    []bool
	reached   []int32 // index + 1 of the edge by which each node was reached
}

// cycle returns a short cycle of the component as edges between transactions. It begins with the shortest cycle through
// some transaction, and then tries the members of that cycle until none has a shorter one. If the component is large
// because of the order of time, each cycle contains one of the few transactions that contradict it.
func (s *search) cycle() []edge {
	for _, node := range s.component {
		s.inside[node] = true
	}
	start := slices.IndexFunc(s.component, func(node int32) bool { return int(node) < s.transactions })
	best := s.around(s.component[start])
	for shorter := true; shorter; {
		shorter = false
		for _, e := range best {
			if cycle := s.around(e.from); len(cycle) < len(best) {
				best, shorter = cycle, true
				break
			}
		}
	}
	for _, node := range s.component {
		s.inside[node] = false
	}
	return best
}

// around returns the cycle through start with the fewest transactions.
func (s *search) around(start int32) []edge {
	for _, node := range s.component {
		s.reached[node] = 0
	}
	for now := []int32{start}; ; {
		var next []int32
		for at := 0; at < len(now); at++ { // moments are added to now because they do not count
			for n := s.first[now[at]]; n < s.first[now[at]+1]; n++ {
				e := &s.edges[n]
				if e.kind&s.kinds == 0 || !s.inside[e.to] || s.reached[e.to] != 0 {
					continue
				}
				s.reached[e.to] = n + 1
				switch {
				case e.to == start:
					return s.path(start)
				case int(e.to) >= s.transactions:
					now = append(now, e.to)
				default:
					next = append(next, e.to)
				}
			}
		}
		now = next
	}
}

// path returns the edges by which start was reached from itself. It omits the moments between transactions.
func (s *search) path(start int32) (path []edge) {
	for to := start; ; {
		e := s.edges[s.reached[to]-1]
		for int(e.from) >= s.transactions {
			e.from = s.edges[s.reached[e.from]-1].from
		}
		path = append(path, e)
		if to = e.from; to == start {
			slices.Reverse(path)
			return path
		}
	}
}

// reportCycle reports a cycle with its name and reasons.
func (c *checker) reportCycle(cycle []edge) {
	var (
		kinds        dependency
		missed       int
		lists        []string
		transactions []int
		reasons      []string
	)
	for n, e := range cycle {
		kinds |= e.kind
		if e.kind == rw {
			missed++
		}
		if e.list != nil {
			lists = append(lists, e.list.name)
		}
		from, to := n+1, (n+1)%len(cycle)+1
		transactions = append(transactions, int(e.from))
		reasons = append(reasons, fmt.Sprintf("T%d comes before T%d: %s", from, to, c.reason(e, from, to)))
	}
	name := "G0"
	switch {
	case missed > 1:
		name = "G2"
	case missed == 1:
		name = "G-single"
	case kinds&wr != 0:
		name = "G1c"
	}
	if kinds&realtime != 0 {
		name += "-realtime"
	}
	if kinds&clock != 0 {
		name = "clock"
	}
	c.report(name, lists, transactions, reasons...)
}

// reason describes an edge from the transaction Ta to Tb.
func (c *checker) reason(e edge, a, b int) string {
	switch {
	case e.kind == ww:
		return fmt.Sprintf("T%d appends %d to %s after what T%d appended", b, e.value, e.list.name, a)
	case e.kind == wr:
		return fmt.Sprintf("T%d reads %d in %s, which T%d appended", b, e.value, e.list.name, a)
	case e.kind == rw:
		return fmt.Sprintf("T%d reads %s without %d, which T%d appended", a, e.list.name, e.value, b)
	case e.kind == clock:
		from, _ := c.span(int(e.from))
		to, _ := c.span(int(e.to))
		return fmt.Sprintf("T%d sees the time %d, and T%d the time %d", a, from.first, b, to.last)
	case c.history[e.to].Follows == c.history[e.from]:
		return fmt.Sprintf("T%d follows it in one request", b)
	case c.history[e.from].Outcome == Unknown:
		return fmt.Sprintf("T%d is a later write of the same connection", b)
	}
	return fmt.Sprintf("it ended before T%d began", b)
}
