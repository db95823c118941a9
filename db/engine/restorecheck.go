package engine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft/wal"
)

// ErrNotRestorable rejects a file that cannot replace the database of a cluster. The text of the wrapping error
// contains the reason and a solution.
var ErrNotRestorable = errors.New("the file cannot be restored")

// Restorable describes a file that can replace the database of a cluster.
type Restorable struct {
	Path   string
	SHA256 [sha256.Size]byte
	Size   int64
	// Tables is the number of tables that users can see.
	Tables int
	// Warnings contains problems of the content that do not prevent a restore.
	Warnings []string
}

// PrepareRestore creates the file target, which can replace the database of a cluster, from any SQLite database: a
// backup of rsqld or a database of another program, in WAL mode or not, with any page size. Rowids are preserved, and
// internal tables of rsqld are omitted. Errors that are caused by the source wrap ErrNotRestorable.
//
// PrepareRestore also reads the -wal file of the source and changes neither. No process may write to the source
// meanwhile.
func PrepareRestore(ctx context.Context, source, target string) (Restorable, error) {
	r := Restorable{Path: target}
	scratch := target + ".copy"
	defer removeDatabase(scratch)
	if err := copyDatabase(source, scratch); err != nil {
		return r, err
	}
	conn, err := sqlite.Open(scratch, scratchOptionsFor(scratch))
	if err != nil {
		return r, fmt.Errorf("%w: opening a copy of %s: %w", ErrNotRestorable, source, err)
	}
	stop := context.AfterFunc(ctx, conn.Interrupt)
	err = r.convert(conn)
	stop()
	if err := errors.Join(err, conn.Close()); err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return r, errors.Join(err, removeIfExists(target))
	}
	r.SHA256, r.Size, err = hashFile(target)
	return r, err
}

// scratchOptionsFor returns the options of a connection to a temporary copy. SQLite's temporary files are in the same
// directory.
func scratchOptionsFor(path string) sqlite.Options {
	return sqlite.Options{TempDir: filepath.Dir(path), Pragmas: []sqlite.Pragma{
		{Name: "synchronous", Value: "off"}, {Name: "foreign_keys", Value: "off"}, {Name: "trusted_schema", Value: "off"},
		{Name: "temp_store", Value: "file"}, {Name: "mmap_size", Value: "0"},
	}}
}

// header is the beginning of every SQLite database (sqlite.org/fileformat2.html#the_database_header).
const header = "SQLite format 3\x00"

// formatOffset is the offset of the write version and the read version in the header, one byte each. The value is 1 for
// a rollback journal and 2 for a write-ahead log.
const formatOffset = 18

// pagesOffset is the offset of the number of pages in the header, a 32-bit big-endian number.
const pagesOffset = 28

// copyDatabase copies a database file with its write-ahead log or rollback journal.
func copyDatabase(source, target string) error {
	removeDatabase(target)
	file, err := os.Open(source)
	if err != nil {
		return err
	}
	defer file.Close()
	begin := make([]byte, len(header))
	if n, err := io.ReadFull(file, begin); err != nil || string(begin) != header {
		return fmt.Errorf("%w: %s is no SQLite database: it begins with %q", ErrNotRestorable, source, begin[:n])
	}
	for _, suffix := range []string{"", "-wal", "-journal"} {
		if err := copyFile(source+suffix, target+suffix); err != nil && (suffix == "" || !errors.Is(err, fs.ErrNotExist)) {
			return fmt.Errorf("copying %s: %w", source+suffix, err)
		}
	}
	return nil
}

func copyFile(source, target string) error {
	from, err := os.Open(source)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.OpenFile(target, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}

func removeDatabase(path string) {
	for _, suffix := range []string{"", "-wal", "-shm", "-journal"} {
		_ = removeIfExists(path + suffix) // the next use of the name returns the error
	}
}

func removeIfExists(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// hashFile returns the SHA-256 and the length of a file.
func hashFile(path string) (sum [sha256.Size]byte, size int64, err error) {
	file, err := os.Open(path)
	if err != nil {
		return sum, 0, err
	}
	defer file.Close()
	h := sha256.New()
	if size, err = io.Copy(h, file); err != nil {
		return sum, 0, fmt.Errorf("reading %s: %w", path, err)
	}
	h.Sum(sum[:0])
	return sum, size, nil
}

// convert checks the copy and writes it with the page size and the format of rsqld.
func (r *Restorable) convert(conn *sqlite.Conn) error {
	if err := r.inspect(conn); err != nil {
		return notRestorable(err)
	}
	for _, sql := range []string{
		fmt.Sprintf("PRAGMA page_size=%d", sqlite.PageSize), "PRAGMA auto_vacuum=2",
		"VACUUM INTO '" + strings.ReplaceAll(r.Path, "'", "''") + "'",
	} {
		if err := conn.Exec(sql); err != nil {
			return notRestorable(fmt.Errorf("converting the database: %w", err))
		}
	}
	return syncFile(wal.OS(), r.Path)
}

// inspect returns an error for a database that replicas cannot use, or after which they could diverge.
func (r *Restorable) inspect(conn *sqlite.Conn) error {
	if err := r.checkContent(conn); err != nil {
		return err
	}
	if count, err := queryInt(conn, "SELECT count(*) FROM sqlite_schema WHERE name = '_rsqld_meta'"); err != nil {
		return err
	} else if count > 0 {
		if err := dropInternal(conn); err != nil {
			return err
		}
	}
	return r.schema(conn)
}

// checkContent rejects a damaged database, and texts that are not UTF-8, because all databases of a cluster have the same
// encoding. It adds other problems of the rows to r.Warnings.
func (r *Restorable) checkContent(conn *sqlite.Conn) error {
	encoding := ""
	err := queryInternal(conn, "PRAGMA encoding", func(stmt *sqlite.Stmt) error { encoding = stmt.ColumnText(0); return nil })
	if err != nil {
		return err
	}
	if encoding != "UTF-8" {
		return fmt.Errorf("%w: its text is %s: dump it with sqlite3, and load the dump with `rsqld sql -f FILE`", ErrNotRestorable, encoding)
	}
	if r.Warnings, err = checkIntegrity(conn); err != nil {
		return fmt.Errorf("%w: %w", ErrNotRestorable, err)
	}
	for _, warning := range r.Warnings {
		if strings.Contains(warning, "inverted index") {
			return fmt.Errorf("%w: %s: a write to it could stop every node; INSERT INTO f(f) VALUES ('rebuild') for a table f "+
				"makes a new index; or drop the table first", ErrNotRestorable, warning)
		}
	}
	violated, err := queryInt(conn, "SELECT count(*) FROM pragma_foreign_key_check")
	switch {
	case deterministic(err):
		r.Warnings = append(r.Warnings, fmt.Sprintf("foreign keys cannot be checked: %v", err))
		return nil
	case err == nil && violated > 0:
		r.Warnings = append(r.Warnings, fmt.Sprintf("%d rows violate foreign keys: PRAGMA foreign_key_check lists them", violated))
	}
	return err
}

// checkRestorable returns an error if PrepareRestore cannot have created a file, or if the SQLite in use cannot read it. It
// is used for files that clients have prepared, and reads the whole file. Errors that are caused by the file wrap
// ErrNotRestorable.
func checkRestorable(ctx context.Context, path string, library *sqlite.Library) error {
	if err := checkHeader(path); err != nil {
		return err
	}
	options := scratchOptionsFor(path)
	options.Library, options.ReadOnly = library, true
	conn, err := sqlite.Open(path, options)
	if err != nil {
		return fmt.Errorf("%w: opening %s: %w", ErrNotRestorable, path, err)
	}
	stop := context.AfterFunc(ctx, conn.Interrupt)
	err = new(Restorable).checkPrepared(conn)
	stop()
	if err = errors.Join(err, conn.Close()); err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return notRestorable(err)
}

// checkHeader rejects files that are not databases, and databases in WAL mode, because opening them would create other
// files (sqlite.org/fileformat2.html#file_format_version_numbers).
func checkHeader(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	begin := make([]byte, len(header)+4)
	if n, err := io.ReadFull(file, begin); err != nil || string(begin[:len(header)]) != header {
		return fmt.Errorf("%w: it begins with %q: it is no SQLite database", ErrNotRestorable, begin[:n])
	}
	if write, read := begin[formatOffset], begin[formatOffset+1]; write != 1 || read != 1 {
		return fmt.Errorf("%w: its header names formats %d and %d, and 1 and 1 are needed", ErrNotRestorable, write, read)
	}
	return nil
}

// checkPrepared rejects databases that convert cannot have written.
func (r *Restorable) checkPrepared(conn *sqlite.Conn) error {
	for pragma, want := range map[string]int64{"page_size": sqlite.PageSize, "auto_vacuum": 2} {
		got, err := queryInt(conn, "PRAGMA "+pragma)
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("%w: its %s is %d, and %d is needed", ErrNotRestorable, pragma, got, want)
		}
	}
	if err := r.checkContent(conn); err != nil {
		return err
	}
	return r.schema(conn)
}

// notRestorable wraps errors of SQLite that are caused by the file in ErrNotRestorable. Others are returned unchanged.
func notRestorable(err error) error {
	if sqliteCode(err) != sqlite.CodeOK && (deterministic(err) || Damaged(err)) && !errors.Is(err, ErrNotRestorable) {
		return fmt.Errorf("%w: %w", ErrNotRestorable, err)
	}
	return err
}

// schema rejects objects that no statement could have created, and tables whose next rowid would be random.
func (r *Restorable) schema(conn *sqlite.Conn) error {
	type object struct {
		kind, name, sql string
		virtual         bool
	}
	const all = `SELECT type, name, coalesce(sql, ''), type = 'table' AND name IN (SELECT name FROM pragma_table_list WHERE type = 'virtual')
		FROM sqlite_schema ORDER BY name`
	objects, err := queryAll(conn, all, func(stmt *sqlite.Stmt) object {
		return object{stmt.ColumnText(0), stmt.ColumnText(1), stmt.ColumnText(2), stmt.ColumnInt64(3) != 0}
	})
	if err != nil {
		return err
	}
	for _, o := range objects {
		if isInternal(o.name) {
			return fmt.Errorf("%w: the %s %q: names that begin with %s belong to rsqld itself; rename it first", ErrNotRestorable, o.kind, o.name, internalPrefix)
		}
		if module, _ := sqltext.Module(o.sql); o.virtual && !modules[module] {
			return fmt.Errorf("%w: the virtual table %q is of module %q: its content would not be the same on every replica; drop it first", ErrNotRestorable, o.name, module)
		}
	}
	const tables = `SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'`
	count, err := queryInt(conn, tables)
	if err != nil {
		return err
	}
	r.Tables = int(count)
	return checkRowIDs(conn)
}

// checkRowIDs rejects tables whose next rowid could be random.
func checkRowIDs(conn *sqlite.Conn) error {
	type table struct {
		name string
		root int64
	}
	const all = `SELECT name, rootpage FROM sqlite_schema WHERE type = 'table' AND rootpage > 0`
	tables, err := queryAll(conn, all, func(stmt *sqlite.Stmt) table { return table{stmt.ColumnText(0), stmt.ColumnInt64(1)} })
	if err != nil {
		return err
	}
	for _, t := range append([]table{{"sqlite_schema", 1}}, tables...) {
		largest, found, err := largestRowID(conn, t.root)
		if err != nil {
			return fmt.Errorf("looking for the largest rowid of table %q: %w", t.name, err)
		}
		if found && !allowedRowID(t.name, largest) {
			return fmt.Errorf("%w: %w", ErrNotRestorable, &VetoError{t.name, largest})
		}
	}
	return nil
}
