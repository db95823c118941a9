package sqlite

import (
	"database/sql/driver"
	"reflect"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/standin"
)

// rows implements [driver.Rows]. The types of its columns are those of the values in the current row.
type rows struct {
	standin.ValueRows
	dialect *dialect
}

// Next implements [driver.Rows].
func (r *rows) Next(row []driver.Value) error {
	err := r.ValueRows.Next(row)
	if err == nil && r.dialect.version == (standin.Version{}) && slices.ContainsFunc(row, isEmptyBlob) {
		warnOfVersion("an empty blob is read as nil", "returns an empty slice since", 63)
	}
	return err
}

func isEmptyBlob(value driver.Value) bool {
	blob, is := value.([]byte)
	return is && len(blob) == 0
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
