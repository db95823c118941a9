package history

import (
	"cmp"
	"maps"
	"slices"
)

// dependency is a set of reasons why a transaction comes before another.
type dependency uint8

const (
	ww dependency = 1 << iota
	wr
	rw
	// realtime is the order of the end of one transaction and the beginning of another.
	realtime
	// clock is the order of the times that transactions have seen.
	clock
)

// edge states that from comes before to.
type edge struct {
	from, to int32
	kind     dependency
	// list and value are those of a data dependency. value is the one that to appends, or reads for wr.
	list  *list
	value int64
}

// graph has a node for each transaction, followed by nodes for moments. A moment is the end of a transaction. Later
// moments, and transactions that began later, come after it. With moments, the number of edges for the order of time is
// linear. The times on the clock of the database have moments of their own.
type graph struct {
	transactions int
	nodes        int
	edges        []edge
	// first contains the index of the first edge from each node, after the edges are sorted.
	first []int32
}

// graph returns the graph of the transactions that count.
func (c *checker) graph() *graph {
	g := &graph{transactions: len(c.history), nodes: len(c.history)}
	for _, l := range c.ordered {
		if !l.broken {
			g.addList(l)
		}
	}
	g.addTime(c)
	g.addClock(c)
	g.sort()
	return g
}

// sort sorts the edges by their source.
func (g *graph) sort() {
	g.first = make([]int32, g.nodes+1)
	for _, e := range g.edges {
		g.first[e.from+1]++
	}
	for i := range g.nodes {
		g.first[i+1] += g.first[i]
	}
	sorted, next := make([]edge, len(g.edges)), slices.Clone(g.first)
	for _, e := range g.edges {
		sorted[next[e.from]] = e
		next[e.from]++
	}
	g.edges = sorted
}

// add adds a data dependency unless both transactions are the same.
func (g *graph) add(kind dependency, from, to int, l *list, value int64) {
	if from != to {
		g.edges = append(g.edges, edge{int32(from), int32(to), kind, l, value})
	}
}

// addList adds the dependencies of a list.
func (g *graph) addList(l *list) {
	writer := func(at int) int { return l.writers[l.order[at]].transaction }
	for at := 1; at < len(l.order); at++ {
		g.add(ww, writer(at-1), writer(at), l, l.order[at])
	}
	for _, value := range l.unseen {
		if last := len(l.order) - 1; last >= 0 {
			g.add(ww, writer(last), l.writers[value].transaction, l, value)
		}
	}
	for _, r := range l.reads {
		if r.length > 0 {
			g.add(wr, writer(r.length-1), r.transaction, l, l.order[r.length-1])
		}
		if r.length < len(l.order) {
			g.add(rw, r.transaction, writer(r.length), l, l.order[r.length])
			continue
		}
		for _, value := range l.unseen {
			g.add(rw, r.transaction, l.writers[value].transaction, l, value)
		}
	}
}

// addTime adds the order of time: for all transactions that are not stale, and within each session for the stale ones.
func (g *graph) addTime(c *checker) {
	var ended, began []int
	sessions := make(map[int][2][]int) // the ended and the stale transactions of each session
	places := make(map[*Transaction]int)
	for i, t := range c.history {
		if !c.counts[i] {
			continue
		}
		places[t] = i
		if before, follows := places[t.Follows]; follows {
			g.add(realtime, before, i, nil, 0)
		}
		session := sessions[t.Session]
		if t.Outcome == Committed {
			ended, session[0] = append(ended, i), append(session[0], i)
		}
		if t.Stale {
			session[1] = append(session[1], i)
		} else {
			began = append(began, i)
		}
		sessions[t.Session] = session
	}
	g.addConnections(c)
	g.addMoments(c.history, ended, began)
	for _, id := range slices.Sorted(maps.Keys(sessions)) {
		g.addMoments(c.history, sessions[id][0], sessions[id][1])
	}
}

// addConnections orders each transaction with an unknown outcome before the next committed write of its connection.
func (g *graph) addConnections(c *checker) {
	unknown := make(map[string][]int)
	hasValues := func(v version) bool { return len(v.values) > 0 }
	for i, t := range c.history {
		switch {
		case !c.counts[i] || t.Connection == "":
		case t.Outcome == Unknown:
			unknown[t.Connection] = append(unknown[t.Connection], i)
		case slices.ContainsFunc(c.effects[i].appended, hasValues):
			for _, earlier := range unknown[t.Connection] {
				g.add(realtime, earlier, i, nil, 0)
			}
			delete(unknown, t.Connection)
		}
	}
}

// addMoments adds edges from ended transactions to those that began after their end.
func (g *graph) addMoments(history []*Transaction, ended, began []int) {
	if len(began) == 0 {
		return
	}
	slices.SortFunc(ended, func(a, b int) int { return cmp.Compare(history[a].End, history[b].End) })
	for n, i := range ended {
		g.add(realtime, i, g.nodes+n, nil, 0)
		if n > 0 {
			g.add(realtime, g.nodes+n-1, g.nodes+n, nil, 0)
		}
	}
	for _, i := range began {
		before, _ := slices.BinarySearchFunc(ended, history[i].Begin, func(j int, begin int64) int { return cmp.Compare(history[j].End, begin) })
		if before > 0 {
			g.add(realtime, g.nodes+before-1, i, nil, 0)
		}
	}
	g.nodes += len(ended)
}

// components returns the strongly connected components with several nodes, considering only some dependencies. It uses
// Tarjan's algorithm without recursion.
func (g *graph) components(kinds dependency) (components [][]int32) {
	type frame struct{ node, edge int32 }
	var (
		number  = make([]int32, g.nodes) // order of discovery, from 1
		low     = make([]int32, g.nodes)
		stacked = make([]bool, g.nodes)
		stack   []int32
		calls   []frame
		found   int32
	)
	enter := func(node int32) {
		found++
		number[node], low[node], stacked[node] = found, found, true
		stack, calls = append(stack, node), append(calls, frame{node, g.first[node]})
	}
	for root := range int32(g.nodes) {
		if number[root] != 0 {
			continue
		}
		enter(root)
		for len(calls) > 0 {
			call := &calls[len(calls)-1]
			node := call.node
			if call.edge < g.first[node+1] {
				e := &g.edges[call.edge]
				call.edge++
				switch {
				case e.kind&kinds == 0:
				case number[e.to] == 0:
					enter(e.to)
				case stacked[e.to]:
					low[node] = min(low[node], number[e.to])
				}
				continue
			}
			calls = calls[:len(calls)-1]
			if len(calls) > 0 {
				parent := calls[len(calls)-1].node
				low[parent] = min(low[parent], low[node])
			}
			if low[node] != number[node] {
				continue
			}
			at := len(stack) - 1
			for stack[at] != node {
				at--
			}
			for _, member := range stack[at:] {
				stacked[member] = false
			}
			if len(stack)-at > 1 {
				components = append(components, slices.Clone(stack[at:]))
			}
			stack = stack[:at]
		}
	}
	return components
}
