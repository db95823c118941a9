package sim

import (
	"testing"

	"github.com/rsqld/rsqld/raft"
)

// TestAtlas proves that May permits damage to an index only on a minority of every set of voters, and never with one or
// two voters, until a node has healed.
func TestAtlas(t *testing.T) {
	from := func(first raft.Index) raft.Range { return raft.Range{First: first, Last: Everything.Last} }
	for _, voters := range [][]raft.ID{{1}, {1, 2}} {
		if NewAtlas(voters...).May(1, from(5)) {
			t.Errorf("a node of %v may be damaged", voters)
		}
	}
	a := NewAtlas(1, 2, 3)
	a.Damaged(1, raft.Range{First: 10, Last: 20})
	for _, c := range []struct {
		node raft.ID
		r    raft.Range
		want bool
	}{
		{1, raft.Range{First: 5, Last: 15}, true},
		{2, raft.Range{First: 1, Last: 9}, true},
		{2, raft.Range{First: 1, Last: 10}, false},
		{2, from(15), false},
		{2, from(21), true},
		{3, from(20), false},
		{3, raft.Range{}, true},
		{4, from(1), true}, // not a voter: all damage is permitted
	} {
		if got := a.May(c.node, c.r); got != c.want {
			t.Errorf("may %d lose %s: %v, want %v", c.node, c.r, got, c.want)
		}
	}
	a.Damaged(4, from(1))
	if a.SetVoters([]raft.ID{1, 2, 3}, []raft.ID{1, 3, 4}) {
		t.Error("two of three voters may have damage at the same index")
	}
	a.Healed(4)
	if !a.SetVoters([]raft.ID{1, 2, 3}, []raft.ID{1, 2, 3, 4, 5}) || a.May(2, from(1)) {
		t.Error("the smaller set of voters is ignored")
	}
	a.Healed(1)
	if !a.May(2, from(1)) || a.Lost(1) != nil {
		t.Error("a healed node is still recorded")
	}
	defer func() {
		if recover() == nil {
			t.Error("damage beyond the limit is accepted")
		}
	}()
	a.Damaged(2, from(1))
	a.Damaged(3, from(1))
}

// TestLostBy proves that damage to a segment loses its entries and all later ones, and damage to another file loses all
// entries.
func TestLostBy(t *testing.T) {
	for name, first := range map[string]raft.Index{
		"wal/000000000000001f-0000000000000002.wal": 31,
		"wal/0000000000000001-0000000000000000.wal": 1,
		"wal/spare":    1,
		"snapshot/123": 1,
	} {
		if got := LostBy(name); got.First != first || got.Last != Everything.Last {
			t.Errorf("damage to %s loses %s, want all entries from %d", name, got, first)
		}
	}
}
