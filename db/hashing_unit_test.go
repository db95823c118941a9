package db

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/node/verify"
	"github.com/rsqld/rsqld/raft"
)

// A node reports immediately that it will have no hash if it is quarantined or had applied the entry before the
// verification was known to it. Otherwise it reports its progress.
func TestHashing(t *testing.T) {
	n := openUnit(t)
	ask := func(id string, index raft.Index) verify.Hashing {
		t.Helper()
		h, failed := n.verifier.Progress(t.Context(), id, index)
		if failed != nil {
			t.Fatal(failed)
		}
		return h
	}
	applied := n.databases.Applied()
	if h := ask("0102030405060708", applied); !strings.Contains(h.Why, "verify again") || h.Hash != "" {
		t.Errorf("a verification from before the start: %+v", h)
	}
	if h := ask("0102030405060708", applied+100); h.Hash+h.Why != "" || h.Rows != -1 || h.Applied < int64(applied) {
		t.Errorf("an entry that is not applied yet: %+v", h)
	}
	if _, failed := n.verifier.Progress(t.Context(), "no digits", 1); failed == nil {
		t.Error("an invalid ID is accepted")
	}
	n.databases.Quarantine(n.databases.Chain(), datadir.Quarantine{Index: 1, Mine: "0a"})
	if h := ask("0102030405060708", applied+100); !strings.Contains(h.Why, "quarantined") || !strings.Contains(h.Why, "unknown which node is right") {
		t.Errorf("a quarantined node: %+v", h)
	}
}
