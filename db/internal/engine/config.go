package engine

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft/wal"
)

// Defaults of a Config.
const (
	// DefaultMaxReaders is the default of Config.MaxReaders (sql.max_readers).
	DefaultMaxReaders = 64
	// DefaultReaderTimeout is the default of Config.ReaderTimeout (sql.reader_timeout).
	DefaultReaderTimeout = 30 * time.Second
	// DefaultReserve is the default of Config.Reserve (disk.reserve).
	DefaultReserve = 256 << 20
	// DefaultMaxOpen is the default of Config.MaxOpen.
	DefaultMaxOpen = 128
)

// Config contains the options of Open and OpenSet. Options that change the results of entries are replicated settings
// instead.
type Config struct {
	// Dir is the directory of the database. It is created if it does not exist.
	Dir string
	// MaxReaders is the maximum number of open reads (sql.max_readers). Further reads wait. Each open read uses up to 8
	// MiB for its page cache. The default is DefaultMaxReaders.
	MaxReaders int
	// MaxOpen is the number of named databases whose files a Set keeps open. The default is DefaultMaxOpen.
	MaxOpen int
	// MaxLocked is the number of named databases whose files transactions may keep open. Zero means no limit.
	MaxLocked int
	// ReaderTimeout is the maximum duration of a read unless sql.reader_timeout is set. The default is
	// DefaultReaderTimeout.
	ReaderTimeout time.Duration
	// BatchTime is the time after which Apply starts no further entry and returns its results, so that clients do not
	// wait for the whole batch. 0 means no limit.
	BatchTime time.Duration
	// ConfirmErrors makes Apply return a *DoubtError until the caller has asked other replicas, and has a verdict or has
	// called Set.Confirm. Without it, a statement's error about a wrong index is the result of its entry at once, and
	// any other doubt in a named database begins an outage.
	ConfirmErrors bool
	// ApplyFault injects failures into the steps of applying an entry, for tests.
	ApplyFault model.Fault
	// Memory is the memory budget of the node. The default is one with the limit memory.Default.
	Memory *memory.Budget
	// MaxTempBytes is the maximum total size of temporary files of reads and transactions (--temp-max-bytes). The
	// default is DefaultMaxTempBytes for reads, and no limit for long writes.
	MaxTempBytes int64
	// SnapshotDir is the directory for snapshots and backups. It must be on the same file system as Dir. The default is
	// Dir.
	SnapshotDir string
	// Reserve is the number of bytes that copies of the database and restored files leave free on the disk
	// (disk.reserve). The default is DefaultReserve.
	Reserve int64
	// KeptLogBytes is the size to which SQLite's write-ahead log is truncated after all its pages are in the database.
	// The default is sqlite.WALSizeLimitBytes.
	KeptLogBytes int64
	// MaxChangesBytes is the maximum size of the recorded changes (--changes-max-bytes). The default is
	// changes.DefaultMaxBytes.
	MaxChangesBytes int64
	// Versions are the execution versions of the program, in increasing order. The function Versions completes them.
	Versions []model.Version
	// AnyPlatform also executes the entries of a cluster with another fingerprint, for a restore from its archive. The
	// caller must check the results that name an inexact function in their Effects.
	AnyPlatform bool
	// variants contains those of all Versions.
	variants map[model.Execution]model.Version
	// Files writes the files of uploads, and makes the position of a Set durable. The default is the operating system.
	Files wal.Files
	// Fuse ends all reads and writes when a sync of a database has failed. If it is set, Files must use it too.
	Fuse *durable.Fuse
	// Guard, if not nil, is asked before files are opened, created or removed. Its error means that Dir no longer leads
	// to the directory that was opened.
	Guard interface{ Check() error }
	// Logger logs changes of state. The default is slog.Default.
	Logger *slog.Logger
	// Fault makes file operations of the writer, its views and the checkpointer fail. It is used in tests. For the
	// files of named databases, it receives the path instead of the base name.
	Fault sqlite.FaultFunc
}

func (c Config) withDefaults() Config {
	c.MaxReaders = cmp.Or(c.MaxReaders, DefaultMaxReaders)
	c.MaxOpen = cmp.Or(c.MaxOpen, DefaultMaxOpen)
	c.ReaderTimeout = cmp.Or(c.ReaderTimeout, DefaultReaderTimeout)
	c.SnapshotDir = cmp.Or(c.SnapshotDir, c.Dir)
	c.Reserve = cmp.Or(c.Reserve, DefaultReserve)
	c.KeptLogBytes = cmp.Or(c.KeptLogBytes, sqlite.WALSizeLimitBytes)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	c.Files = cmp.Or(c.Files, wal.OS())
	if c.Fuse == nil {
		c.Fuse = durable.NewFuse()
		c.Files = c.Fuse.Files(c.Files)
	}
	if c.Memory == nil {
		c.Memory = memory.New(memory.Default())
	}
	c.Versions = model.Versions(c.Versions)
	return c
}

// exceedsBatchTime reports whether a call of Apply should begin no further entry.
func (c *Config) exceedsBatchTime(began time.Time) bool {
	return c.BatchTime > 0 && time.Since(began) > c.BatchTime
}

// DefaultMaxTempBytes is the default of Config.MaxTempBytes (--temp-max-bytes).
const DefaultMaxTempBytes = 4 << 30
