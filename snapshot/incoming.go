package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// errBroken is returned after an I/O error of the file.
var errBroken = errors.New("the file of the received snapshot had an I/O error")

// errChunk is returned for a chunk that does not match the manifest.
var errChunk = errors.New("a chunk of the snapshot does not match its manifest")

// Incoming assembles a snapshot. Its methods must not be called concurrently.
//
// The chunks come from three sources: an earlier transfer, this node's own database, and the sender. Content from each
// source is hashed and written to all positions whose chunk has this hash.
type Incoming struct {
	arrivals *Arrivals
	file     wal.File
	manifest Manifest
	// remnant describes the file. Its path is empty after MoveTo.
	remnant
	// wanted maps the hash of each missing chunk to its positions in ascending order. lacks counts these positions.
	wanted map[Hash][]int
	lacks  int
	// unsynced counts the bytes written since the last sync. broken is set after an I/O error, when the content is
	// unknown.
	unsynced int64
	broken   bool
	sources  Sources
	buffer   []byte
}

// Sources counts the bytes of an Incoming by their source.
type Sources struct {
	// Kept come from an earlier transfer, Own from this node's database, Received from the sender.
	Kept, Own, Received int64
}

// want computes the missing chunks.
func (in *Incoming) want() {
	in.wanted, in.lacks, in.sources.Kept = make(map[Hash][]int), 0, 0
	for at, hash := range in.manifest.Chunks {
		if _, length := in.manifest.Extent(at); in.hashes[at] == hash {
			in.sources.Kept += int64(length)
			continue
		}
		in.wanted[hash] = append(in.wanted[hash], at)
		in.lacks++
	}
}

// Recall uses the chunks of an earlier transfer, at any position. It reads the whole file if an earlier process has
// written it, which may take long.
func (in *Incoming) Recall(ctx context.Context) error {
	if err := in.recall(ctx); err != nil {
		return fmt.Errorf("reading a partly received snapshot: %w", err)
	}
	return nil
}

// Gather uses the chunks of the database of conn, at any position. The connection must not be in a transaction, must
// not have an authorizer, and must not be used concurrently. Gather reads in one transaction and does not block the
// writer. It also writes chunks that the snapshot does not contain to their position, if that is empty, for Outline.
// After an error, the other sources remain usable.
func (in *Incoming) Gather(ctx context.Context, conn *sqlite.Conn) error {
	if in.lacks == 0 {
		return nil
	}
	if err := in.gather(ctx, conn); err != nil {
		return fmt.Errorf("searching the database for chunks of a snapshot: %w", err)
	}
	return nil
}

// recall hashes the file if necessary, and copies chunks that are at another position.
func (in *Incoming) recall(ctx context.Context) error {
	if in.unread {
		nothing := sha256.Sum256(make([]byte, in.manifest.chunkBytes()))
		for at := range in.hashes {
			b, err := in.read(at)
			if err := errors.Join(err, context.Cause(ctx)); err != nil {
				return err
			}
			if hash := sha256.Sum256(b); hash != nothing || hash == in.manifest.Chunks[at] {
				in.hashes[at] = hash
			}
		}
		in.unread = false
		in.want()
	}
	for at := range in.hashes {
		if _, moved := in.wanted[in.hashes[at]]; !moved {
			continue
		}
		b, err := in.read(at)
		if err != nil {
			return err
		}
		if err := in.accept(ctx, sha256.Sum256(b), b, &in.sources.Kept); err != nil {
			return err
		}
	}
	return nil
}

func (in *Incoming) gather(ctx context.Context, conn *sqlite.Conn) (err error) {
	if err := conn.Exec("BEGIN"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Exec("COMMIT")) }()
	return eachChunk(ctx, conn, in.gatherer(ctx))
}

// GatherFrom is Gather for content that write produces in the layout of the snapshot, see Compose.
func (in *Incoming) GatherFrom(ctx context.Context, write func(io.Writer) error) error {
	if in.lacks == 0 {
		return nil
	}
	if err := inChunks(ctx, write, in.gatherer(ctx)); err != nil {
		return fmt.Errorf("searching the databases for chunks of a snapshot: %w", err)
	}
	return nil
}

// gatherer returns a function that receives the chunks of this node's content in order.
func (in *Incoming) gatherer(ctx context.Context) func(chunk []byte) error {
	at := -1
	return func(chunk []byte) error {
		if at++; in.lacks == 0 {
			return nil
		}
		hash := sha256.Sum256(chunk)
		if _, wanted := in.wanted[hash]; wanted {
			return in.accept(ctx, hash, chunk, &in.sources.Own)
		}
		if at >= len(in.hashes) || in.hashes[at] != (Hash{}) {
			return nil
		}
		_, length := in.manifest.Extent(at)
		return in.write(ctx, at, hash, chunk[:min(length, len(chunk))])
	}
}

// read returns the content at the position of a chunk. The result is valid until the next call.
func (in *Incoming) read(at int) ([]byte, error) {
	offset, length := in.manifest.Extent(at)
	in.buffer = slices.Grow(in.buffer[:0], length)[:length]
	_, err := io.ReadFull(io.NewSectionReader(in.file, offset, int64(length)), in.buffer)
	in.broken = in.broken || err != nil
	return in.buffer, err
}

// accept writes content with a hash to all positions that need it.
func (in *Incoming) accept(ctx context.Context, hash Hash, b []byte, from *int64) error {
	for _, at := range in.wanted[hash] {
		if err := in.write(ctx, at, hash, b); err != nil {
			return err
		}
		in.lacks--
		*from += int64(len(b))
	}
	delete(in.wanted, hash)
	return nil
}

// write writes content to one position and syncs every paceBytes. It does not pause after a sync, because no client
// waits for the log of a node that needs a snapshot.
func (in *Incoming) write(ctx context.Context, at int, hash Hash, b []byte) error {
	if in.broken {
		return errBroken
	}
	offset, _ := in.manifest.Extent(at)
	in.hashes[at] = Hash{}
	if _, err := in.file.WriteAt(b, offset); err != nil {
		in.broken = true
		return err
	}
	in.hashes[at] = hash
	if in.unsynced += int64(len(b)); in.unsynced < paceBytes {
		return nil
	}
	if err := in.sync(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

func (in *Incoming) sync() error {
	if in.broken {
		return errBroken
	}
	in.unsynced = 0
	if err := in.file.Sync(); err != nil {
		in.broken = true
		return err
	}
	return nil
}

// Lacks returns the missing chunks in ascending order, without duplicates of the same content.
func (in *Incoming) Lacks() []int {
	lacks := make([]int, 0, len(in.wanted))
	for _, places := range in.wanted {
		lacks = append(lacks, places[0])
	}
	slices.Sort(lacks)
	return lacks
}

// Unwritten returns by how many bytes the file still grows on the disk. Call Recall first.
func (in *Incoming) Unwritten() (bytes int64) {
	for at, hash := range in.hashes {
		if _, length := in.manifest.Extent(at); hash == (Hash{}) {
			bytes += int64(length)
		}
	}
	return bytes
}

// Outline appends the outline of the content at the position of a chunk. It appends nothing if there is no content.
func (in *Incoming) Outline(chunk int, outline []byte) ([]byte, error) {
	if chunk < 0 || chunk >= len(in.hashes) || in.hashes[chunk] == (Hash{}) {
		return outline, nil
	}
	b, err := in.read(chunk)
	if err != nil {
		return outline, fmt.Errorf("reading the file of a snapshot: %w", err)
	}
	return appendOutline(outline, b), nil
}

// Put writes a chunk. If blocks is not empty, content holds only the blocks that differ from its Outline. Put refuses a
// chunk with a wrong hash, and then also discards the content at its position.
func (in *Incoming) Put(ctx context.Context, chunk int, blocks, content []byte) error {
	if chunk < 0 || chunk >= len(in.hashes) {
		return fmt.Errorf("%w: chunk %d of %d", errChunk, chunk, len(in.hashes))
	}
	wanted := in.manifest.Chunks[chunk]
	if in.hashes[chunk] == wanted {
		return nil
	}
	b, err := in.whole(chunk, blocks, content)
	if err != nil {
		return err
	}
	if sha256.Sum256(b) != wanted {
		in.hashes[chunk] = Hash{}
		return fmt.Errorf("%w: chunk %d has another hash", errChunk, chunk)
	}
	if err := in.accept(ctx, wanted, b, &in.sources.Received); err != nil {
		return fmt.Errorf("receiving a snapshot: %w", err)
	}
	return nil
}

// whole returns the complete chunk for the arguments of Put.
func (in *Incoming) whole(chunk int, blocks, content []byte) ([]byte, error) {
	if len(blocks) == 0 {
		if _, length := in.manifest.Extent(chunk); len(content) != length {
			return nil, fmt.Errorf("%w: chunk %d has %d bytes instead of %d", errChunk, chunk, len(content), length)
		}
		return content, nil
	}
	b, err := in.read(chunk)
	if err != nil {
		return nil, fmt.Errorf("reading the file of a snapshot: %w", err)
	}
	if err := Patch(b, blocks, content); err != nil {
		return nil, fmt.Errorf("%w: chunk %d: %w", errChunk, chunk, err)
	}
	return b, nil
}

// Finish makes the snapshot durable. No chunk may be missing.
func (in *Incoming) Finish() error {
	if in.lacks > 0 {
		return fmt.Errorf("%w: %d of %d are missing", errChunk, in.lacks, len(in.hashes))
	}
	if err := in.sync(); err != nil {
		return fmt.Errorf("receiving a snapshot: %w", err)
	}
	return nil
}

// Meta returns the description of the snapshot.
func (in *Incoming) Meta() raft.SnapshotMeta { return in.manifest.SnapshotMeta }

// Manifest returns the manifest, which the caller must not modify.
func (in *Incoming) Manifest() *Manifest { return &in.manifest }

// Sources returns the counted bytes.
func (in *Incoming) Sources() Sources { return in.sources }

// ReadAt implements io.ReaderAt.
func (in *Incoming) ReadAt(b []byte, offset int64) (int, error) { return in.file.ReadAt(b, offset) }

// MoveTo closes the finished file and renames it to a path on the same file system. The caller must sync the directory.
func (in *Incoming) MoveTo(path string) error {
	if in.path == "" {
		return errors.New("moving a snapshot: it was already moved")
	}
	// A file that is open cannot be renamed on Windows.
	if err := errors.Join(in.file.Close(), in.arrivals.files.Rename(in.path, path)); err != nil {
		return fmt.Errorf("moving a received snapshot: %w", err)
	}
	in.remnant = remnant{}
	return nil
}

// Close ends the transfer. It keeps the file for the next Incoming, unless the file was moved, is empty or had an I/O
// error.
func (in *Incoming) Close() error {
	if in.path == "" {
		in.arrivals.leave(remnant{})
		return nil
	}
	err := in.file.Close()
	if errors.Is(err, os.ErrClosed) { // a MoveTo failed after it had closed the file
		err = nil
	}
	left := in.remnant
	nothing := !left.unread && !slices.ContainsFunc(left.hashes, func(h Hash) bool { return h != Hash{} })
	if in.broken || nothing {
		err = errors.Join(err, in.arrivals.remove(left.path))
		left = remnant{}
	}
	in.arrivals.leave(left)
	return err
}
