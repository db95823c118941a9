package engine

import (
	"cmp"
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/likecheck"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// A LikeStamp tells whether a database can have got a conflict, see package likecheck. If LikeConflicts finds none after
// the stamp was taken, there is none while the engine returns an equal stamp.
//
// A row gets a conflict only if the writer computes one of its definitions with a blob that makes a difference, if
// ALTER TABLE adds one, or if the file is replaced. A write that copies the entries of an index without computing them
// takes them from a table with equal definitions, which would have had the conflict before.
type LikeStamp struct {
	generation  *files.Generation
	blobMatches int64
}

// LikeStamp returns the stamp of the applied entries.
func (e *Engine) LikeStamp() LikeStamp {
	return LikeStamp{e.generation.Load(), e.blobMatches.Load()}
}

// LikeConflicts returns the conflicts that the database would have in an execution version. Entries are applied meanwhile.
func (e *Engine) LikeConflicts(ctx context.Context, version uint32) ([]likecheck.Conflict, error) {
	e.connecting.RLock()
	defer e.connecting.RUnlock()
	if e.closed.Load() {
		return nil, model.ErrClosed
	}
	if err := cmp.Or(e.Quarantined(), e.Damage()); err != nil {
		return nil, err
	}
	ctx, cancel := e.within(ctx)
	defer cancel()
	conn, err := e.openChecked(likecheck.Options(sqlite.CheckpointOptions(), version))
	if err != nil {
		return nil, err
	}
	conn.SetUniformLike(model.UniformLike.In(version)) // the generation has given it the meaning in use
	finish := model.InterruptOnDone(ctx, conn.Interrupt)
	conflicts, err := likecheck.Conflicts(conn)
	finish()
	return conflicts, errors.Join(cmp.Or(context.Cause(ctx), err), conn.Close())
}
