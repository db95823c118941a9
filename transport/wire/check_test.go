package wire

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TestCheckArguments proves which arguments of a statement are malformed, and that the error contains the reason.
func TestCheckArguments(t *testing.T) {
	row := AppendRow(nil, []any{nil, int64(1), "text"})
	for name, test := range map[string]struct {
		s    *sqlpb.Statement
		says string // empty if the arguments are valid
	}{
		"nothing":       {nil, ""},
		"none":          {&sqlpb.Statement{Sql: "select ?"}, ""},
		"positional":    {&sqlpb.Statement{Args: row}, ""},
		"some named":    {&sqlpb.Statement{Args: row, Names: []string{"a", "b"}}, ""},
		"all named":     {&sqlpb.Statement{Args: row, Names: []string{"a", "b", "a"}}, ""},
		"name too many": {&sqlpb.Statement{Args: row, Names: []string{"a", "b", "c", "d"}}, "4 names for 3 values"},
		"empty name":    {&sqlpb.Statement{Args: row, Names: []string{"a", ""}}, "name 2 is empty"},
		"cut off":       {&sqlpb.Statement{Args: row[:len(row)-1]}, "value 3 is incomplete text or an incomplete blob"},
		"unknown class": {&sqlpb.Statement{Args: []byte{0, 9}}, "value 2 is of the unknown class 9"},
	} {
		err := CheckArguments(test.s)
		if (err == nil) != (test.says == "") || err != nil && (!errors.Is(err, errArguments) || !strings.Contains(err.Error(), test.says)) {
			t.Errorf("%s: got %v, want %q", name, err, test.says)
		}
	}
}
