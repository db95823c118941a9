package rows

import (
	"fmt"
	"reflect"
	"slices"
)

// Table is a result of a control verb. Its values are nil, int64, float64, string or []byte.
type Table struct {
	Columns []string
	Rows    [][]any
}

// Encode returns a table with a row for each struct.
func Encode[T any](list ...T) *Table {
	t, columns := new(Table), columnsOf[T]()
	for _, c := range columns {
		t.Columns = append(t.Columns, c.name)
	}
	for _, one := range list {
		row := make([]any, len(columns))
		for i, c := range columns {
			row[i] = c.encode(reflect.ValueOf(one).FieldByIndex(c.index))
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// Columns returns the names of the columns, for a result that is sent row by row.
func Columns[T any]() []string { return Encode[T]().Columns }

// Values returns one row of such a result.
func Values[T any](one T) []any { return Encode(one).Rows[0] }

// Decode returns the struct for a row whose columns have the given names.
func Decode[T any](names []string, row []any) (T, error) {
	var one, zero T
	if len(row) != len(names) {
		return zero, fmt.Errorf("a row has %d values for %d columns", len(row), len(names))
	}
	for _, c := range columnsOf[T]() {
		switch i := slices.Index(names, c.name); {
		case i >= 0:
			if err := c.decode(row[i], reflect.ValueOf(&one).Elem().FieldByIndex(c.index)); err != nil {
				return zero, fmt.Errorf("the column %s: %w", c.name, err)
			}
		case !c.optional:
			return zero, fmt.Errorf("the column %s is missing", c.name)
		}
	}
	return one, nil
}
