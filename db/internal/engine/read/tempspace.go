package read

import (
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
)

// readerCacheShare is the fraction of the memory limit that the page cache of a connection may have. A sort uses as
// much memory as the cache before it is written to a file.
const readerCacheShare = 64

// TempSpace counts and limits the size of the temporary files of a read, trial or transaction. It implements
// sqlite.TempSpace.
type TempSpace struct {
	source *Source
	// user holds the space. It changes only while there are no files.
	user share.User
}

// TempOf returns the temporary space of a user.
func (p *Pool) TempOf(user share.User) *TempSpace { return &TempSpace{&p.source, user} }

// Limited returns the options of a connection that executes requests of clients, including trials of statements. A
// statement fails if the memory of the node is exhausted (memory.ErrExhausted) or if its temporary files become too
// large (ErrTempSpace). The connection uses the node's directory for temporary files.
func (t *TempSpace) Limited(o sqlite.Options) sqlite.Options {
	l := t.source.Limits
	o = model.Options(t.source.Generation().Version, o)
	o.Memory, o.TempDir, o.TempSpace = &l.Memory.Requests, l.Disk.TempDir(), t
	o.CacheBytes = min(o.CacheBytes, int(l.Memory.Limit()/readerCacheShare))
	return o
}

// Take implements sqlite.TempSpace.
func (t *TempSpace) Take(bytes int64) error {
	d := t.source.Limits.Disk
	if full, is := errors.AsType[*share.Error](t.source.Limits.Temp.Take(t.user, bytes)); is {
		limit := model.TooLarge("--temp-max-bytes", full.Size, "bytes in temporary files")
		return fmt.Errorf("%w: %w; %s", files.ErrTempSpace, limit, full.Holders)
	}
	free, err := d.Provide(files.FrozenDatabases, bytes+d.Reserve) // a read ends no other job
	if err == nil && free < bytes+d.Reserve {
		err = fmt.Errorf("%w: %d MiB are free in %s, and %d have to remain%s",
			files.ErrTempSpace, free>>20, d.Dir, d.Reserve>>20, d.UsageClause())
	}
	if err != nil {
		t.Free(bytes)
	}
	return err
}

// Free implements sqlite.TempSpace.
func (t *TempSpace) Free(bytes int64) { t.source.Limits.Temp.Free(t.user, bytes) }
