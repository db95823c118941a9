package db

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/fault"
)

// waitFresh waits until this node has the data that the level requires. It waits only once for all reads of a request.
func (e *execution) waitFresh(ctx context.Context) *fault.Error {
	if e.isFresh {
		return nil
	}
	failed := e.node.progress.Await(ctx, e.level, e.request.MinIndex, e.request.MaxStalenessMs)
	e.isFresh = failed == nil
	return failed
}
