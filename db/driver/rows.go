package driver

import (
	"database/sql"
	"database/sql/driver"
	"io"
	"reflect"
	"strings"
)

// rows implements [driver.Rows] for Results. It converts values by the declared types of their columns.
type rows struct {
	results *Results
	times   TimeFormat
	plain   bool     // Config.PlainScanTypes
	columns []Column // of the current result
	types   []string // of columns, see databaseType
	// atNext is set when results has moved to the next result and database/sql has not asked for it yet.
	atNext bool
	over   bool // there are no more results
}

var (
	_ driver.RowsNextResultSet              = (*rows)(nil)
	_ driver.RowsColumnTypeDatabaseTypeName = (*rows)(nil)
	_ driver.RowsColumnTypeScanType         = (*rows)(nil)
	_ driver.RowsColumnTypeNullable         = (*rows)(nil)
)

// advance moves to the next result that has columns, and reports whether there is one.
func (r *rows) advance() bool {
	if r.atNext || r.over {
		return r.atNext
	}
	for r.results.NextResult() {
		if len(r.results.Columns()) > 0 {
			r.atNext = true
			return true
		}
	}
	r.over = true
	return false
}

// NextResultSet implements [driver.RowsNextResultSet].
func (r *rows) NextResultSet() error {
	if !r.advance() {
		r.columns, r.types = nil, nil
		if err := r.results.Err(); err != nil {
			return err
		}
		return io.EOF
	}
	r.atNext = false
	r.columns = r.results.Columns()
	r.types = make([]string, len(r.columns))
	for i, column := range r.columns {
		r.types[i] = databaseType(column.DeclaredType)
	}
	return nil
}

// HasNextResultSet implements [driver.RowsNextResultSet]. It moves to the next result to find out.
func (r *rows) HasNextResultSet() bool { return r.advance() }

// Columns implements [driver.Rows].
func (r *rows) Columns() []string {
	names := make([]string, len(r.columns))
	for i, column := range r.columns {
		names[i] = column.Name
	}
	return names
}

// Next implements [driver.Rows]. At the end of a result it moves to the next one, because database/sql treats io.EOF as
// success and would not report an error of a later statement.
func (r *rows) Next(dst []driver.Value) error {
	if !r.atNext && !r.over && r.results.Next() {
		for i, value := range r.results.Row() {
			dst[i] = convert(r.types[i], value, r.times)
		}
		return nil
	}
	r.advance()
	if err := r.results.Err(); err != nil {
		return err
	}
	return io.EOF
}

// Close implements [driver.Rows].
func (r *rows) Close() error { return r.results.Close() }

// ColumnTypeDatabaseTypeName implements [driver.RowsColumnTypeDatabaseTypeName]: the declared type in upper case without
// its parentheses; empty for an expression.
func (r *rows) ColumnTypeDatabaseTypeName(i int) string { return r.types[i] }

// ColumnTypeNullable implements [driver.RowsColumnTypeNullable]. SQLite does not report it.
func (r *rows) ColumnTypeNullable(int) (nullable, ok bool) { return true, false }

// ColumnTypeScanType implements [driver.RowsColumnTypeScanType].
func (r *rows) ColumnTypeScanType(i int) reflect.Type {
	scan := scanType(r.types[i])
	if r.plain && scan.Kind() == reflect.Struct {
		return scan.Field(0).Type // the value beside Valid
	}
	return scan
}

// scanType returns a type for NULL and the usual values of a column with a declared type, which SQLite does not
// enforce.
func scanType(declared string) reflect.Type {
	switch {
	case isTime(declared):
		return reflect.TypeFor[sql.NullTime]()
	case isBool(declared):
		return reflect.TypeFor[sql.NullBool]()
	}
	// SQLite's own rules of affinity, in its order (https://www.sqlite.org/datatype3.html §3.1).
	for _, rule := range []struct {
		part string
		scan reflect.Type
	}{
		{"INT", reflect.TypeFor[sql.NullInt64]()},
		{"CHAR", reflect.TypeFor[sql.NullString]()},
		{"CLOB", reflect.TypeFor[sql.NullString]()},
		{"TEXT", reflect.TypeFor[sql.NullString]()},
		{"BLOB", reflect.TypeFor[[]byte]()},
		{"REAL", reflect.TypeFor[sql.NullFloat64]()},
		{"FLOA", reflect.TypeFor[sql.NullFloat64]()},
		{"DOUB", reflect.TypeFor[sql.NullFloat64]()},
	} {
		if strings.Contains(declared, rule.part) {
			return rule.scan
		}
	}
	return reflect.TypeFor[any]()
}

// databaseType returns a declared type in upper case without its parentheses, such as VARCHAR for varchar(20).
func databaseType(declared string) string {
	name, _, _ := strings.Cut(declared, "(")
	return strings.ToUpper(strings.TrimSpace(name))
}

func isTime(declared string) bool {
	return declared == "DATETIME" || declared == "DATE" || declared == "TIMESTAMP" || strings.HasPrefix(declared, "TIMESTAMP ")
}

func isBool(declared string) bool { return declared == "BOOLEAN" || declared == "BOOL" }

// convert converts a value to a time or a bool if the declared type of its column is one. It returns any other value
// unchanged.
func convert(declared string, value any, times TimeFormat) driver.Value {
	switch v := value.(type) {
	case string:
		if isTime(declared) {
			if t, ok := ParseTime(v); ok {
				return t
			}
		}
	case int64:
		if isBool(declared) && (v == 0 || v == 1) {
			return v == 1
		}
		if times == TimeZoned && isTime(declared) {
			if t, ok := unixTime(v); ok {
				return t
			}
		}
	}
	return value
}
