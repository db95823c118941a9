package standin

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// A program with its own uuid() can use that name for its tables, and never gets the function of the nodes instead.
func TestOwnUUIDFunction(t *testing.T) {
	var c Conn
	RegisterFunction(&c, "UUID")
	for statement, want := range map[string]error{
		"create table uuid(uuid text)":           nil,
		"insert into uuid(uuid) values(uuid7())": nil,
		"select uuid()":                          errors.ErrUnsupported,
		"create table t(id default (uuid()))":    errors.ErrUnsupported,
	} {
		if err := c.check(statement); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", statement, err, want)
		}
	}
}

// Only the listed functions are replaced, and never a collation with the same name.
func TestBuiltinFunctions(t *testing.T) {
	const operator, call, other = "select a regexp 'x'", "select REGEXP('x', a)", "select uuid()"
	const collation = "select a collate regexp"
	for list, accepted := range map[string][]string{
		"": nil, "regex": nil, "regexp": {operator, call}, "uuid": {other}, " UUID , RegExp": {operator, call, other},
	} {
		t.Setenv("RSQLD_BUILTIN_FUNCTIONS", list)
		var c Conn
		RegisterFunction(&c, "Regexp")
		RegisterFunction(&c, "uuid")
		RegisterCollation(&c, "regexp")
		for _, statement := range []string{operator, call, other, collation} {
			err := c.check(statement)
			if slices.Contains(accepted, statement) == errors.Is(err, errors.ErrUnsupported) {
				t.Errorf("with %q, %s returns %v", list, statement, err)
			}
			wantsAdvice := statement == operator || statement == call
			if err != nil && strings.Contains(err.Error(), "RSQLD_BUILTIN_FUNCTIONS=regexp") != wantsAdvice {
				t.Errorf("%s has the wrong advice: %v", statement, err)
			}
		}
	}
}
