package sqlite3

import (
	"database/sql"
	"reflect"
	"strings"

	"github.com/rsqld/rsqld/db/standin"
)

type (
	// SQLiteStmt implements driver.Stmt.
	SQLiteStmt = standin.Stmt
	// SQLiteTx implements driver.Tx.
	SQLiteTx = standin.Tx
	// SQLiteResult implements driver.Result.
	SQLiteResult = standin.Result

	rows = standin.Rows
)

// SQLiteRows implements driver.Rows.
type SQLiteRows struct{ *rows }

// DeclTypes returns the declared types of the columns in lower case.
func (r *SQLiteRows) DeclTypes() []string {
	types := make([]string, len(r.Columns()))
	for i := range types {
		types[i] = strings.ToLower(r.ColumnTypeDatabaseTypeName(i))
	}
	return types
}

// ColumnTypeScanType implements driver.RowsColumnTypeScanType. It depends only on the declared type.
func (r *SQLiteRows) ColumnTypeScanType(column int) reflect.Type {
	declared := r.ColumnTypeDatabaseTypeName(column)
	has := func(part string) bool { return strings.Contains(declared, part) }
	switch {
	case has("INT"):
		return reflect.TypeFor[sql.NullInt64]()
	case has("CHAR"), declared == "TEXT", declared == "CLOB":
		return reflect.TypeFor[sql.NullString]()
	case has("DOUBLE"), has("DECIMAL"), declared == "REAL", declared == "FLOAT", declared == "NUMERIC":
		return reflect.TypeFor[sql.NullFloat64]()
	case declared == "BLOB":
		return reflect.TypeFor[sql.RawBytes]()
	case declared == "BOOLEAN":
		return reflect.TypeFor[sql.NullBool]()
	case isTime(declared):
		return reflect.TypeFor[sql.NullTime]()
	}
	return reflect.TypeFor[*any]()
}
