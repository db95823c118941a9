package wire

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"
)

// timeLayout is the format in which a [time.Time] is bound: text in UTC, in the format of CURRENT_TIMESTAMP and with up to
// nine digits of the fraction. Such texts are equal if the times are equal, and sort by time.
const timeLayout = "2006-01-02 15:04:05.999999999"

// ErrValue is wrapped by errors about an argument for which SQLite has no storage class.
var ErrValue = errors.New("cannot be bound")

// ToValue converts an argument of a Go program to a type that [AppendRow] accepts: nil, int64, float64, string or
// []byte. It accepts nil, integers that fit into an int64, floats, bool (as 0 and 1), string, []byte (nil is NULL),
// [time.Time] (in timeLayout), named types of these, and pointers to them (nil is NULL). It does not copy a []byte.
// Errors wrap [ErrValue].
func ToValue(v any) (any, error) {
	switch v := v.(type) {
	case nil, int64, float64, string:
		return v, nil
	case []byte:
		if v == nil {
			return nil, nil
		}
		return v, nil
	case time.Time:
		if v = v.UTC(); v.Year() < 0 || v.Year() > 9999 {
			return nil, fmt.Errorf("a time in the year %d %w: SQLite's dates have years from 0 to 9999", v.Year(), ErrValue)
		}
		return v.Format(timeLayout), nil
	case bool:
		if v {
			return int64(1), nil
		}
		return int64(0), nil
	}
	return toValue(reflect.ValueOf(v))
}

// toValue converts a named type or a pointer by its kind.
func toValue(v reflect.Value) (any, error) {
	switch {
	case v.Kind() == reflect.Pointer && v.IsNil():
		return nil, nil
	case v.Kind() == reflect.Pointer:
		return ToValue(v.Elem().Interface())
	case v.CanInt():
		return v.Int(), nil
	case v.CanUint() && v.Uint() > math.MaxInt64:
		return nil, fmt.Errorf("%d %w: the largest integer in SQLite is %d", v.Uint(), ErrValue, int64(math.MaxInt64))
	case v.CanUint():
		return int64(v.Uint()), nil
	case v.CanFloat():
		return v.Float(), nil
	case v.Kind() == reflect.String:
		return v.String(), nil
	case v.Kind() == reflect.Bool:
		return ToValue(v.Bool())
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return ToValue(v.Bytes())
	}
	return nil, fmt.Errorf("a %s %w: SQLite stores NULL, integers, reals, text and blobs", v.Type(), ErrValue)
}
