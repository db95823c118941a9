package room

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Interval is the time between two checks of the disk, in which a write adds a few MiB.
const Interval = 20 * time.Millisecond

// spareShare is the part of its space that a running write must leave free even if it adds no pages. So one that is
// too large fails while the other databases still have room.
const spareShare = 8

// TempBytes counts the temporary files of a writer. It implements sqlite.TempSpace, and refuses nothing.
type TempBytes struct{ bytes atomic.Int64 }

func (t *TempBytes) Take(bytes int64) error {
	t.bytes.Add(bytes)
	return nil
}

func (t *TempBytes) Free(bytes int64) { t.bytes.Add(-bytes) }

// Room is the disk space of the writer of one database. Its methods may be called concurrently.
type Room struct {
	Disk *files.Disk
	// File returns the path of the database, and Limits its settings.
	File   func() string
	Limits func() *model.Settings
	// Temp counts the temporary files of the writer. MaxTempBytes bounds them unless it is 0.
	Temp         TempBytes
	MaxTempBytes int64
}

// Need returns the space that a write takes on a node that has not begun it.
func Need(f sqlite.Footprint) uint64 { return uint64(f.Changed + f.Growth) }

// LogFile returns the path of the write-ahead log.
func (r *Room) LogFile() string { return r.File() + "-wal" }

// LogSize returns the size of that file.
func (r *Room) LogSize() (int64, error) {
	info, err := os.Stat(r.LogFile())
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Check returns an error unless the open transaction of the writer can be completed.
func (r *Room) Check(f sqlite.Footprint, usesReserve bool) error {
	logSize, err := r.LogSize()
	limits, temp := r.Limits(), r.Temp.bytes.Load()
	switch {
	case err != nil:
		return err
	case limits.MaxBytesSet && f.Changed > limits.MaxBytes:
		return limits.TooManyBytes()
	case r.MaxTempBytes != 0 && temp > r.MaxTempBytes:
		limit := model.TooLarge("--temp-max-bytes", r.MaxTempBytes, "bytes in temporary files")
		return fmt.Errorf("%w: %w", files.ErrTempSpace, limit)
	}
	return r.fit(r.holdersFor(f.Changed+temp), max(0, f.Log-logSize)+max(f.Growth, (f.Changed+temp)/spareShare), usesReserve)
}

// Keep is Check for a transaction that only awaits its entry. No other write gets its space, until the writer is opened
// again.
func (r *Room) Keep(f sqlite.Footprint, usesReserve bool) error {
	if err := r.Check(f, usesReserve); err != nil {
		return err
	}
	r.Disk.Promise(r.File(), f.Size)
	return r.fit(files.AllHolders, 0, usesReserve) // another database may have taken the space meanwhile
}

// leastChecked is the growth in bytes from which a commit is worth a look at the disk.
const leastChecked = 1 << 20

// CheckCommit returns an error if the disk has no space for the checkpoint of a batch of entries. The node then retries
// them as after any other full disk. If it committed them, it could never empty its log, nor free any space.
func (r *Room) CheckCommit(conn *sqlite.Conn) error {
	if _, growth := conn.Extent(); growth < leastChecked {
		return nil
	}
	logSize, err := r.LogSize()
	if err != nil {
		return err
	}
	f := conn.Footprint()
	r.Disk.Promise(r.File(), f.Size) // as its rehearsal may have done
	err = r.fit(files.AllHolders, max(1, f.Log-logSize), true)
	if err != nil {
		r.Disk.Promise(r.File(), f.Size-f.Growth)
	}
	return err
}

// holdersFor returns who gives way to a running write that has so many bytes by now. A runaway write must not take the
// change feeds of all databases before it fails.
func (r *Room) holdersFor(bytes int64) files.Rank {
	if bytes > r.Disk.Reserve {
		return files.ExceptFeeds
	}
	return files.AllHolders
}

// fit returns an error unless so many bytes are free, or can be released at once.
func (r *Room) fit(keeps files.Rank, bytes int64, usesReserve bool) error {
	reserve := r.Disk.Reserve
	if usesReserve {
		keeps, reserve = files.AllHolders, 0 // a deletion is no larger than its database
	}
	free, err := r.Disk.Provide(keeps, bytes+reserve)
	if err != nil || free-reserve >= bytes { // a node that cannot learn its space logs that
		return nil
	}
	reserved := ""
	if reserve > 0 {
		reserved = fmt.Sprintf(", of which %d are reserved (limit disk.reserve)", reserve>>20)
	}
	return fmt.Errorf("%w: it needs at least %d MiB more, but %d MiB are free%s%s",
		files.ErrTrialSpace, bytes>>20+1, free>>20, reserved, r.Disk.UsageClause())
}

// Widen releases space after a trial has exceeded its TrialLimit, and reports whether the next one has more.
func (r *Room) Widen() bool {
	free, err := r.Disk.Free()
	if err != nil {
		return false
	}
	wanted := free + free/4 + leastChecked
	keeps := r.holdersFor(free / 2)
	free, err = r.Disk.Provide(keeps, wanted)
	if free < wanted && r.Disk.Holders.Await() {
		free, err = r.Disk.Provide(keeps, wanted)
	}
	return err == nil && free >= wanted
}

// TrialLimit returns the bytes of pages that a trial may change, and the error for more. A trial only measures the Need
// of a write, in a temporary file that may use the reserve.
func (r *Room) TrialLimit(onlyDeletes bool) (limit int64, exceeded error) {
	limits := r.Limits()
	free, err := r.Disk.Free()
	limit = free / 2 // all pages may be new
	if onlyDeletes {
		limit = free - free/spareShare
	}
	if err != nil || limit >= limits.MaxBytes {
		return limits.MaxBytes, limits.TooManyBytes()
	}
	return limit, fmt.Errorf("%w: %d MiB are free in %s, of which %d are reserved (limit disk.reserve)",
		files.ErrTrialSpace, free>>20, r.Disk.Dir, r.Disk.Reserve>>20)
}
