package sqlite

import (
	"database/sql/driver"
	"math"
	"reflect"
	"time"

	"github.com/rsqld/rsqld/db/standin"
)

// rows implements [driver.Rows]. The types of its columns are those of the values in the current row.
type rows struct {
	*standin.Rows
	dialect *dialect
}

// Next implements [driver.Rows]. An empty blob is a nil slice.
func (r *rows) Next(row []driver.Value) error {
	if err := r.Rows.Next(row); err != nil {
		return err
	}
	for i, value := range row {
		if blob, is := value.([]byte); is && len(blob) == 0 {
			row[i] = []byte(nil)
		}
	}
	return nil
}

// ColumnTypeScanType implements [driver.RowsColumnTypeScanType].
func (r *rows) ColumnTypeScanType(column int) reflect.Type {
	value, declared := r.Stored(column), r.ColumnTypeDatabaseTypeName(column)
	_, isInteger := value.(int64)
	_, isText := value.(string)
	switch {
	case isInteger && declared == "BOOLEAN":
		return reflect.TypeFor[bool]()
	case (isInteger || isText && r.dialect.textToTime) && (isTime(declared) || declared == "TIME"):
		return reflect.TypeFor[time.Time]()
	}
	return reflect.TypeOf(value)
}

// ColumnTypeLength implements [driver.RowsColumnTypeLength].
func (r *rows) ColumnTypeLength(column int) (length int64, ok bool) {
	switch r.Stored(column).(type) {
	case string, []byte:
		return math.MaxInt64, true
	}
	return 0, false
}
