package arithmetic

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/rsqld/rsqld/db/sqlite"
)

const (
	// batchSize is the number of calls in one query.
	batchSize = 4000
	// maxRuns bounds the repetitions. Each one settles at least one level of nested calls.
	maxRuns = 16
)

var errUnsettled = errors.New("their arguments change in each run")

// Query executes a query on the cluster, and calls visit for each row.
type Query func(sql string, args []any, visit func(row []any)) error

// Run repeats work until it has seen only results that the cluster computes too, and returns its last error. unchecked
// is the reason if the last run may have used results of this platform instead.
func Run(query Query, work func(sqlite.Mathematics) error) (unchecked, err error) {
	r := results{query: query, differing: make(map[call]float64), assumed: make(map[function]map[arguments]float64)}
	for range maxRuns {
		known := len(r.differing)
		err = work(r.compute)
		for f := range r.assumed {
			r.check(f)
		}
		if r.err != nil || len(r.differing) == known {
			return r.err, err
		}
	}
	return errUnsettled, err
}

type (
	function struct {
		name  string
		arity int
	}
	// arguments contains bits, because 0 and -0 are different arguments.
	arguments [2]uint64
	call      struct {
		function
		arguments
	}
)

// results is what is known about the results of the cluster.
type results struct {
	query Query
	// differing contains the results that this platform computes differently.
	differing map[call]float64
	// assumed contains the local results that the cluster has not checked yet.
	assumed map[function]map[arguments]float64
	// err is the first error of a query, after which there are no further ones.
	err error
}

// compute is a sqlite.Mathematics.
func (r *results) compute(name string, values []float64, own float64) float64 {
	c := call{function: function{name, len(values)}}
	for i, v := range values {
		c.arguments[i] = math.Float64bits(v)
	}
	if theirs, differs := r.differing[c]; differs {
		return theirs
	}
	if r.assumed[c.function] == nil {
		r.assumed[c.function] = make(map[arguments]float64)
	}
	r.assumed[c.function][c.arguments] = own
	if len(r.assumed[c.function]) == batchSize {
		r.check(c.function)
	}
	return own
}

// check compares the assumed results of a function with those of the cluster.
func (r *results) check(f function) {
	assumed := r.assumed[f]
	delete(r.assumed, f)
	if r.err != nil {
		return
	}
	var order []arguments
	var args []any
	for a := range assumed {
		order = append(order, a)
		for _, bits := range a[:f.arity] {
			args = append(args, math.Float64frombits(bits))
		}
	}
	columns, row := "column1", ",(?)"
	if f.arity == 2 {
		columns, row = "column1, column2", ",(?,?)"
	}
	var theirs []float64
	sql := fmt.Sprintf("SELECT %s(%s) FROM (VALUES %s)", f.name, columns, strings.Repeat(row, len(order))[1:])
	r.err = r.query(sql, args, func(row []any) {
		value, isNumber := row[0].(float64)
		if !isNumber {
			value = math.NaN() // which is NULL in SQLite
		}
		theirs = append(theirs, value)
	})
	if r.err == nil && len(theirs) != len(order) {
		r.err = fmt.Errorf("the cluster returns %d results for %d calls of %s", len(theirs), len(order), f.name)
	}
	if r.err != nil {
		return
	}
	for i, a := range order {
		if math.Float64bits(theirs[i]) != math.Float64bits(assumed[a]) {
			r.differing[call{f, a}] = theirs[i]
		}
	}
}
