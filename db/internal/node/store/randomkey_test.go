package store

import (
	"testing"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
)

// No half of a key is used twice, and a script loses the key of its trial if the cluster has returned to version 4.
func TestRandomize(t *testing.T) {
	s := new(commandpb.Script)
	c := &commandpb.Command{Body: &commandpb.Command_Script{Script: s}}
	halves := map[uint64]bool{}
	for range 200 {
		Randomize(c, 5)
		halves[s.KeyLow], halves[s.KeyHigh] = true, true
	}
	if format := command.LeastVersion(c); len(halves) != 400 || format != 4 {
		t.Errorf("200 keys have %d different halves, and need format %d", len(halves), format)
	}
	Randomize(c, 4)
	if format := command.LeastVersion(c); format != 1 {
		t.Errorf("a script of execution version 4 needs format %d", format)
	}
}
