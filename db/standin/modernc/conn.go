package sqlite

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/standin"
)

// conn implements [driver.Conn]. Its own methods are those that need SQLite in this process. One without an error in its
// results makes all later statements of the connection fail.
type conn struct {
	*standin.Conn
	readOnly bool
}

var (
	_ HookRegisterer       = (*conn)(nil)
	_ AuthorizerRegisterer = (*conn)(nil)
	_ FileControl          = (*conn)(nil)
)

// The hooks and their arguments exist so that programs compile.
type (
	HookRegisterer interface {
		RegisterPreUpdateHook(PreUpdateHookFn)
		RegisterCommitHook(CommitHookFn)
		RegisterRollbackHook(RollbackHookFn)
	}
	CommitHookFn        func() int32
	RollbackHookFn      func()
	PreUpdateHookFn     func(SQLitePreUpdateData)
	SQLitePreUpdateData struct {
		Op                      int32
		DatabaseName, TableName string
		OldRowID, NewRowID      int64
	}

	AuthorizerRegisterer interface{ RegisterAuthorizer(AuthorizerFn) error }
	AuthorizerFn         func(action AuthorizerActionCode, arg1, arg2, database, trigger string) AuthorizerReturnCode
	AuthorizerActionCode int32
	AuthorizerReturnCode int32
)

// Count returns 0.
func (*SQLitePreUpdateData) Count() int { return 0 }

// Depth returns 0.
func (*SQLitePreUpdateData) Depth() int { return 0 }

// Old is not supported.
func (*SQLitePreUpdateData) Old(...any) error { return standin.Unsupported("a pre-update hook") }

// New is not supported.
func (d *SQLitePreUpdateData) New(...any) error { return d.Old() }

func (c *conn) RegisterPreUpdateHook(f PreUpdateHookFn) { c.refuse(f != nil, "a pre-update hook") }

func (c *conn) RegisterCommitHook(f CommitHookFn) { c.refuse(f != nil, "a commit hook") }

func (c *conn) RegisterRollbackHook(f RollbackHookFn) { c.refuse(f != nil, "a rollback hook") }

func (c *conn) refuse(isUsed bool, feature string) {
	if isUsed {
		standin.Refuse(c.Conn, feature)
	}
}

func (c *conn) RegisterAuthorizer(f AuthorizerFn) error {
	if f != nil {
		return standin.Unsupported("an authorizer")
	}
	return nil
}

// FileControl is implemented by connections.
type FileControl interface {
	// FileControlPersistWAL tunes a file, and has no effect.
	FileControlPersistWAL(schema string, mode int) (int, error)
	// FileControlDataVersion is not supported.
	FileControlDataVersion(schema string) (uint32, error)
}

func (c *conn) FileControlPersistWAL(_ string, mode int) (int, error) { return max(mode, 0), nil }

func (c *conn) FileControlDataVersion(string) (uint32, error) {
	return 0, standin.Unsupported("the data version of a file")
}

// IsReadOnly reports whether the name has opened the database only for reading.
func (c *conn) IsReadOnly(schema string) (bool, error) {
	if !strings.EqualFold(schema, "main") {
		return false, fmt.Errorf("not a name of a database on connection: '%s'", schema)
	}
	return c.readOnly, nil
}

// ColumnInfo exists so that programs compile. No function returns one.
type ColumnInfo struct{ Name, DeclType, DatabaseName, TableName, OriginName string }

// ColumnInfo is not supported, because nodes do not report the table from which a column comes.
func (c *conn) ColumnInfo(string) ([]ColumnInfo, error) {
	return nil, standin.Unsupported("ColumnInfo")
}

// Limit is not supported, except to read SQLITE_LIMIT_VARIABLE_NUMBER.
func Limit(_ *sql.Conn, id, value int) (int, error) { return standin.Limit(id, value) }

func (c *conn) Serialize() ([]byte, error) { return nil, standin.ErrBackup }

func (c *conn) Deserialize([]byte) error { return standin.ErrBackup }

func (c *conn) NewBackup(string) (*Backup, error) { return nil, standin.ErrBackup }

func (c *conn) NewRestore(string) (*Backup, error) { return nil, standin.ErrBackup }

// Backup exists so that programs compile. No function returns one.
type Backup struct{}

// Step is not supported.
func (*Backup) Step(int32) (bool, error) { return false, standin.ErrBackup }

// Commit is not supported.
func (*Backup) Commit() (driver.Conn, error) { return nil, standin.ErrBackup }

// Finish is not supported.
func (*Backup) Finish() error { return standin.ErrBackup }

// PageCount returns 0.
func (*Backup) PageCount() int { return 0 }

// Remaining returns 0.
func (*Backup) Remaining() int { return 0 }
