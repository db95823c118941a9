package model

import (
	"testing"

	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The statements of a text take their arguments without copying them, or those that are left.
func TestSplittingArgumentsIsLinear(t *testing.T) {
	s := new(sqlpb.Statement)
	for i := range int64(10_000) {
		s.Args = wire.AppendInteger(s.Args, i)
	}
	parameters := make([]string, 2)
	taken := 0
	work := testing.AllocsPerRun(1, func() {
		args := NewArguments(s)
		for len(args.positional) > 0 {
			row, err := args.Take(parameters, len(args.positional) < 5)
			if err != nil {
				t.Fatal(err)
			}
			taken += len(row)
		}
	})
	if work > 0 || taken != 2*len(s.Args) {
		t.Errorf("%v allocations, %d of %d bytes taken", work, taken, 2*len(s.Args))
	}
}
