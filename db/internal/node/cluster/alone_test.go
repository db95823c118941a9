package cluster

import (
	"testing"

	"github.com/rsqld/rsqld/raft"
)

// kinds is a log that begins with the index 1.
type kinds []raft.EntryKind

func (k kinds) Entries(first, _ raft.Index, _ int) ([]raft.Entry, error) {
	return []raft.Entry{{Kind: k[first-1]}}, nil
}

func TestLastChange(t *testing.T) {
	log := kinds{raft.EntryConfiguration, raft.EntryNoop, raft.EntryCommand, raft.EntryNoop, raft.EntryNoop}
	for applied, want := range []raft.Index{3, 3, 3, 3, 4, 5} {
		if got := lastChange(log, raft.Index(applied), 5); got != want {
			t.Errorf("with %d applied entries: got %d, want %d", applied, got, want)
		}
	}
}
