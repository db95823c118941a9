package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/archive/archivepb"
	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/snapshot"
)

// Restorer restores the database as of any moment of a History: it assembles the newest snapshot before the moment and
// executes the entries after it. All files are in Dir. If a restore is interrupted, the next one with the same Dir continues
// it.
type Restorer struct {
	Store   Store
	Program Program
	// Dir is a directory for this restore alone. The caller removes it after the last use of the result.
	Dir string
	// Progress, if not nil, is called after each object.
	Progress func(Progress)
	Logger   *slog.Logger
}

// Progress is the state of a restore.
type Progress struct {
	// Objects of Total objects were processed.
	Objects, Total int
	// Index is that of the last executed entry, or 0 while the snapshot is assembled.
	Index raft.Index
}

// Restore returns the database as of a target. The caller must close it.
func (r *Restorer) Restore(ctx context.Context, h *History, t Target) (*engine.Engine, error) {
	p, err := h.plan(t)
	for err == nil {
		e, failed := r.restore(ctx, p, t)
		if !errors.Is(failed, fs.ErrNotExist) {
			return e, failed
		}
		// The leader may have merged objects since h was read. Then the entries are in another one.
		histories, err := read(ctx, r.Store, h.Cluster+"/"+h.Epoch+"/")
		if err != nil || len(histories) == 0 {
			return nil, errors.Join(failed, err)
		}
		before := p
		if p, err = histories[0].plan(t); err != nil || slices.Equal(p.snapshots, before.snapshots) && slices.Equal(p.log, before.log) {
			return nil, errors.Join(failed, err)
		}
	}
	return nil, err
}

func (r *Restorer) restore(ctx context.Context, p plan, t Target) (*engine.Engine, error) {
	for _, dir := range []string{r.objects(), r.temporary()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	e, err := r.open(p, t)
	if err != nil {
		return nil, err
	}
	done := Progress{Total: len(p.snapshots) + len(p.log)}
	if e.Applied() == 0 {
		err = r.assemble(ctx, e, p.snapshots, &done)
	}
	if err == nil {
		done.Objects = len(p.snapshots)
		err = r.replay(ctx, e, p.log, t, &done)
	}
	if err == nil && t.Index != 0 && e.Applied() != t.Index {
		err = fmt.Errorf("the restore ended at entry %d instead of %d", e.Applied(), t.Index)
	}
	if err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

func (r *Restorer) objects() string   { return filepath.Join(r.Dir, "objects") }
func (r *Restorer) temporary() string { return filepath.Join(r.Dir, "temporary") }
func (r *Restorer) database() string  { return filepath.Join(r.Dir, "db") }

// open opens the database of an interrupted restore if the target is reachable from there, or else an empty one.
func (r *Restorer) open(p plan, t Target) (*engine.Engine, error) {
	config := engine.Config{Dir: r.database(), SnapshotDir: r.temporary(), Versions: r.Program.Executions, Logger: r.Logger}
	for {
		e, err := engine.Open(config)
		if err != nil {
			return nil, err
		}
		applied := e.Applied()
		beyond := t.Index != 0 && applied > t.Index || !t.Time.IsZero() && e.LastTime() > t.Time.UnixNano()
		if applied == 0 || applied >= p.snapshots[len(p.snapshots)-1].Index && !beyond {
			return e, nil
		}
		if err := errors.Join(e.Close(), os.RemoveAll(r.database())); err != nil {
			return nil, err
		}
	}
}

// fetch reads an object and keeps it in a file, so that a restore which continues does not transfer it again.
func (r *Restorer) fetch(ctx context.Context, name, path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return content, err
	}
	if content, err = r.Store.Get(ctx, name); err != nil {
		return nil, fmt.Errorf("reading %s from the archive: %w", name, err)
	}
	if err := os.WriteFile(path+partial, content, 0o600); err != nil {
		return nil, err
	}
	return content, os.Rename(path+partial, path)
}

// path returns the file in which the content of an object is kept.
func (r *Restorer) path(name string) string {
	sum := sha256.Sum256([]byte(name))
	return filepath.Join(r.objects(), hex.EncodeToString(sum[:16]))
}

// get decodes an object. If it is damaged, the next restore transfers it again.
func (r *Restorer) get(ctx context.Context, name string, m proto.Message) error {
	path := r.path(name)
	content, err := r.fetch(ctx, name, path)
	if err != nil {
		return err
	}
	if err := decode(content, m); err != nil {
		return errors.Join(fmt.Errorf("reading %s from the archive: %w", name, err), os.Remove(path))
	}
	return nil
}

// assemble installs a snapshot. The first one of the lineage is complete, and the others change its content.
func (r *Restorer) assemble(ctx context.Context, e *engine.Engine, lineage []Snapshot, done *Progress) (err error) {
	path := filepath.Join(r.Dir, "snapshot.sqlite")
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
			return fmt.Errorf("assembling the snapshot of entry %d: %w", s.Index, err)
		}
		r.advance(done, 0)
	}
	if err := verify(file, &m); err != nil {
		return fmt.Errorf("assembling the snapshot of entry %d: %w", m.Applied.Index, err)
	}
	return older(e.Restore(m.SnapshotMeta, assembled{file}), origin)
}

// older names the program to use if this one does not contain the execution version that err is about.
func older(err error, o *archivepb.Origin) error {
	if errors.Is(err, engine.ErrVersion) {
		return fmt.Errorf("%w: use rsqld %s to restore this moment", err, o.GetProgram())
	}
	return err
}

// assembled is the file of a complete snapshot. The engine renames it instead of copying it.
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

// replay executes the entries up to the target and compares the results with those of the cluster.
func (r *Restorer) replay(ctx context.Context, e *engine.Engine, spans []Span, t Target, done *Progress) error {
	for i, span := range spans {
		if span.Last > e.Applied() {
			if span.Time.After(t.Time) && !t.Time.IsZero() {
				last, err := r.lastEntry(ctx, e, spans[i:], t.Time)
				if err != nil {
					return err
				}
				t = Target{Index: last}
			}
			if err := r.execute(ctx, e, span, t.Index); err != nil {
				return fmt.Errorf("executing entries %d to %d again: %w", span.First, span.Last, err)
			}
		}
		r.advance(done, e.Applied())
	}
	return nil
}

// lastEntry returns the index of the last entry before a time. It need not be before the first entry after that time, because the
// time of the cluster may have been set back. The spans begin with the one that contains the next entry for e.
func (r *Restorer) lastEntry(ctx context.Context, e *engine.Engine, spans []Span, t time.Time) (raft.Index, error) {
	last, now := e.Applied(), e.LastTime()
	for _, span := range spans {
		var m archivepb.Log
		if err := r.get(ctx, span.name, &m); err != nil {
			return 0, err
		}
		for _, entry := range entriesOf(&m) {
			if entry.ID.Index <= e.Applied() {
				continue
			}
			if entry.Kind == raft.EntryCommand {
				c, err := command.Decode(entry.Data)
				if err != nil {
					return 0, err
				}
				if now = max(now, c.Time); c.GetSetTime() != nil {
					now = c.Time
				}
			}
			if now <= t.UnixNano() {
				last = entry.ID.Index
			}
		}
	}
	return last, nil
}

// execute executes the entries of an object up to the index last, or all if last is 0.
func (r *Restorer) execute(ctx context.Context, e *engine.Engine, span Span, last raft.Index) error {
	var m archivepb.Log
	if err := r.get(ctx, span.name, &m); err != nil {
		return err
	}
	if err := r.Program.check(m.Origin); err != nil {
		return err
	}
	entries, err := remaining(entriesOf(&m), e.Applied(), last)
	if err != nil {
		return err
	}
	for len(entries) > 0 {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		const batch = 1000
		results, err := e.Apply(entries[:min(len(entries), batch)])
		if err != nil {
			return older(err, m.Origin)
		}
		entries = entries[len(results):]
	}
	if chain := e.Chain(); chain.Index == span.Last && m.Chain != 0 && chain.Hash != m.Chain {
		return errors.New("the results differ from those of the cluster: the archive or this program is damaged")
	}
	return nil
}

func entriesOf(m *archivepb.Log) []raft.Entry {
	entries := make([]raft.Entry, len(m.Entries))
	for i, e := range m.Entries {
		entries[i] = raft.Entry{ID: raft.EntryID{Term: raft.Term(e.Term), Index: raft.Index(m.First) + raft.Index(i)}, Kind: raft.EntryKind(e.Kind), Data: e.Data}
	}
	return entries
}

// remaining returns the entries after applied, up to last if it is not 0.
func remaining(entries []raft.Entry, applied, last raft.Index) ([]raft.Entry, error) {
	if last != 0 && last <= applied {
		return nil, nil
	}
	if len(entries) == 0 || entries[0].ID.Index > applied+1 {
		return nil, fmt.Errorf("%w: the entries after %d are missing", ErrDamaged, applied)
	}
	entries = entries[min(int(applied+1-entries[0].ID.Index), len(entries)):]
	if last != 0 {
		entries = entries[:min(int(last-applied), len(entries))]
	}
	return entries, nil
}

func (r *Restorer) advance(done *Progress, index raft.Index) {
	done.Objects, done.Index = done.Objects+1, index
	if r.Progress != nil {
		r.Progress(*done)
	}
}

// Check reads all objects of the archive, except those that a previous restore in Dir has read. The error names all damaged ones.
func (r *Restorer) Check(ctx context.Context) error {
	objects, err := r.Store.List(ctx, "")
	if err != nil {
		return fmt.Errorf("listing the archive: %w", err)
	}
	var damaged []error
	done := Progress{Total: len(objects)}
	for _, o := range objects {
		if err := r.check(ctx, o.Name); errors.Is(err, ErrDamaged) {
			damaged = append(damaged, err)
		} else if err != nil {
			return err
		}
		r.advance(&done, 0)
	}
	return errors.Join(damaged...)
}

func (r *Restorer) check(ctx context.Context, name string) error {
	if kind := kindOf(name); kind != "log" && kind != "snapshot" {
		return nil
	}
	if _, err := os.Stat(r.path(name)); err == nil {
		return nil
	}
	content, err := r.Store.Get(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the leader has merged or deleted it
	}
	if err == nil {
		_, err = checkHash(content)
	}
	if err != nil {
		return fmt.Errorf("reading %s from the archive: %w", name, err)
	}
	return nil
}
