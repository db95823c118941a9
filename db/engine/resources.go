package engine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
)

// DefaultMaxTempBytes is the default of Config.MaxTempBytes (--temp-max-bytes).
const DefaultMaxTempBytes = 4 << 30

// The page cache of a connection is at most this fraction of the memory limit. A sort uses as much memory as the cache
// before it is written to a file.
const (
	writerCacheShare = 16
	readerCacheShare = 64
)

// namedCacheBytes is the maximum size of the writer's page cache for a named database, because many can be open.
const namedCacheBytes = 4 << 20

// limited returns the options of a connection that executes requests of clients, including trials of statements. A
// statement fails if the memory of the node is exhausted (memory.ErrExhausted) or if its temporary files become too
// large (ErrTempSpace). The connection uses the node's directory for temporary files.
func (t *tempSpace) limited(o sqlite.Options) sqlite.Options {
	e := t.engine
	o = e.generation.Load().version.options(o)
	o.Memory, o.TempDir, o.TempSpace = &e.config.Memory.Requests, e.tempDir(), t
	o.CacheBytes = min(o.CacheBytes, int(e.config.Memory.Limit()/readerCacheShare))
	return o
}

// reserved returns the options of a connection that applies the log or makes snapshots. Limits of this node never make
// its statements fail, because every replica must execute them.
func (e *Engine) reserved(o sqlite.Options) sqlite.Options {
	o.Memory, o.TempDir = &e.config.Memory.Writer, e.tempDir()
	o.CacheBytes = min(o.CacheBytes, int(e.config.Memory.Limit()/writerCacheShare))
	if e.id != DefaultID {
		o.CacheBytes = min(o.CacheBytes, namedCacheBytes)
	}
	return o
}

// tempDir returns the directory of the temporary files of SQLite and of the rows of transactions.
func (e *Engine) tempDir() string { return filepath.Join(e.config.Dir, "tmp") }

// emptyTempDir creates the directory of temporary files and removes files of an earlier process.
func (e *Engine) emptyTempDir() error {
	if err := os.RemoveAll(e.tempDir()); err != nil {
		return fmt.Errorf("removing old temporary files: %w", err)
	}
	if err := os.Mkdir(e.tempDir(), directoryPerm); err != nil {
		return fmt.Errorf("creating the directory of temporary files: %w", err)
	}
	return nil
}

// tempSpace counts and limits the size of the temporary files of a read, trial or transaction. It implements sqlite.TempSpace.
type tempSpace struct {
	engine *Engine
	// user holds the space. It changes only while there are no files.
	user share.User
}

// tempOf returns the temporary space of a user.
func (e *Engine) tempOf(user share.User) *tempSpace { return &tempSpace{e, user} }

// Take implements sqlite.TempSpace.
func (t *tempSpace) Take(bytes int64) error {
	e := t.engine
	if full, is := errors.AsType[*share.Error](e.temp.Take(t.user, bytes)); is {
		return fmt.Errorf("%w: %w; %s", ErrTempSpace, &LimitError{"--temp-max-bytes", full.Size, "bytes in temporary files"}, full.Holders)
	}
	free, err := e.freeSpace(e.config.Dir)
	if err == nil && free < bytes+e.config.Reserve {
		err = fmt.Errorf("%w: %d MiB are free in %s, and %d have to remain", ErrTempSpace, free>>20, e.config.Dir, e.config.Reserve>>20)
	}
	if err != nil {
		t.Free(bytes)
	}
	return err
}

// Free implements sqlite.TempSpace.
func (t *tempSpace) Free(bytes int64) { t.engine.temp.Free(t.user, bytes) }
