package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/archive/archivepb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/snapshot"
)

// assemble installs a snapshot. The first one of the lineage is complete, and the others change its content.
func (r *Restorer) assemble(ctx context.Context, set *engine.Set, lineage []Snapshot, done *Progress) (err error) {
	path := filepath.Join(r.Dir, "snapshot"+r.suffix)
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		if closed := file.Close(); !errors.Is(closed, os.ErrClosed) { // MoveTo closes it
			err = errors.Join(err, closed)
		}
	}()
	var m snapshot.Manifest
	var origin *archivepb.Origin
	for _, s := range lineage {
		if m, origin, err = r.apply(ctx, file, s); err != nil {
			return assemblyError(s, err)
		}
		r.advance(done, 0)
	}
	if err := verify(file, &m); err != nil {
		return assemblyError(lineage[len(lineage)-1], err)
	}
	if err := set.Restore(m.SnapshotMeta, assembled{file}); err != nil {
		return executionError{older(err, origin)}
	}
	return nil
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
	if errors.Is(err, engine.ErrVersion) {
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
func (r *Restorer) apply(ctx context.Context, file *os.File, s Snapshot) (m snapshot.Manifest, origin *archivepb.Origin, err error) {
	var encoded archivepb.Snapshot
	if err = r.get(ctx, s.name+manifest, &encoded); err == nil {
		err = r.Program.check(encoded.Origin)
	}
	if err == nil {
		m, err = decodeManifest(&encoded)
	}
	if err == nil {
		err = file.Truncate(m.Size)
	}
	for i := uint32(0); i < encoded.Parts && err == nil; i++ {
		var part archivepb.Part
		err = r.get(ctx, partName(s.name, i), &part)
		for j := 0; j < len(part.Patches) && err == nil; j++ {
			err = patch(file, &m, part.Patches[j])
		}
	}
	return m, encoded.Origin, err
}

// patch changes a chunk of the file.
func patch(file *os.File, m *snapshot.Manifest, p *archivepb.Patch) error {
	if int(p.Chunk) >= len(m.Chunks) {
		return fmt.Errorf("%w: chunk %d of %d", ErrDamaged, p.Chunk, len(m.Chunks))
	}
	offset, length := m.Extent(int(p.Chunk))
	chunk := make([]byte, length)
	if _, err := file.ReadAt(chunk, offset); err != nil {
		return err
	}
	if err := snapshot.Patch(chunk, p.Blocks, p.Content); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	_, err := file.WriteAt(chunk, offset)
	return err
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
