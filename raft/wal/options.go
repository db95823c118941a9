package wal

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// Limits and defaults. All are in bytes.
const (
	// DefaultSegmentSize is the default of Options.SegmentSize.
	DefaultSegmentSize = 16 << 20
	// FirstSegmentSize is the size of the first segment of a log, and of one that is needed before the spare is ready.
	// Filling it takes about 1 ms; filling 16 MiB takes 20 to 60 ms.
	FirstSegmentSize = 256 << 10
	// MinSegmentSize and MaxSegmentSize bound Options.SegmentSize.
	MinSegmentSize = 16 << 10
	MaxSegmentSize = 1 << 30
	// defaultCacheBytes is the default of Options.CacheBytes.
	defaultCacheBytes = 8 << 20
	// defaultMaxEntry is the default of the setting log.max_entry.
	defaultMaxEntry = 64 << 20
	// MaxRecord is the maximum size of a record, which contains all writes of one Append. It limits the size of a
	// segment, so that offsets and lengths fit in 32 bits.
	MaxRecord = 1 << 30
)

// Errors of calls that had no effect. The log remains usable.
var (
	// ErrTooLarge is returned if an entry is larger than Options.MaxEntry, if the writes of one Append are larger than
	// MaxRecord, or if a configuration has more members than the header of a segment can hold.
	ErrTooLarge = errors.New("too large for the log")
	// ErrCompacted is returned if Compact has deleted a requested entry.
	ErrCompacted = errors.New("entry was compacted away")
	// ErrExists is returned by Create if the directory contains a log.
	ErrExists = errors.New("there is a log already")
	// ErrNoLog is returned by Open if the directory does not exist or contains no log.
	ErrNoLog = errors.New("there is no log")
	// ErrStuck is returned by Compact after a failed sync of the directory. The durable content of the directory is
	// then unknown, so the log deletes no more files. The next Open deletes them.
	ErrStuck = errors.New("old segments cannot be deleted until the process restarts")
	// ErrClosed is returned by all methods after Close.
	ErrClosed = errors.New("the log is closed")
)

// Options contains the parameters of a log. A size of 0 selects the default.
type Options struct {
	// Files is the file system. The default is that of the operating system.
	Files Files
	// Dir is the directory of the log, which must not contain other files. Create creates it. Its parent must exist.
	Dir string
	// Cluster and Node are stored in every segment. Open refuses the log of another node.
	Cluster [16]byte
	Node    raft.ID
	// SegmentSize is the size of a segment in bytes, from MinSegmentSize to MaxSegmentSize. A larger record gets a
	// larger segment. The value may change between two calls of Open.
	SegmentSize int64
	// CacheBytes limits the memory for the newest entries. An entry needs 48 bytes in addition to its data. The newest
	// entry is always kept.
	CacheBytes int
	// MaxEntry is the maximum size of an entry's data for Append. Larger entries in the log remain readable.
	MaxEntry int
	// Seed and the number of a segment determine its salt. The seed should be secret: with a known salt, a client could
	// store data that look like a record, and Open could report damage.
	Seed uint64
	// Schedule calls do once after the given time, in any goroutine, and does not wait for it. The default is
	// time.AfterFunc. The log uses it to prepare spare segments. Each step writes and syncs at most 1 MiB and may
	// schedule the next one. Steps after Close have no effect. Without them the log has no spare and is slower. The log
	// has no other goroutines, timers or clocks, so a simulator that makes all calls from one goroutine gets
	// deterministic results.
	Schedule func(after time.Duration, do func())
}

func (o Options) withDefaults() (Options, error) {
	if o.Files == nil {
		o.Files = OS()
	}
	if o.Schedule == nil {
		o.Schedule = func(after time.Duration, do func()) { time.AfterFunc(after, do) }
	}
	o.SegmentSize = cmp.Or(o.SegmentSize, DefaultSegmentSize)
	o.CacheBytes = cmp.Or(o.CacheBytes, defaultCacheBytes)
	o.MaxEntry = cmp.Or(o.MaxEntry, defaultMaxEntry)
	switch {
	case o.Dir == "":
		return o, errors.New("the log needs a directory")
	case o.SegmentSize < MinSegmentSize || o.SegmentSize > MaxSegmentSize:
		return o, fmt.Errorf("a segment of the log cannot have %d bytes: give %d to %d", o.SegmentSize, MinSegmentSize, MaxSegmentSize)
	case o.CacheBytes < 0:
		return o, fmt.Errorf("the log cannot cache %d bytes: give 0 for the default, or more", o.CacheBytes)
	case o.MaxEntry < 0 || o.MaxEntry > MaxRecord-recordHeader-entryHeader-alignment:
		return o, fmt.Errorf("log.max_entry cannot be %d bytes: a record of the log has at most %d", o.MaxEntry, MaxRecord)
	}
	return o, nil
}
