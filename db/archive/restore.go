package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft"
)

// Restorer restores the databases as of any moment of a History: it assembles the newest snapshot before the moment and
// executes the entries after it. All files are in Dir. If a restore is interrupted, the next one with the same Dir continues
// it.
type Restorer struct {
	Store   Store
	Program Program
	// Dir is a directory for this restore alone. The caller removes it after the last use of the result.
	Dir string
	// Database is the name of the only database that the caller needs, or empty.
	Database string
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

// Restore is like RestoreSet, but returns only the database default. The caller must close it.
func (r *Restorer) Restore(ctx context.Context, h *History, t Target) (*engine.Engine, error) {
	set, err := r.RestoreSet(ctx, h, t)
	if err != nil {
		return nil, err
	}
	return set.Default(), nil
}

// RestoreSet returns all databases as of a target, and never another state. The caller must close the Set. If an object is
// damaged or missing, RestoreSet uses others that lead to the same state, such as an earlier snapshot. So it does
// if a snapshot lacks a database, because that was damaged. If all do, the database has an outage in the result.
func (r *Restorer) RestoreSet(ctx context.Context, h *History, t Target) (*engine.Set, error) {
	set, p, err := r.restoreAny(ctx, h, t)
	for earlier := *h; err == nil && r.lacksDatabase(set); {
		earlier.Snapshots = slices.DeleteFunc(slices.Clone(earlier.Snapshots), func(s Snapshot) bool { return s.Index >= p.base().Index })
		same := Target{Index: set.Applied()}
		if _, none := earlier.plan(same); none != nil {
			break
		}
		if err := errors.Join(set.Close(), os.RemoveAll(r.database())); err != nil {
			return nil, err
		}
		if set, p, err = r.restoreAny(ctx, &earlier, same); err != nil && ctx.Err() == nil {
			set, _, err = r.restoreAny(ctx, h, t) // it has at least the other databases
			break
		}
	}
	return set, err
}

// lacksDatabase reports whether a database that the caller needs has an outage.
func (r *Restorer) lacksDatabase(set *engine.Set) bool {
	return slices.ContainsFunc(set.DamagedDatabases(), func(d engine.Database) bool { return r.Database == "" || r.Database == d.Name })
}

// restoreAny restores a target from the newest objects that are intact, and returns their plan.
func (r *Restorer) restoreAny(ctx context.Context, h *History, t Target) (*engine.Set, plan, error) {
	view := *h
	view.unusable = maps.Clone(h.unusable)
	var causes []error
	for { // each round excludes another object
		p, err := view.plan(t)
		if err != nil {
			return nil, p, errors.Join(append(causes, err)...)
		}
		set, err := r.restore(ctx, &view, p, t)
		if !view.exclude(err) {
			return set, p, err
		}
		causes = append(causes, err)
		if errors.Is(err, fs.ErrNotExist) { // the leader may have merged objects since h was read
			if err := view.refresh(ctx, r.Store); err != nil {
				return nil, p, errors.Join(append(causes, err)...)
			}
		} else if r.Logger != nil {
			r.Logger.Warn("the restore tries to continue without a damaged object", "err", err)
		}
	}
}

func (r *Restorer) restore(ctx context.Context, h *History, p plan, t Target) (set *engine.Set, err error) {
	for _, dir := range []string{r.objects(), r.temporary()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	if t.byTime() {
		last, err := r.lastEntry(ctx, p, t.Time)
		if err != nil {
			return nil, err
		}
		p = p.upTo(last)
	}
	if set, err = r.open(p); err != nil {
		return nil, err
	}
	done := Progress{Total: len(p.snapshots) + len(p.log)}
	if set.Applied() == 0 {
		err = r.assemble(ctx, set, p.snapshots, &done)
	}
	if err == nil {
		done.Objects = len(p.snapshots)
		err = r.replay(ctx, set, h, p, &done)
	}
	if err == nil {
		return set, nil
	}
	if err = errors.Join(err, set.Close()); errors.Is(err, errDiverged) { // no restore may continue with these databases
		err = errors.Join(err, os.RemoveAll(r.database()))
	}
	return nil, err
}

func (r *Restorer) objects() string   { return filepath.Join(r.Dir, "objects") }
func (r *Restorer) temporary() string { return filepath.Join(r.Dir, "temporary") }
func (r *Restorer) database() string  { return filepath.Join(r.Dir, "db") }

// open opens the databases of an interrupted restore if the target is reachable from each of them, or else an empty Set.
func (r *Restorer) open(p plan) (*engine.Set, error) {
	config := engine.Config{Dir: r.database(), SnapshotDir: r.temporary(), Versions: r.Program.Executions, Logger: r.Logger}
	for {
		set, err := engine.OpenSet(config)
		if err != nil {
			return nil, err
		}
		newest, err := set.Newest()
		if err != nil {
			return nil, errors.Join(err, set.Close())
		}
		if newest.Index == 0 || set.Applied() >= p.base().Index && newest.Index <= p.last {
			return set, nil
		}
		if err := errors.Join(set.Close(), os.RemoveAll(r.database())); err != nil {
			return nil, err
		}
	}
}

// fetch reads an object and keeps it in a file, so that a restore which continues does not transfer it again.
func (r *Restorer) fetch(ctx context.Context, name, path string) ([]byte, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	content, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return content, err
	}
	if content, err = r.Store.Get(ctx, name); err != nil {
		return nil, readError(name, err)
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

// use calls f with the content of an object. If it is damaged, the next restore transfers it again.
func (r *Restorer) use(ctx context.Context, name string, f func(content []byte) error) error {
	path := r.path(name)
	content, err := r.fetch(ctx, name, path)
	if err != nil {
		return err
	}
	if err = f(content); errors.Is(err, ErrDamaged) {
		return errors.Join(readError(name, err), os.Remove(path))
	}
	return err
}

func (r *Restorer) get(ctx context.Context, name string, m proto.Message) error {
	return r.use(ctx, name, func(content []byte) error { return decode(content, m) })
}

func (r *Restorer) advance(done *Progress, index raft.Index) {
	done.Objects, done.Index = done.Objects+1, index
	if r.Progress != nil {
		r.Progress(*done)
	}
}
