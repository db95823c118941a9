package db

import (
	"context"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/internal/store"
	"github.com/rsqld/rsqld/raft"
)

// upload implements the verb that receives a piece of a file. The arguments are the SHA-256 hash and the size of the
// file, and optionally the offset and the bytes of the piece. The result is the number of bytes that the cluster has,
// which is the offset of the next piece. Therefore a client may send a piece twice, and can continue after a
// disconnection.
func (c *caller) upload(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	f, failed := store.ParseFile(args[0], args[1])
	if failed != nil {
		return nil, failed
	}
	n := c.node
	if len(args) > 2 {
		offset, piece, failed := f.ParsePiece(args[2:])
		if failed == nil {
			failed = n.uploads.Prepare(ctx, term, f)
		}
		if failed == nil {
			failed = n.uploads.ProposePart(ctx, term, &commandpb.UploadPart{
				Sha256: f.Sum[:], Size: uint64(f.Size), Offset: uint64(offset), Content: piece})
		}
		if failed != nil {
			return nil, failed
		}
	}
	have := int64(0)
	if u := n.engine.Upload(); f.Matches(u) {
		have = u.Have
	}
	return &session.Table{Columns: []string{"have"}, Rows: [][]any{{have}}}, nil
}
