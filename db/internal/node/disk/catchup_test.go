package disk

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// Each step is an observation of one peer. The limit of the log is the number of the second.
func TestCatchUps(t *testing.T) {
	receives := func(installed int) []raft.PeerStatus {
		return []raft.PeerStatus{{ID: 4, State: "snapshot", Snapshots: installed}}
	}
	follows := func(installed int) []raft.PeerStatus {
		return []raft.PeerStatus{{ID: 4, State: "replicate", Snapshots: installed, Alive: true}}
	}
	away := []raft.PeerStatus{{ID: 4, State: "stranded", Snapshots: 1}}
	gone := []raft.PeerStatus{{ID: 4, State: "probe", Snapshots: 1, SinceAck: 3000}}
	var c CatchUps
	for _, step := range []struct {
		name    string
		second  int64
		peers   []raft.PeerStatus
		isAny   bool
		repeats []Repeat
		isNew   bool
	}{
		{"it needs no snapshot", 0, follows(0), false, nil, false},
		{"the first snapshot", 1, receives(0), true, nil, false},
		{"its answer precedes the end of the transfer", 2, follows(0), true, nil, false},
		{"the entries after the snapshot", 100, follows(1), true, nil, false},
		{"it stays away", 130, away, false, nil, false},
		{"the second snapshot", 131, receives(1), true, []Repeat{{4, 2, 131}}, true},
		{"the transfer fails", 132, away, true, []Repeat{{4, 2, 131}}, false},
		{"it is repeated", 133, receives(1), true, []Repeat{{4, 2, 131}}, false},
		{"it has ended", 134, follows(2), true, []Repeat{{4, 2, 131}}, false},
		{"transfers between two observations", 135, follows(4), true, []Repeat{{4, 4, 135}}, true},
		{"it has caught up", 165, follows(0), false, nil, false},
		{"a later repeat", 166, receives(1), true, []Repeat{{4, 2, 166}}, true},
		{"it is removed, or this node does not lead", 196, nil, false, nil, false},
		{"it is silent for 30 s after a snapshot", 200, gone, false, nil, false},
		{"its absence causes the next one", 201, receives(1), true, nil, false},
		{"the limit causes a third", 202, receives(2), true, []Repeat{{4, 2, 202}}, true},
		{"it has caught up again", 232, follows(0), false, nil, false},
		{"its absence is forgotten", 233, receives(1), true, []Repeat{{4, 2, 233}}, true},
	} {
		now := time.Unix(step.second, 0)
		var wantBegun []Repeat
		if step.isNew {
			wantBegun = step.repeats
		}
		begun := c.Observe(now, step.peers, step.second)
		if c.IsAny(now) != step.isAny || !slices.Equal(c.Repeats(), step.repeats) || !slices.Equal(begun, wantBegun) {
			t.Errorf("%s: IsAny is %t, the repeats are %v, and the new ones %v",
				step.name, c.IsAny(now), c.Repeats(), begun)
		}
	}
}

// Any flag above the size in the warning raises the limit.
func TestWarningRoundsUp(t *testing.T) {
	for limit, size := range map[int64]string{1: " 1MiB ", 4 << 30: " 4096MiB ", 20<<30 + 1: " 20481MiB "} {
		text, remedy := Repeat{Limit: limit}.Warning("n4")
		if !strings.Contains(text, size) || !strings.Contains(remedy, size) {
			t.Errorf("with a limit of %d: %s; %s", limit, text, remedy)
		}
	}
}
