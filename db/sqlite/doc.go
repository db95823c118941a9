// Package sqlite, which is for rsqld's own use, is a binding for modernc.org/sqlite/lib, which is SQLite
// translated to Go. No other package of the program imports that library.
//
// # Model
//
// A [Conn] is a connection to a database file, and a [Stmt] is a prepared statement of a connection. Only one goroutine
// at a time may use a connection and its statements, because SQLite's mutexes for connections are disabled. The
// exception is [Conn.Interrupt]. Connections to the same file are independent and may run in parallel: one writes, the
// others read.
//
// The package does not use database/sql. That would take two to four times as long per statement, and neither
// database/sql nor its driver provides all functions that deterministic execution needs.
//
// # Deterministic execution
//
// Equal entries must produce equal rows on every replica. Therefore the caller controls everything that SQL can read
// from its environment, for each connection:
//
//   - time: a [Clock] replaces the wall clock, through a VFS of the connection;
//   - random numbers: random() and randomblob() use a generator that [Conn.SeedChaCha8] initializes;
//   - state of earlier statements: [Conn.SetCounters] sets last_insert_rowid(), changes() and total_changes(), and
//     full-text tables keep nothing in memory that a new connection would not read, see virtual.go;
//   - what SQLite has compiled earlier: [Conn.IsolateRuns] and [Conn.ForgetViews] discard it where it has an effect;
//   - time zone: 'localtime' and 'utc' are UTC and do not depend on TZ;
//   - schema: [Conn.PrepareVisible] compiles statements that do not see the program's own tables, see visible.go;
//   - permissions: [Conn.SetAuthorizer] checks every action of a statement when it is compiled;
//   - work: [Conn.SetProgress] counts steps, [Conn.TopLevel] reports which of them are counted equally on all replicas,
//     and Options.BoundedText limits the duration of single steps on long texts.
//
// Some of this depends on undocumented behavior of SQLite. [Library.SelfTest] checks it. [Library.Fingerprint] is a hash
// of what could still differ between nodes, and [Effects] show whether it has differed in a statement.
//
// # Private fields
//
// Where SQLite has no API, the package reads and writes fields of SQLite's own structures. A private transaction
// (private.go) even tells its pager that it has the write lock. docs/contributing/private-fields.md lists each field
// that is written, with its test.
//
// # Versions
//
// A program can contain several versions of SQLite. A [Library] is one of them, and Options.Library selects the one of a
// connection. The package calls SQLite only through the [Table] of the library. Connections of two libraries must never
// have the same file open.
//
// # Other users of the library
//
// The program may open its own databases with modernc.org/sqlite at any time. They keep their time zone, functions, VFS and
// limits, and their memory is charged to no account. Only the allocator, the page cache and the local time exist once
// for the whole process. This package replaces them by functions that recognize its own connections, see package
// internal/hook.
//
// # Files
//
// On Linux and macOS every connection uses SQLite's unix-excl VFS: locks and the WAL index are in process memory, there
// is no -shm file, and another process that opens the file gets an error that it is locked. On other systems the
// default VFS is used, and only the lock of the data directory excludes other processes. No other code in the process may
// open and close the database file while a connection is open: closing any descriptor of a file releases the process's
// locks on it.
//
// # Memory
//
// SQLite's memory is outside the Go heap, and GOMEMLIMIT does not include it. Go memory is never passed to SQLite:
// texts and blobs are copied, through a buffer of the connection or into a block that SQLite then owns.
// [Stmt.ColumnRaw] returns a slice of SQLite's memory; the other functions copy the value once. A connection must be
// closed: there is no finalizer.
//
// # What it does not do
//
// Apart from its [Options] it applies no policy. The program uses five sets of options: [WriterOptions],
// [ReaderOptions], [CheckpointOptions], [PrivateOptions] and [OverlayOptions]. The package does not retry, pool
// connections or convert values. It does not detect concurrent use of a connection; the race detector does.
package sqlite
