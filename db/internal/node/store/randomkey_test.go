package store

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
)

// No half of a key is used twice.
func TestRandomize(t *testing.T) {
	s := new(commandpb.Script)
	c := &commandpb.Command{Body: &commandpb.Command_Script{Script: s}}
	halves := map[uint64]bool{}
	for range 200 {
		Randomize(c)
		halves[s.KeyLow], halves[s.KeyHigh] = true, true
	}
	if format := command.LeastVersion(c); len(halves) != 400 || format != 4 {
		t.Errorf("200 keys have %d different halves, and need format %d", len(halves), format)
	}
}
