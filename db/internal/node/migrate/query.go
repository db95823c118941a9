package migrate

import (
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
)

// query executes a statement of this package and calls row, unless it is nil, for each row.
func query(conn *sqlite.Conn, sql string, row func(*sqlite.Stmt) error, args ...sqlite.Value) error {
	stmt, err := conn.Internal(sql)
	if err != nil {
		return err
	}
	defer stmt.Release()
	if err := bind(stmt, args); err != nil {
		return err
	}
	return drain(stmt, row)
}

// queryInt returns the value of a query with one row and one column.
func queryInt(conn *sqlite.Conn, sql string, args ...sqlite.Value) (value int64, err error) {
	rows := 0
	err = query(conn, sql, func(stmt *sqlite.Stmt) error {
		value, rows = stmt.ColumnInt64(0), rows+1
		return nil
	}, args...)
	if err == nil && rows != 1 {
		err = fmt.Errorf("%q returns %d rows instead of 1", sql, rows)
	}
	return value, err
}

func bind(stmt *sqlite.Stmt, args []sqlite.Value) error {
	for i, v := range args {
		if err := stmt.Bind(i+1, v); err != nil {
			return err
		}
	}
	return nil
}

func drain(stmt *sqlite.Stmt, row func(*sqlite.Stmt) error) error {
	more, err := stmt.Step()
	for ; more && err == nil; more, err = stmt.Step() {
		if row == nil {
			continue
		}
		if err := row(stmt); err != nil {
			return err
		}
	}
	return err
}

func integer[T ~int64 | ~uint64 | ~uint32](v T) sqlite.Value {
	return sqlite.Value{Type: sqlite.Integer, Int: int64(v)}
}

func text(v string) sqlite.Value { return sqlite.Value{Type: sqlite.Text, Bytes: []byte(v)} }
func blob(v []byte) sqlite.Value { return sqlite.Value{Type: sqlite.Blob, Bytes: v} }

func boolean(v bool) sqlite.Value {
	if v {
		return integer[int64](1)
	}
	return integer[int64](0)
}
