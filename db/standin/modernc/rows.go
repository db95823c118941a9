package sqlite

import (
	"reflect"
	"time"

	"github.com/rsqld/rsqld/db/standin"
)

// rows implements [driver.Rows]. The types of its columns are those of the values in the current row.
type rows struct {
	standin.ValueRows
	dialect *dialect
}

// ColumnTypeScanType implements [driver.RowsColumnTypeScanType].
func (r *rows) ColumnTypeScanType(column int) reflect.Type {
	value, declared := r.Stored(column), r.ColumnTypeDatabaseTypeName(column)
	_, isInteger := value.(int64)
	_, isText := value.(string)
	switch {
	case isInteger && declared == "BOOLEAN":
		return reflect.TypeFor[bool]()
	case (isInteger || isText && r.dialect.textToTime) && (standin.IsTimeType(declared) || declared == "TIME"):
		return reflect.TypeFor[time.Time]()
	}
	return reflect.TypeOf(value)
}
