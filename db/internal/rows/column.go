package rows

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// column is a field of a struct with its tag.
type column struct {
	name                 string
	index                []int
	optional, null, json bool
}

func columnsOf[T any]() (columns []column) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if tag, has := field.Tag.Lookup("column"); has {
			words := strings.Split(tag, ",")
			option := func(name string) bool { return slices.Contains(words[1:], name) }
			columns = append(columns, column{words[0], field.Index, option("optional"), option("null"), option("json")})
		}
	}
	return columns
}

// encode returns the value of a field. It panics if the struct is declared wrongly.
func (c column) encode(field reflect.Value) any {
	if field.IsZero() && (c.null || field.Kind() == reflect.Pointer) {
		return nil
	}
	if c.json {
		text, err := json.Marshal(field.Interface())
		if err != nil {
			panic(fmt.Sprintf("the column %s: %v", c.name, err))
		}
		return string(text)
	}
	switch field = reflect.Indirect(field); {
	case field.CanInt():
		return field.Int()
	case field.CanUint():
		return int64(field.Uint())
	case field.CanFloat():
		return field.Float()
	case field.Kind() == reflect.String:
		return field.String()
	case field.Kind() != reflect.Bool:
		return field.Bytes()
	case field.Bool():
		return int64(1)
	}
	return int64(0)
}

// decode stores a value in a field that is still zero.
func (c column) decode(value any, field reflect.Value) error {
	isPointer := field.Kind() == reflect.Pointer
	if value == nil && (c.null || isPointer) {
		return nil
	}
	if text, is := value.(string); is && c.json {
		return json.Unmarshal([]byte(text), field.Addr().Interface())
	}
	if isPointer {
		field.Set(reflect.New(field.Type().Elem()))
		field = field.Elem()
	}
	number, isInteger := value.(int64)
	fraction, isReal := value.(float64)
	text, isText := value.(string)
	blob, isBlob := value.([]byte)
	switch {
	case isInteger && field.CanInt() && !field.OverflowInt(number):
		field.SetInt(number)
	case isInteger && field.CanUint() && !field.OverflowUint(uint64(number)):
		field.SetUint(uint64(number))
	case isInteger && field.Kind() == reflect.Bool && (number == 0 || number == 1):
		field.SetBool(number == 1)
	case isReal && field.CanFloat():
		field.SetFloat(fraction)
	case isText && field.Kind() == reflect.String:
		field.SetString(text)
	case isBlob && field.Type() == reflect.TypeFor[[]byte]():
		field.SetBytes(bytes.Clone(blob)) // it belongs to a frame
	default:
		return fmt.Errorf("a value of type %T does not fit into %v", value, field.Type()) // it may be a secret
	}
	return nil
}
