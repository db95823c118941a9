package db

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	// MaxUploadPiece is the maximum size of a piece in the verb upload, in bytes.
	MaxUploadPiece = restore.MaxPiece
	// uploadIdleTime is the time without a new piece after which another upload may replace an upload.
	uploadIdleTime = 10 * time.Second
	// uploadLifetime is the time without a new piece after which an upload is removed.
	uploadLifetime = 10 * time.Minute
	// uploadInterval is the time between two checks for such an upload.
	uploadInterval = time.Second
)

// uploads is the state of a node for the file that is uploaded to the cluster.
type uploads struct {
	// using is held while this node, as the leader, checks, restores or removes the file.
	using sync.Mutex
	// checked is the first index of the upload that this node has checked. It is guarded by using.
	checked raft.Index

	mu    sync.Mutex // guards the fields below
	seen  engine.Upload
	since time.Time // when this node first saw seen
}

// idle returns how long this node has seen an upload without a change.
func (r *uploads) idle(u engine.Upload, now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if u != r.seen {
		r.seen, r.since = u, now
	}
	return now.Sub(r.since)
}

// watchUploads removes abandoned uploads while this node is the leader.
func (n *Node) watchUploads(ctx context.Context) {
	for {
		u := n.engine.Upload()
		leader, term, _ := n.replica.Leader()
		if idle := n.uploads.idle(u, time.Now()); u.First != 0 && idle >= uploadLifetime && leader == n.self.Node {
			if failed := n.dropUpload(ctx, term, u); failed != nil && ctx.Err() == nil {
				n.log.Info("cannot remove the file of an unfinished restore yet", "node", n.self.Node, "err", failed)
			}
		}
		if !task.Sleep(ctx, transport.UntilNext(uploadInterval)) {
			return
		}
	}
}

// dropUpload removes an upload from all nodes, unless a new piece is committed first. It refuses if the file is being restored.
func (n *Node) dropUpload(ctx context.Context, term raft.Term, u engine.Upload) *fault.Error {
	if !n.uploads.using.TryLock() {
		return fault.Busy(engine.ErrUploading.Error())
	}
	defer n.uploads.using.Unlock()
	return n.proposeDrop(ctx, term, u)
}

// proposeDrop is dropUpload for a caller that holds uploads.using.
func (n *Node) proposeDrop(ctx context.Context, term raft.Term, u engine.Upload) *fault.Error {
	return n.proposeMember(ctx, term, &commandpb.Command{Body: &commandpb.Command_DropUpload{
		DropUpload: &commandpb.DropUpload{First: uint64(u.First), Have: uint64(u.Have)}}})
}

// restoreFile identifies a file by its content.
type restoreFile struct {
	sum  [sha256.Size]byte
	size int64
}

// parseRestoreFile parses the two arguments that identify a file: its SHA-256 hash in hexadecimal digits, and its size
// in bytes.
func parseRestoreFile(sum, size string) (f restoreFile, failed *fault.Error) {
	b, err := hex.DecodeString(sum)
	if err != nil || len(b) != len(f.sum) {
		return f, fault.Protocol("%.80q is not a SHA-256 hash in %d hexadecimal digits", sum, 2*len(f.sum))
	}
	f.sum = [sha256.Size]byte(b)
	if f.size, err = strconv.ParseInt(size, 10, 64); err != nil || f.size <= 0 {
		return f, fault.Protocol("%.40q is not a size in bytes", size)
	}
	return f, nil
}

// matches reports whether u is an upload of the file.
func (f restoreFile) matches(u engine.Upload) bool { return u.SHA256 == f.sum && u.Size == f.size }

// parsePiece parses the arguments of a piece: its offset and its bytes.
func (f restoreFile) parsePiece(args []string) (offset int64, piece []byte, failed *fault.Error) {
	if len(args) != 2 {
		return 0, nil, fault.Protocol("the arguments of upload contain both the offset and a piece, or neither")
	}
	offset, err := strconv.ParseInt(args[0], 10, 64)
	if err != nil || offset < 0 || offset > f.size {
		return 0, nil, fault.Protocol("%.40q is not an offset in a file of %d bytes", args[0], f.size)
	}
	if piece = []byte(args[1]); len(piece) == 0 || len(piece) > MaxUploadPiece {
		return 0, nil, fault.Protocol("a piece must have 1 to %d bytes, not %d", MaxUploadPiece, len(piece))
	}
	if int64(len(piece)) > f.size-offset {
		return 0, nil, fault.Protocol("a piece of %d bytes at %d exceeds the size of the file, which is %d", len(piece), offset, f.size)
	}
	return offset, piece, nil
}

// upload implements the verb that receives a piece of a file. The arguments are the SHA-256 hash and the size of the
// file, and optionally the offset and the bytes of the piece. The result is the number of bytes that the cluster has,
// which is the offset of the next piece. Therefore a client may send a piece twice, and can continue after a
// disconnection.
func (s *session) upload(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
	f, failed := parseRestoreFile(args[0], args[1])
	if failed != nil {
		return nil, failed
	}
	n := s.node
	if len(args) > 2 {
		offset, piece, failed := f.parsePiece(args[2:])
		if failed == nil {
			failed = n.prepareUpload(ctx, term, f)
		}
		if failed == nil {
			failed = n.proposePart(ctx, term, &commandpb.UploadPart{
				Sha256: f.sum[:], Size: uint64(f.size), Offset: uint64(offset), Content: piece})
		}
		if failed != nil {
			return nil, failed
		}
	}
	have := int64(0)
	if u := n.engine.Upload(); f.matches(u) {
		have = u.Have
	}
	return &table{columns: []string{"have"}, rows: [][]any{{have}}}, nil
}

// proposePart proposes a part. If the outcome is unknown, the error permits a retry, because a part takes effect only
// once.
func (n *Node) proposePart(ctx context.Context, term raft.Term, part *commandpb.UploadPart) *fault.Error {
	result, failed := n.propose(ctx, term, &commandpb.Command{Body: &commandpb.Command_UploadPart{UploadPart: part}})
	switch {
	case failed != nil && failed.Class == sqlpb.Class_CLASS_OUTCOME_UNKNOWN:
		return n.cluster.NoQuorum()
	case failed != nil:
		return failed
	case errors.Is(result.Err, engine.ErrUploading):
		return fault.Busy(result.Err.Error())
	case result.Err != nil:
		return fault.FromEntry(result)
	}
	return nil
}

// prepareUpload prepares the first piece of a file. It removes an idle upload of another file. It returns an error if a
// member has too little disk space, because a replica that cannot write a part cannot apply later entries either.
func (n *Node) prepareUpload(ctx context.Context, term raft.Term, f restoreFile) *fault.Error {
	u := n.engine.Upload()
	if f.matches(u) {
		return nil
	}
	if u.First != 0 {
		if n.uploads.idle(u, time.Now()) < uploadIdleTime {
			return fault.Busy(engine.ErrUploading.Error())
		}
		if failed := n.dropUpload(ctx, term, u); failed != nil {
			return failed
		}
	}
	return n.checkMembersSpace(uint64(f.size))
}
