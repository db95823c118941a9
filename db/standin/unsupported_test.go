package standin

import (
	"errors"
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
