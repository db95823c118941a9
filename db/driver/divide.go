package driver

import (
	"cmp"
	"database/sql"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// A node begins and ends transactions only by the frames Begin, Commit and Rollback. The driver therefore divides a
// request at the statements that have this effect, and executes those itself.

// split divides a text before and after some statements, which are at the odd positions of the result. The pieces at
// even positions may be empty. It returns nil if there is no such statement.
func split(text string, isBoundary func(statement string) bool) (pieces []string) {
	begun := text // the piece that is not complete
	for rest := text; rest != ""; {
		before := len(begun) - len(rest)
		var statement string
		if statement, rest = sqltext.Split(rest); isBoundary(statement) {
			pieces, begun = append(pieces, begun[:before], statement), rest
		}
	}
	if pieces != nil {
		pieces = append(pieces, begun)
	}
	return pieces
}

// parts divides a text before and after each statement that may begin or end a transaction. It returns nil if there is
// no such statement.
func (c *Conn) parts(text string) []string {
	return slices.DeleteFunc(split(text, c.mayControl), func(part string) bool { return part == "" })
}

// mayControl reports whether a statement may begin or end a transaction.
func (c *Conn) mayControl(statement string) bool {
	return sqltext.ParseControl(statement) != sqltext.NoControl || c.ownsSavepoints() && isSavepoint(statement)
}

// divide divides a request with arguments or Statements where a transaction begins or ends. Inner savepoints stay with
// the statements around them, so that an atomic request is undone as a whole. It returns nil if the request needs no
// division.
func (c *Conn) divide(r Request) (parts []Request, _ error) {
	nesting := c.TxInfo().Nesting
	var stray error // an end without a transaction would fail only after the statements before it have committed
	isBoundary := func(statement string) bool {
		control := sqltext.ParseControl(statement)
		wasOpen, isControl := nesting.Open(), control != sqltext.NoControl
		if isControl && r.Statements != nil { // the node refuses it
			return false
		}
		if r.Atomic && !wasOpen && control == sqltext.Commit {
			stray = noTransaction("commit")
		} else if r.Atomic && !wasOpen && control == sqltext.Rollback {
			stray = noTransaction("rollback")
		}
		nesting.Add(statement)
		return isControl || nesting.Open() != wasOpen
	}
	part := r
	part.SQL, part.Args, part.Statements = "", nil, nil
	var pending []Statement
	flush := func() {
		if slices.ContainsFunc(pending, func(s Statement) bool { return sqltext.Skip(s.SQL) != "" }) {
			parts = append(parts, part)
			parts[len(parts)-1].Statements = pending
		}
	}
	for i, text := range r.texts() {
		pieces := split(text.SQL, isBoundary)
		if pieces == nil {
			pending = append(pending, text)
			continue
		}
		args, err := divideArguments(pieces, text.Args)
		if err = cmp.Or(err, stray); err != nil {
			return nil, err
		}
		for at, piece := range pieces {
			if at%2 == 0 {
				pending = append(pending, Statement{piece, args[at]})
				continue
			}
			flush()
			parts = append(parts, part)
			parts[len(parts)-1].SQL = piece
			pending = make([]Statement, i) // Error.Statement counts from the first text of r
		}
	}
	if parts != nil {
		flush()
	}
	return parts, nil
}

// divideArguments returns the arguments that a node would give to each piece of a text, as positional ones.
func divideArguments(pieces []string, args []any) ([][]any, error) {
	var positional []any
	named := make(map[string]any)
	for _, arg := range args {
		if n, is := arg.(sql.NamedArg); is {
			named[strings.TrimLeft(n.Name, ":@$")] = n.Value
		} else {
			positional = append(positional, arg)
		}
	}
	divided, taken := make([][]any, len(pieces)), 0
	for i, piece := range pieces {
		for statement := range sqltext.Statements(piece) {
			for _, parameter := range sqltext.Parameters(statement) {
				if value, has := named[strings.TrimLeft(parameter, ":@$")]; has && parameter != "" {
					divided[i] = append(divided[i], value)
				} else if taken++; taken <= len(positional) {
					divided[i] = append(divided[i], positional[taken-1])
				}
			}
		}
	}
	if taken != len(positional) {
		return nil, argumentError("the text expects %d positional arguments and got %d", taken, len(positional))
	}
	return divided, nil
}
