package oracle

import (
	"fmt"
	"slices"
	"strings"
)

// statement is one SQL statement with its arguments, which are values or [database/sql.NamedArg].
type statement struct {
	sql  string
	args []any
}

// is reports whether the statement begins with one of the texts. Scripts are in lower case.
func (s statement) is(beginnings ...string) bool {
	return slices.ContainsFunc(beginnings, func(b string) bool { return strings.HasPrefix(s.sql, b) })
}

// returns reports whether the statement has a RETURNING clause.
func (s statement) returns() bool { return strings.Contains(s.sql, " returning ") }

func (s statement) String() string {
	if len(s.args) == 0 {
		return s.sql
	}
	return fmt.Sprintf("%s /* %s */", s.sql, formatRow(s.args))
}

// grouping is what an error of one statement means for the others of its request.
type grouping string

const (
	atomic     grouping = "atomic"      // none of them takes effect
	untilError grouping = "until error" // the earlier ones take effect
	separate   grouping = "separate"    // all others take effect
)

// request is what a client sends at once.
type request struct {
	statements []statement
	grouping   grouping
	// needsTransaction omits the request unless a transaction is open. The generator cannot know that, because errors end some.
	needsTransaction bool
	// restart is the number of a node that restarts before the request, or 0.
	restart int
}

// newRequest returns a request of statements without arguments.
func newRequest(g grouping, texts ...string) request {
	r := request{grouping: g}
	for _, text := range texts {
		r.statements = append(r.statements, statement{sql: text})
	}
	return r
}

// single returns a request of one statement.
func single(text string) request { return newRequest(untilError, text) }

// endless is a read that only the cancellation of its request ends.
const endless = "with n(i) as (select 1 union all select i+1 from n) select count(*) from n"

// beginConcurrent begins a concurrent transaction. In plain SQLite it is an ordinary one.
const beginConcurrent = "begin concurrent"

// isAtomic reports whether the request has several statements that take effect together.
func (r request) isAtomic() bool { return r.grouping == atomic && len(r.statements) > 1 }

// has reports whether a statement of the request begins with one of the texts.
func (r request) has(beginnings ...string) bool {
	return slices.ContainsFunc(r.statements, func(s statement) bool { return s.is(beginnings...) })
}

// text returns the statements as one text, and the arguments of all of them.
func (r request) text() (text string, args []any) {
	var texts []string
	for _, s := range r.statements {
		texts, args = append(texts, s.sql), append(args, s.args...)
	}
	return strings.Join(texts, ";\n"), args
}

func (r request) String() string {
	var b strings.Builder
	if r.restart != 0 {
		fmt.Fprintf(&b, "/* node %d restarts */ ", r.restart)
	}
	if len(r.statements) > 1 {
		fmt.Fprintf(&b, "/* %s */ ", r.grouping)
	}
	for _, s := range r.statements {
		fmt.Fprintf(&b, "%v; ", s)
	}
	return strings.TrimSpace(b.String())
}
