package db

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// isVacuum reports whether the request is a single VACUUM.
func (e *execution) isVacuum() bool {
	return e.single && sqltext.First(e.request.Statements[0].Sql).Is("vacuum")
}

// vacuum executes a VACUUM and sends its result.
func (e *execution) vacuum(ctx context.Context, term raft.Term) *fault.Error {
	index, failed := e.node.store.Vacuum(ctx, term)
	if failed != nil {
		return failed
	}
	return e.finish(&sqlpb.Done{Index: uint64(index), Wrote: true})
}
