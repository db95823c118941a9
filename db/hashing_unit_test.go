package db

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/raft"
)

// A node reports immediately that it will have no hash if it is quarantined or had applied the entry before the
// verification was known to it. Otherwise it reports its progress.
func TestHashing(t *testing.T) {
	n := openUnit(t)
	type progress struct {
		hash, why     string
		rows, applied int64
	}
	ask := func(id string, index raft.Index) progress {
		t.Helper()
		h, failed := n.verifier.Progress(t.Context(), id, index)
		if failed != nil {
			t.Fatal(failed)
		}
		return progress{hash: h[0].(string), rows: h[1].(int64), applied: h[2].(int64), why: h[4].(string)}
	}
	applied := n.databases.Applied()
	if h := ask("0102030405060708", applied); !strings.Contains(h.why, "verify again") || h.hash != "" {
		t.Errorf("a verification from before the start: %+v", h)
	}
	if h := ask("0102030405060708", applied+100); h.hash+h.why != "" || h.rows != -1 || h.applied < int64(applied) {
		t.Errorf("an entry that is not applied yet: %+v", h)
	}
	if _, failed := n.verifier.Progress(t.Context(), "no digits", 1); failed == nil {
		t.Error("an invalid ID is accepted")
	}
	n.databases.Quarantine(n.databases.Chain(), datadir.Quarantine{Index: 1, Mine: "0a"})
	if h := ask("0102030405060708", applied+100); !strings.Contains(h.why, "quarantined") || !strings.Contains(h.why, "unknown which node is right") {
		t.Errorf("a quarantined node: %+v", h)
	}
}
