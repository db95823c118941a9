package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/snapshot"
)

// outlineChunks is the number of chunks in an Outline object, which then has 4 MiB.
const outlineChunks = 1024

func partName(snapshot string, i uint32) string { return fmt.Sprintf("%spart-%08x", snapshot, i) }

func outlineName(snapshot string, i int) string { return fmt.Sprintf("%soutline-%08x", snapshot, i) }

// snapshotWriter stores a copy of the database. The manifest is stored last, so an interrupted upload has no effect.
type snapshotWriter struct {
	store  Store
	name   string
	parent string // name of the parent, or empty
	node   raft.ID
	bytes  int64

	known   archivepb.Outline // of the parent: outlineChunks chunks
	outline archivepb.Outline
	part    archivepb.Part
	size    int
	parts   uint32
}

func (w *snapshotWriter) write(ctx context.Context, image *snapshot.Image, program *Program, execution uint32) error {
	m := image.Manifest()
	source := image.Source()
	for i := range m.Chunks {
		_, chunk, err := source.Chunk(i, nil)
		if err != nil {
			return err
		}
		if err := w.add(ctx, i, chunk); err != nil {
			return err
		}
	}
	if err := w.flushPart(ctx); err != nil {
		return err
	}
	if err := w.flushOutline(ctx, len(m.Chunks)); err != nil {
		return err
	}
	encoded, err := encodeManifest(m)
	if err != nil {
		return err
	}
	encoded.Origin, encoded.Parts, encoded.Execution = program.origin(), w.parts, execution
	encoded.Node = uint64(w.node)
	return w.put(ctx, w.name+manifest, encoded)
}

func (w *snapshotWriter) put(ctx context.Context, name string, m proto.Message) error {
	n, err := put(ctx, w.store, name, m)
	w.bytes += int64(n)
	return err
}

// add adds a chunk, or the blocks of it that the parent does not have.
func (w *snapshotWriter) add(ctx context.Context, i int, chunk []byte) error {
	if i%outlineChunks == 0 {
		if i > 0 {
			if err := w.flushOutline(ctx, i); err != nil {
				return err
			}
		}
		if err := w.readKnown(ctx, i/outlineChunks); err != nil {
			return err
		}
	}
	var known []byte
	if at := i % outlineChunks; at < len(w.known.Chunks) {
		known = w.known.Chunks[at]
	}
	outline, blocks, content := compare(chunk, known)
	w.outline.Chunks = append(w.outline.Chunks, outline)
	if len(content) == 0 {
		return nil
	}
	w.part.Patches = append(w.part.Patches, &archivepb.Patch{Chunk: uint32(i), Blocks: blocks, Content: content})
	if w.size += len(content); w.size < partBytes {
		return nil
	}
	return w.flushPart(ctx)
}

// markSize is the size of the hash of a block in an outline. Two blocks with the same hash would make a snapshot useless. It is
// infeasible to find them with 16 bytes.
const markSize = 16

// compare returns the outline of a chunk, which contains the hash of each block, and the blocks that differ from a known
// outline, as snapshot.Patch expects them.
func compare(chunk, known []byte) (outline, blocks, content []byte) {
	count := (len(chunk) + snapshot.BlockSize - 1) / snapshot.BlockSize
	outline, blocks = make([]byte, 0, count*markSize), make([]byte, (count+7)/8)
	for i := range count {
		block := chunk[i*snapshot.BlockSize : min((i+1)*snapshot.BlockSize, len(chunk))]
		mark := sha256.Sum256(block)
		outline = append(outline, mark[:markSize]...)
		if before := known[min(i*markSize, len(known)):]; len(before) < markSize || string(before[:markSize]) != string(mark[:markSize]) {
			blocks[i/8] |= 1 << (i % 8)
			content = append(content, block...)
		}
	}
	return outline, blocks, content
}

// readKnown reads the outlines of the parent's chunks from i * outlineChunks on. The parent may be smaller.
func (w *snapshotWriter) readKnown(ctx context.Context, i int) error {
	w.known.Reset()
	if w.parent == "" {
		return nil
	}
	err := get(ctx, w.store, outlineName(w.parent, i), &w.known)
	if _, unusable := errors.AsType[*unusableError](err); unusable {
		w.known.Reset() // all blocks are stored
		return nil
	}
	return err
}

func (w *snapshotWriter) flushPart(ctx context.Context) error {
	if len(w.part.Patches) == 0 {
		return nil
	}
	err := w.put(ctx, partName(w.name, w.parts), &w.part)
	w.part.Reset()
	w.size, w.parts = 0, w.parts+1
	return err
}

// flushOutline stores the outlines of the chunks before end.
func (w *snapshotWriter) flushOutline(ctx context.Context, end int) error {
	err := w.put(ctx, outlineName(w.name, (end-1)/outlineChunks), &w.outline)
	w.outline.Reset()
	return err
}

func encodeManifest(m *snapshot.Manifest) (*archivepb.Snapshot, error) {
	configuration, err := m.Configuration.AppendBinary(nil)
	if err != nil {
		return nil, fmt.Errorf("encoding the configuration in a snapshot: %w", err)
	}
	return &archivepb.Snapshot{Index: uint64(m.Applied.Index), Term: uint64(m.Applied.Term), Size: uint64(m.Size),
		ConfigurationIndex: uint64(m.ConfigurationIndex), Configuration: configuration, Hashes: m.PackHashes()}, nil
}

func decodeManifest(encoded *archivepb.Snapshot) (m snapshot.Manifest, err error) {
	m.Applied = raft.EntryID{Term: raft.Term(encoded.Term), Index: raft.Index(encoded.Index)}
	m.ConfigurationIndex, m.Size = raft.Index(encoded.ConfigurationIndex), int64(encoded.Size)
	if m.Configuration, err = raft.DecodeConfiguration(encoded.Configuration); err != nil {
		return m, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err = m.UnpackHashes(encoded.Hashes); err != nil {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return m, err
}
