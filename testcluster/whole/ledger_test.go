package whole

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// The ledger finds each way in which the rows can contradict an answer.
func TestLedgerFindsWrongRows(t *testing.T) {
	both, names := map[string]found{"a": {1, 7}, "b": {1, 8}}, []string{"a", "b"}
	for _, c := range []struct {
		write write
		there map[string]found
		want  string
	}{
		{write{id: 7}, both, ""},
		{write{err: driver.ErrOutcomeUnknown}, nil, ""},
		{write{}, map[string]found{"a": {2, 7}, "b": {2, 8}}, "times"},
		{write{}, map[string]found{"a": {1, 7}}, "only a part"},
		{write{}, nil, "does not exist"},
		{write{id: 9}, both, "the ID 7, not 9"},
		{write{err: errors.New("refused")}, both, "it exists"},
		{write{after: new(write)}, both, "without the previous"},
	} {
		c.write.names = names
		if got := c.write.compare(c.there); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%v with the rows %v: %q, want %q", &c.write, c.there, got, c.want)
		}
	}
}

// A write with an unknown outcome may be late, unless its own client has had a later write acknowledged.
func TestLedgerFindsLateWrite(t *testing.T) {
	unknown := &write{kind: kindSingle, names: []string{"a"}, err: driver.ErrOutcomeUnknown}
	for name, c := range map[string]struct {
		row  found
		next write
		want *write
	}{
		"absent":         {found{}, write{kind: kindSingle}, nil},
		"in order":       {found{1, 7}, write{kind: kindSingle}, nil},
		"late":           {found{1, 9}, write{kind: kindSingle}, unknown},
		"another client": {found{1, 9}, write{kind: kindSingle, client: "other"}, nil},
		"both unknown":   {found{1, 9}, write{kind: kindSingle, err: driver.ErrOutcomeUnknown}, nil},
		"concurrent":     {found{1, 9}, write{kind: kindConcurrent}, nil},
	} {
		c.next.names = []string{"b"}
		if got, _ := findLate([]*write{unknown, &c.next}, map[string]found{"a": c.row, "b": {1, 8}}); got != c.want {
			t.Errorf("%s: the late write is %v, want %v", name, got, c.want)
		}
	}
}
