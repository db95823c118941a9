package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/snapshot"
)

// assemble installs a snapshot. The first one of the lineage is complete, and the others change its content.
func (r *Restorer) assemble(ctx context.Context, set *engine.Set, lineage []Snapshot, done *Progress) (err error) {
	path := filepath.Join(r.Dir, "snapshot"+r.suffix)
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		if closed := file.Close(); !errors.Is(closed, os.ErrClosed) { // MoveTo closes it
			err = errors.Join(err, closed)
		}
	}()
	last, note := lineage[len(lineage)-1], path+".applied"
	if err := r.applyEarlier(ctx, file, note, lineage, done); err != nil {
		return err
	}
	m, encoded, err := r.apply(ctx, file, last)
	if err != nil {
		return assemblyError(last, err)
	}
	r.advance(done, 0)
	if err := errors.Join(verify(file, &m), os.RemoveAll(note)); err != nil {
		return assemblyError(last, err)
	}
	if err := set.Restore(m.SnapshotMeta, assembled{file}); err != nil {
		return executionError{older(err, encoded.Origin)}
	}
	return r.releaseParts(last, encoded)
}

// applyEarlier applies all snapshots of a lineage but the last one. It frees the parts of each, because together they
// may be many times as large as the file. The file note tells a restore that continues how many are applied.
func (r *Restorer) applyEarlier(
	ctx context.Context, file *os.File, note string, lineage []Snapshot, done *Progress,
) error {
	last := len(lineage) - 1
	after := func(s Snapshot) string { return s.name + " for " + lineage[last].name }
	noted := readNote(note)
	done.Objects = 1 + slices.IndexFunc(lineage, func(s Snapshot) bool { return after(s) == noted })
	if done.Objects == 0 {
		if err := errors.Join(os.RemoveAll(note), file.Truncate(0)); err != nil {
			return err
		}
	}
	for _, s := range lineage[done.Objects:last] {
		_, encoded, err := r.apply(ctx, file, s)
		if err != nil {
			return assemblyError(s, err)
		}
		if err := file.Sync(); err != nil {
			return err
		}
		if err := errors.Join(os.WriteFile(note, []byte(after(s)), 0o600), r.releaseParts(s, encoded)); err != nil {
			return err
		}
		r.advance(done, 0)
	}
	return nil
}

func (r *Restorer) releaseParts(s Snapshot, encoded *archivepb.Snapshot) (err error) {
	for i := uint32(0); i < encoded.Parts && err == nil; i++ {
		err = r.release(partName(s.name, i))
	}
	return err
}

// assemblyError attributes damage to the snapshot if no single object is known as its cause.
func assemblyError(s Snapshot, err error) error {
	if _, known := errors.AsType[*unusableError](err); !known && errors.Is(err, ErrDamaged) {
		err = readError(s.name, err)
	}
	return fmt.Errorf("assembling the snapshot of entry %d: %w", s.Index, err)
}

// older names the program to use if this one does not contain the execution version that err is about.
func older(err error, o *archivepb.Origin) error {
	if errors.Is(err, model.ErrVersion) {
		return fmt.Errorf("%w: use rsqld %s to restore this moment", err, o.GetProgram())
	}
	return err
}

// assembled is the file of a complete snapshot. The engine may rename it instead of copying it.
type assembled struct{ *os.File }

func (a assembled) MoveTo(path string) error {
	return errors.Join(a.Sync(), a.Close(), os.Rename(a.Name(), path))
}

// apply applies the parts of a snapshot to the file.
func (r *Restorer) apply(
	ctx context.Context, file *os.File, s Snapshot,
) (m snapshot.Manifest, encoded *archivepb.Snapshot, err error) {
	encoded = new(archivepb.Snapshot)
	if err = r.get(ctx, s.name+manifest, encoded); err == nil {
		err = r.Program.check(encoded.Origin)
	}
	if err == nil {
		m, err = decodeManifest(encoded)
	}
	if err == nil {
		err = file.Truncate(m.Size)
	}
	buffer := make([]byte, snapshot.ChunkSize)
	for i := uint32(0); i < encoded.Parts && err == nil; i++ {
		var part archivepb.Part
		err = r.get(ctx, partName(s.name, i), &part)
		for j := 0; j < len(part.Patches) && err == nil; j++ {
			err = patch(file, &m, part.Patches[j], buffer)
		}
	}
	return m, encoded, err
}

type patchable interface {
	io.ReaderAt
	io.WriterAt
}

// patch writes the blocks of a patch, and no others. buffer has the size of a chunk.
func patch(file patchable, m *snapshot.Manifest, p *archivepb.Patch, buffer []byte) error {
	if int(p.Chunk) >= len(m.Chunks) {
		return fmt.Errorf("%w: chunk %d of %d", ErrDamaged, p.Chunk, len(m.Chunks))
	}
	offset, length := m.Extent(int(p.Chunk))
	chunk := buffer[:length]
	if err := snapshot.Patch(chunk, p.Blocks, p.Content); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	begin := 0 // of the adjacent blocks that are written together
	for at := 0; at < len(chunk)+snapshot.BlockSize; at += snapshot.BlockSize {
		end, number := min(at, len(chunk)), at/snapshot.BlockSize
		block := chunk[end:min(at+snapshot.BlockSize, len(chunk))]
		if len(block) > 0 && p.Blocks[number/8]&(1<<(number%8)) != 0 && !keepsZeros(file, block, offset+int64(at)) {
			continue
		}
		if begin < end {
			if _, err := file.WriteAt(chunk[begin:end], offset+int64(begin)); err != nil {
				return err
			}
		}
		begin = at + snapshot.BlockSize
	}
	return nil
}

var zeroBlock [snapshot.BlockSize]byte

// keepsZeros reports whether a block would replace zeros by zeros. The padding between databases, which can be as large
// as they are, then takes no space.
func keepsZeros(file io.ReaderAt, block []byte, offset int64) bool {
	if !bytes.Equal(block, zeroBlock[:len(block)]) {
		return false
	}
	held := make([]byte, len(block))
	_, err := file.ReadAt(held, offset)
	return err == nil && bytes.Equal(held, block)
}

// verify compares the content of the file with the manifest.
func verify(file *os.File, m *snapshot.Manifest) error {
	buffer := make([]byte, snapshot.ChunkSize)
	for i := range m.Chunks {
		offset, length := m.Extent(i)
		if _, err := file.ReadAt(buffer[:length], offset); err != nil {
			return err
		}
		if sha256.Sum256(buffer[:length]) != m.Chunks[i] {
			return fmt.Errorf("%w: chunk %d has another hash", ErrDamaged, i)
		}
	}
	return nil
}
