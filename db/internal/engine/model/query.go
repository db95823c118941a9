package model

import (
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
)

// SQLite's names of the databases of a connection. Temporary objects are in the second one.
const (
	MainSchema      = "main"
	TemporarySchema = "temp"
)

// Schemas returns the names of the databases of a connection. It omits the temporary one if this does not exist,
// because a query would create it.
func Schemas(conn *sqlite.Conn) []string {
	if conn.HasTemporary() {
		return []string{MainSchema, TemporarySchema}
	}
	return []string{MainSchema}
}

// QueryInt returns the first column of the first row of an internal query.
func QueryInt(conn *sqlite.Conn, sql string) (int64, error) {
	stmt, err := conn.Internal(sql)
	if err != nil {
		return 0, err
	}
	defer stmt.Release()
	row, err := stmt.Step()
	if err != nil {
		return 0, err
	}
	if !row {
		return 0, fmt.Errorf("%q returned no row", sql)
	}
	return stmt.ColumnInt64(0), nil
}

// Exec executes one internal statement with arguments of type int64, string, []byte or bool.
func Exec(conn *sqlite.Conn, sql string, args ...any) error {
	stmt, err := conn.Internal(sql)
	if err != nil {
		return err
	}
	defer stmt.Release()
	for i, arg := range args {
		if err := bindInternal(stmt, i+1, arg); err != nil {
			return err
		}
	}
	_, err = stmt.Step()
	return err
}

func bindInternal(stmt *sqlite.Stmt, number int, arg any) error {
	switch v := arg.(type) {
	case int64:
		return stmt.BindInt64(number, v)
	case string:
		return stmt.BindText(number, v)
	case []byte:
		return stmt.BindBlob(number, v)
	case bool:
		if v {
			return stmt.BindInt64(number, 1)
		}
		return stmt.BindInt64(number, 0)
	}
	return fmt.Errorf("binding a %T: the type is not supported", arg)
}

// Query calls row for each row of an internal query.
func Query(conn *sqlite.Conn, sql string, row func(*sqlite.Stmt) error, args ...any) error {
	stmt, err := conn.Internal(sql)
	if err != nil {
		return err
	}
	defer stmt.Release()
	for i, arg := range args {
		if err := bindInternal(stmt, i+1, arg); err != nil {
			return err
		}
	}
	for {
		more, err := stmt.Step()
		if err != nil || !more {
			return err
		}
		if err := row(stmt); err != nil {
			return err
		}
	}
}

// QueryAll returns the result of read for each row of an internal query.
func QueryAll[T any](conn *sqlite.Conn, sql string, read func(*sqlite.Stmt) T, args ...any) (rows []T, err error) {
	err = Query(conn, sql, func(stmt *sqlite.Stmt) error {
		rows = append(rows, read(stmt))
		return nil
	}, args...)
	return rows, err
}

// Once executes a statement without rows and resets it.
func Once(stmt *sqlite.Stmt) error {
	if _, err := stmt.Step(); err != nil {
		// Reset returns the same error again.
		_ = stmt.Reset()
		return err
	}
	return stmt.Reset()
}

// Drain executes a statement to its end and calls row for each row.
func Drain(stmt *sqlite.Stmt, row func() error) error {
	for {
		more, err := stmt.Step()
		if err != nil || !more {
			return err
		}
		if err := row(); err != nil {
			return err
		}
	}
}

// DatabaseSize returns the size of a database in bytes, as of the open read transaction.
func DatabaseSize(conn *sqlite.Conn) (int64, error) {
	return QueryInt(conn, "SELECT page_count * page_size FROM builtin.pragma_page_count, builtin.pragma_page_size")
}

// InternalPrefix is the prefix of the names of the engine's own tables. Statements of users cannot access or create
// such names.
const InternalPrefix = sqlite.InternalPrefix

// IsInternal reports whether a name is reserved for the engine's own tables.
func IsInternal(name string) bool { return sqlite.IsInternal(name) }

// TryCompile returns the error with which SQLite refuses to compile a statement. It does not run the statement.
func TryCompile(conn *sqlite.Conn, sql string) error {
	stmt, err := conn.Internal(sql)
	if err == nil {
		stmt.Release()
	}
	return err
}
