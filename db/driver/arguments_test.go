package driver

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func namedValues(args ...any) []driver.NamedValue {
	values := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		values[i] = driver.NamedValue{Ordinal: i + 1, Value: arg}
		if named, is := arg.(sql.NamedArg); is {
			values[i].Name, values[i].Value = named.Name, named.Value
		}
	}
	return values
}

// TestNumberedArguments covers what the comparison with modernc.org/sqlite in testcluster/conformance does not: texts without
// numbers keep SQLite's order, and wrong arguments are errors.
func TestNumberedArguments(t *testing.T) {
	for _, test := range []struct {
		text string
		args []any
		want string
	}{
		{"select ?; select ?, '$1'", []any{1, 2}, "[1 2]"},
		{"select $b, $a", []any{1, 2}, "[1 2]"},
		{"select $2::text, $1::int", []any{1, 2}, "[2 1]"},
		{"select $2", []any{1, 2}, "[2]"},
		{"select $3, $1", []any{1, 2}, "the parameter $3 has no argument"},
		{"select $1; select $1", []any{1}, "[1 1]"},
		{"select $1; select $1", []any{1, 2}, "[1 2]"},
		{"select $1, $2; select ?", []any{1, 2, 3}, "[1 2 3]"},
		{"select $1, :a; select $1", []any{1, 2, sql.Named("a", 3)}, "[1 2 {"},
		{"select $1; select $1", []any{1, 2, 3}, "no parameter takes argument 2"},
		{"select $2, $1; select $1", []any{1, 2, 3}, "no parameter takes argument 3"},
		{"select $1, :b", []any{1, sql.Named("a", 2)}, "the parameter :b has no argument"},
	} {
		values, err := arguments(test.text, namedValues(test.args...))
		got := fmt.Sprint(values)
		if refused, is := errors.AsType[*Error](err); is && refused.Code == codeRange {
			got = refused.Message
		}
		if !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: %s, %v; want %s", test.text, got, err, test.want)
		}
	}
}

// FuzzArguments proves that any text gets only values that were given.
func FuzzArguments(f *testing.F) {
	for _, text := range []string{"select $2, $1", "$99999999999999999999 $1", "?0 $2; ?3 $1::a(b)", "$0 $2"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		values, _ := arguments(text, namedValues(1, 2)) // an error has no values
		for _, value := range values {
			if value != 1 && value != 2 {
				t.Errorf("%q gets %v", text, values)
			}
		}
	})
}

func TestCachedOrders(t *testing.T) {
	for i := range 4 * len(orders) { // so that texts share slots
		text := fmt.Sprintf("SELECT $%d, $%d, %d", 1+i%2, 2-i%2, i)
		for _, from := range []int{10, 20} {
			got, err := arguments(text, namedValues(from, from+1))
			if err != nil || fmt.Sprint(got) != fmt.Sprint([]int{from + i%2, from + 1 - i%2}) {
				t.Fatalf("%s: got %v, %v", text, got, err)
			}
		}
		if got, err := arguments(text, namedValues(1, 2, 3)); err == nil {
			t.Fatalf("%s takes three arguments as %v", text, got)
		}
	}
	long := fmt.Sprintf("SELECT %*s", maxOrderBytes, "$1")
	if _, err := arguments(long, namedValues(1)); err != nil {
		t.Fatal(err)
	}
	for i := range orders {
		if known := orders[i].Load(); known != nil && known.text == long {
			t.Error("a long text is kept")
		}
	}
}
