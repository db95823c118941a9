package sqlite

import (
	"database/sql/driver"
	"reflect"
	"time"

	"github.com/rsqld/rsqld/db/standin"
)

// rows implements [driver.Rows]. Its columns have no types before the first call of Next.
type rows struct {
	standin.ValueRows
	hasBegun bool
}

// Next implements [driver.Rows].
func (r *rows) Next(row []driver.Value) error {
	r.hasBegun = true
	return r.ValueRows.Next(row)
}

// ColumnTypeScanType implements [driver.RowsColumnTypeScanType].
func (r *rows) ColumnTypeScanType(column int) reflect.Type {
	if !r.hasBegun {
		return nil
	}
	value, declared := r.Stored(column), r.ColumnTypeDatabaseTypeName(column)
	switch value.(type) {
	case int64:
		if declared == "BOOLEAN" {
			return reflect.TypeFor[bool]()
		}
	case string:
		if standin.IsTimeType(declared) || declared == "TIME" {
			return reflect.TypeFor[time.Time]()
		}
	case []byte:
		return reflect.TypeFor[[][]byte]() // as the real driver
	}
	return reflect.TypeOf(value)
}

// ColumnTypeLength implements [driver.RowsColumnTypeLength].
func (r *rows) ColumnTypeLength(column int) (length int64, ok bool) {
	if !r.hasBegun {
		return 0, false
	}
	return r.ValueRows.ColumnTypeLength(column)
}
