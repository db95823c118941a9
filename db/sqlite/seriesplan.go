package sqlite

import (
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// The value of a series has no type, as in sqlite3, because a comparison with an integer column cannot use an index on
// an expression or on a column without a type. This file keeps SQLite from the searches that would be wrong or slow.
// xBestIndex does not tell an OR or an IN from other conditions, so it reads the planner's own structures.

// seriesBestPlan is xBestIndex.
func seriesBestPlan(tls *libc.TLS, table, plan uintptr) int32 {
	if rc := seriesBestIndex(tls, table, plan); rc != lib.SQLITE_OK {
		return rc
	}
	p := seriesPlan{connOf(tls), plan}
	// SQLite can search for each side of an OR alone. It then omits arguments with a subquery, evaluates the others
	// several times, and drops the rows whose hidden columns differ from them, as 6 would from 6.8. No cost rules this
	// out, because a join may prefer the plan for its fewer rows.
	if p.isSideOfOr() && !p.hasPlainArguments() {
		return lib.SQLITE_CONSTRAINT
	}
	isJoined := p.hasJoinedArgument()
	searchSeries(p.info(), func(i int, op uint8) uint8 {
		if op == lib.SQLITE_INDEX_CONSTRAINT_IS { // the value is never NULL
			return lib.SQLITE_INDEX_CONSTRAINT_EQ
		}
		if !p.convertList(i, isJoined) {
			return 0
		}
		return op
	})
	if p.isChosenSide() {
		p.info().FidxNum |= seriesEchoes
	}
	return lib.SQLITE_OK
}

// seriesPlan is a sqlite3_index_info in which the arguments have been chosen.
type seriesPlan struct {
	c       *Conn
	address uintptr
}

func (p seriesPlan) info() *lib.Tsqlite3_index_info { return at[lib.Tsqlite3_index_info](p.address) }

func (p seriesPlan) constraints() []lib.Tsqlite3_index_constraint {
	return unsafe.Slice(at[lib.Tsqlite3_index_constraint](p.info().FaConstraint), p.info().FnConstraint)
}

// clause returns the WhereClause. SQLite stores its address behind the public structure.
func (p seriesPlan) clause() uintptr {
	return *p.c.lib.Extended.Planner.Clause.of(p.address + unsafe.Sizeof(*p.info()))
}

// isSideOfOr reports whether SQLite estimates the cost of a search for one side of an OR.
func (p seriesPlan) isSideOfOr() bool { return *p.c.lib.Extended.Planner.Outer.of(p.clause()) != 0 }

// isChosenSide reports whether SQLite has decided on such a search, and plans it again as a loop of its own.
func (p seriesPlan) isChosenSide() bool {
	x := &p.c.lib.Extended.Planner
	return *x.Control.of(*x.Loop.of(p.clause()))&x.OrSubclause != 0
}

// term returns the WhereTerm of a constraint. The terms of a side of an OR precede those of the clauses around it.
func (p seriesPlan) term(i int) uintptr {
	x, clause, n := &p.c.lib.Extended.Planner, p.clause(), p.constraints()[i].FiTermOffset
	for n >= *x.NTerms.of(clause) {
		n, clause = n-*x.NTerms.of(clause), *x.Outer.of(clause)
	}
	return *x.Terms.of(clause) + uintptr(n)*x.TermSize
}

func isSeriesArgument(c lib.Tsqlite3_index_constraint) bool {
	return c.FiColumn > 0 && c.Fop == lib.SQLITE_INDEX_CONSTRAINT_EQ
}

func (p seriesPlan) hasPlainArguments() bool {
	for i, c := range p.constraints() {
		if isSeriesArgument(c) && !p.isPlain(*p.c.lib.Extended.Planner.Expr.of(p.term(i))) {
			return false
		}
	}
	return true
}

// isPlain reports whether an Expr, which may be null, consists of literals, parameters, columns and simple operators.
// The flags of its root omit the expressions that have come from a view.
func (p seriesPlan) isPlain(e uintptr) bool {
	x := &p.c.lib.Extended.Planner
	return e == 0 ||
		*x.Flags.of(e)&x.HasFunction == 0 && *x.List.of(e) == 0 && p.isPlain(*x.Left.of(e)) && p.isPlain(*x.Right.of(e))
}

// hasJoinedArgument reports whether the series has a stop, and an argument that comes from another table of a join.
func (p seriesPlan) hasJoinedArgument() bool {
	const hasStop = 1 << 1
	for i, c := range p.constraints() {
		if isSeriesArgument(c) && *p.c.lib.Extended.Planner.Needs.of(p.term(i)) != 0 {
			return p.info().FidxNum&hasStop != 0
		}
	}
	return false
}

// convertList changes a constraint "value IN" to "rowid IN". The rowid is the same number with a type, so SQLite
// converts the list before it removes duplicates. Otherwise the searches for 3 and for '3' would return one row twice.
// The result is false for a list that the series must not search.
func (p seriesPlan) convertList(i int, isJoined bool) bool {
	x := &p.c.lib.Extended.Planner
	in := *x.Expr.of(p.term(i))
	if *x.Op.of(in) != x.OpIn {
		return true
	}
	left := *x.Left.of(in)
	if *x.Op.of(left) != x.OpColumn { // a row value, or COLLATE
		return false
	}
	*x.Column.of(left) = -1
	// A search would read all rows of a subquery for each row of the other table.
	return !isJoined || *x.Flags.of(in)&x.HasSelect == 0
}
