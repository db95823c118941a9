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
