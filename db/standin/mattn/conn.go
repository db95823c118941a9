package sqlite3

import (
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/standin"
)

type conn = standin.Conn

// SQLiteConn implements driver.Conn. Its own methods are those that need SQLite in this process. One without an error in its
// results makes all later statements of the connection fail.
type SQLiteConn struct {
	*conn
	file     string
	readOnly bool
}

// GetFilename returns the path that the program has opened, at which there is no file. It is empty for other schemas than main.
func (c *SQLiteConn) GetFilename(schema string) string {
	if schema != "" && schema != "main" {
		return ""
	}
	return c.file
}

// Readonly reports whether the name has opened the database only for reading.
func (c *SQLiteConn) Readonly(schema string) (bool, error) {
	if schema != "" && !strings.EqualFold(schema, "main") {
		return false, fmt.Errorf("unknown database %q", schema)
	}
	return c.readOnly, nil
}

// RegisterFunc succeeds. A statement that uses the function fails.
func (c *SQLiteConn) RegisterFunc(name string, _ any, _ bool) error {
	standin.RegisterFunction(c.conn, name)
	return nil
}

// RegisterAggregator is like RegisterFunc.
func (c *SQLiteConn) RegisterAggregator(name string, impl any, pure bool) error {
	return c.RegisterFunc(name, impl, pure)
}

// RegisterCollation is like RegisterFunc.
func (c *SQLiteConn) RegisterCollation(name string, _ func(string, string) int) error {
	standin.RegisterCollation(c.conn, name)
	return nil
}

// RegisterAuthorizer is not supported.
func (c *SQLiteConn) RegisterAuthorizer(f func(int, string, string, string) int) {
	c.refuse(f != nil, "an authorizer")
}

// RegisterCommitHook is not supported.
func (c *SQLiteConn) RegisterCommitHook(f func() int) { c.refuse(f != nil, "a commit hook") }

// RegisterRollbackHook is not supported.
func (c *SQLiteConn) RegisterRollbackHook(f func()) { c.refuse(f != nil, "a rollback hook") }

// RegisterUpdateHook is not supported.
func (c *SQLiteConn) RegisterUpdateHook(f func(int, string, string, int64)) {
	c.refuse(f != nil, "an update hook")
}

// RegisterPreUpdateHook is not supported.
func (c *SQLiteConn) RegisterPreUpdateHook(f func(SQLitePreUpdateData)) {
	c.refuse(f != nil, "a pre-update hook")
}

// SQLitePreUpdateData is the argument of a hook that is never called.
type SQLitePreUpdateData struct {
	Conn                    *SQLiteConn
	Op                      int
	DatabaseName, TableName string
	OldRowID, NewRowID      int64
}

func (c *SQLiteConn) refuse(isUsed bool, feature string) {
	if isUsed {
		standin.Refuse(c.conn, feature)
	}
}

// GetLimit is SetLimit without a change.
func (c *SQLiteConn) GetLimit(id int) int { return c.SetLimit(id, -1) }

// SetLimit is not supported, except to read SQLITE_LIMIT_VARIABLE_NUMBER.
func (c *SQLiteConn) SetLimit(id, value int) int {
	limit, err := standin.Limit(id, value)
	c.refuse(err != nil, fmt.Sprintf("the use of SQLite's limit %d", id))
	return limit
}

// SetFileControlInt has no effect for the operations that tune a file. Others are not supported.
func (c *SQLiteConn) SetFileControlInt(_ string, op, _ int) error {
	switch op {
	case SQLITE_FCNTL_SIZE_HINT, SQLITE_FCNTL_CHUNK_SIZE, SQLITE_FCNTL_PERSIST_WAL, SQLITE_FCNTL_POWERSAFE_OVERWRITE,
		SQLITE_FCNTL_MMAP_SIZE:
		return nil
	}
	return standin.Unsupported(fmt.Sprintf("the file control %d", op))
}

// SetFileControlInt64 is like SetFileControlInt.
func (c *SQLiteConn) SetFileControlInt64(schema string, op int, arg int64) error {
	return c.SetFileControlInt(schema, op, int(arg))
}

// LoadExtension is not supported.
func (c *SQLiteConn) LoadExtension(_, _ string) error {
	return standin.Unsupported("loading an extension")
}

// Serialize is not supported.
func (c *SQLiteConn) Serialize(string) ([]byte, error) { return nil, standin.ErrBackup }

// Deserialize is not supported.
func (c *SQLiteConn) Deserialize([]byte, string) error { return standin.ErrBackup }

// Backup is not supported.
func (c *SQLiteConn) Backup(string, *SQLiteConn, string) (*SQLiteBackup, error) {
	return nil, standin.ErrBackup
}

// SQLiteBackup exists so that programs compile. No function returns one.
type SQLiteBackup struct{}

// Step is not supported.
func (*SQLiteBackup) Step(int) (bool, error) { return false, standin.ErrBackup }

// Finish is not supported.
func (*SQLiteBackup) Finish() error { return standin.ErrBackup }

// Close is not supported.
func (*SQLiteBackup) Close() error { return standin.ErrBackup }

// PageCount returns 0.
func (*SQLiteBackup) PageCount() int { return 0 }

// Remaining returns 0.
func (*SQLiteBackup) Remaining() int { return 0 }
