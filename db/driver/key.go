package driver

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The cluster remembers one log entry for a [Request.Key], and a transaction of several frames has no key. A request
// that may write is therefore refused unless it is one entry of its own.

// needsKey reports whether a request may write or commit. Any other request can be executed twice.
func (c *Conn) needsKey(r Request) bool {
	open := c.TxInfo().Nesting
	for _, text := range r.texts() {
		for statement := range sqltext.Statements(text.SQL) {
			isControl := sqltext.ParseControl(statement) != sqltext.NoControl || isSavepoint(statement)
			if open.Commits(statement) || (!r.ReadOnly && !isControl && !sqltext.IsSelect(statement)) {
				return true
			}
		}
	}
	return false
}

// keyRefusal returns the error of a request that its key would not protect. way says what the caller can do.
func keyRefusal(way string) error {
	return protocolError("the idempotency key would not protect this write, so nothing was executed: %s", way)
}

// executeKeyed sends a request with its named arguments in the order of their names. The cluster recognizes a retry by
// a hash of the request, and a program that takes the arguments from a map changes their order.
func (c *Conn) executeKeyed(ctx context.Context, r packedRequest) (*Results, error) {
	if !slices.ContainsFunc(r.statements, func(s *sqlpb.Statement) bool { return !slices.IsSorted(s.Names) }) {
		return c.submit(ctx, r)
	}
	sorted := r
	sorted.statements = make([]*sqlpb.Statement, len(r.statements))
	for i, s := range r.statements {
		sorted.statements[i] = withSortedNames(s)
	}
	results, err := c.submit(ctx, sorted)
	if errors.Is(err, ErrProtocol) { // release 0.12.0 has stored the key with the order of the caller
		return c.submit(ctx, r)
	}
	return results, err
}

// withSortedNames returns a statement with the same meaning. Of two arguments with one name, the last one applies.
func withSortedNames(s *sqlpb.Statement) *sqlpb.Statement {
	values, positional := make(map[string][]byte), s.Args
	for _, name := range s.Names {
		values[name], positional, _ = wire.CutRow(positional, 1) // newStatement has packed a value for each name
	}
	sorted := &sqlpb.Statement{Sql: s.Sql, Names: slices.Sorted(maps.Keys(values))}
	for _, name := range sorted.Names {
		sorted.Args = append(sorted.Args, values[name]...)
	}
	sorted.Args = append(sorted.Args, positional...)
	return sorted
}
