package hrana

import (
	"iter"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// outline contains the requests in a body. Its methods tell what they may do without executing them.
type outline []request

// unknownText replaces a text that an earlier HTTP request has stored.
const unknownText = ""

// sql returns the texts that the requests may execute or describe, in their order.
func (o outline) sql() iter.Seq[string] {
	return func(yield func(string) bool) {
		o.resolve(nil, func(_ *request, sql string, _ bool) bool { return yield(sql) })
	}
}

// statements returns the statements that the requests may execute, in their order.
func (o outline) statements() iter.Seq[string] { return o.statementsWith(nil) }

// statementsWith returns the statements of requests on a stream that has stored some texts.
func (o outline) statementsWith(earlier map[int32]string) iter.Seq[string] {
	return func(yield func(string) bool) {
		o.resolve(earlier, func(q *request, sql string, known bool) bool {
			if q.Type == "describe" {
				return true
			}
			for statement := range sqltext.Statements(sql) {
				if !yield(statement) {
					return false
				}
			}
			return known || yield(unknownText)
		})
	}
}

// resolve calls visit for each text of the requests until it returns false. known is false if an earlier HTTP request has
// stored the text, and it is not among the earlier ones.
func (o outline) resolve(earlier map[int32]string, visit func(q *request, sql string, known bool) bool) {
	stored := make(map[int32]string)
	maps.Copy(stored, earlier)
	for i := range o {
		q := &o[i]
		if q.Type == "store_sql" {
			stored[*q.SQLID] = *q.SQL
		}
		for t := range q.texts {
			if sql, known := t.resolve(stored); !visit(q, sql, known) {
				return
			}
		}
	}
}

// texts yields the texts that a request executes or describes.
func (q *request) texts(yield func(text) bool) {
	switch q.Type {
	case "execute":
		yield(q.Stmt.text)
	case "sequence", "describe":
		yield(q.text)
	case "batch":
		for i := 0; i < len(q.Batch.Steps) && yield(q.Batch.Steps[i].Stmt.text); i++ {
		}
	}
}

// index returns the highest replication_index of the requests.
func (o outline) index() uint64 {
	var highest logIndex
	for _, q := range o {
		highest = max(highest, q.Index)
		switch q.Type {
		case "execute":
			highest = max(highest, q.Stmt.Index)
		case "batch":
			highest = max(highest, q.Batch.Index)
			for i := range q.Batch.Steps {
				highest = max(highest, q.Batch.Steps[i].Stmt.Index)
			}
		}
	}
	return uint64(highest)
}

// onlyCommits reports whether the requests execute one statement, without a condition, and it is COMMIT.
func (o outline) onlyCommits() (commits bool) {
	for statement := range o.statements() {
		if commits || sqltext.ParseControl(statement) != sqltext.Commit {
			return false
		}
		commits = true
	}
	return commits && !slices.ContainsFunc(o, func(q request) bool {
		return q.Type == "batch" && slices.ContainsFunc(q.Batch.Steps, func(s step) bool { return s.Condition != nil })
	})
}

// mayChange reports whether the requests may change the database for good. within reports that they begin in a
// transaction, and begun that BEGIN has begun it.
func (o outline) mayChange(within, begun bool) bool {
	for statement := range o.statements() {
		control := sqltext.ParseControl(statement)
		savepoint, _, _ := sqltext.ParseSavepoint(statement)
		switch {
		case statement == unknownText, control == sqltext.Commit, savepoint.Verb == sqltext.ReleaseSavepoint && !begun:
			return true
		case sqltext.IsSelect(statement), beginsTransaction(statement):
		case !within && control != sqltext.Rollback:
			return true
		default:
			within = false // OR ROLLBACK and RAISE(ROLLBACK) end a transaction too
		}
	}
	return false
}

// writesAfterLocal reports whether the requests begin with a statement that may not involve the leader, and may write after it.
func (o outline) writesAfterLocal(level driver.Level) bool {
	local := false
	for statement := range o.statements() {
		isPragma, isSelect := sqltext.First(statement).Is("pragma"), sqltext.IsSelect(statement)
		switch {
		case isPragma, isSelect && (local || level == driver.LevelLocal || level == driver.LevelSession):
			local = true
		default:
			return local
		}
	}
	return false
}

// closes reports whether the requests close their stream.
func (o outline) closes() bool { return len(o) > 0 && o[len(o)-1].Type == "close" }

// mayLeaveState reports whether the requests may leave a new stream with state that keeps it open.
func (o outline) mayLeaveState() bool {
	if o.closes() {
		return false
	}
	for statement := range o.statements() {
		if beginsTransaction(statement) {
			return true
		}
	}
	return slices.ContainsFunc(o, func(q request) bool { return q.Type == "store_sql" })
}

// leavesTransaction reports whether the requests begin a transaction and contain no statement that ends it.
func (o outline) leavesTransaction() bool {
	var nesting sqltext.Nesting
	for statement := range o.statements() {
		nesting.Add(statement)
	}
	return nesting.Open()
}
