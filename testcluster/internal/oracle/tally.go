package oracle

import "slices"

// tally counts what comparisons have covered. The requests that create the first schema of a script are not counted.
type tally struct {
	requests int
	// partWay is the number of requests that have failed in SQLite after they had changed a row.
	partWay               int
	atFollowers, restarts int
	// kinds counts the requests of each route by their properties.
	kinds    map[kind]int
	accepted map[exception]int
}

// kind is a property of a request at a route.
type kind struct {
	route    route
	property string
}

const (
	withArguments = "arguments"
	withRows      = "rows"
	inTransaction = "transaction"
)

func newTally() *tally { return &tally{kinds: map[kind]int{}, accepted: map[exception]int{}} }

// count adds a request. within reports whether a transaction was open before it.
func (t *tally) count(o options, r request, within, partWay bool) {
	if t.requests++; partWay {
		t.partWay++
	}
	for property, has := range map[string]bool{
		string(r.grouping): len(r.statements) > 1,
		withArguments:      slices.ContainsFunc(r.statements, func(s statement) bool { return len(s.args) > 0 }),
		withRows:           slices.ContainsFunc(r.statements, statement.returns),
		inTransaction:      within,
	} {
		if has {
			t.kinds[kind{o.route, property}]++
		}
	}
}

func (t *tally) add(other *tally) {
	t.requests += other.requests
	t.partWay += other.partWay
	t.atFollowers += other.atFollowers
	t.restarts += other.restarts
	for k, n := range other.kinds {
		t.kinds[k] += n
	}
	for e, n := range other.accepted {
		t.accepted[e] += n
	}
}
