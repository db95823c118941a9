package sqlite

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// Direct reads return what those of SQLite return, in any order and beside writes. The checkpoint at the end of their
// connection keeps the later commits.
func TestBypassCache(t *testing.T) {
	path, random := tempFile(t), rand.New(rand.NewPCG(*frozenSeed, 0))
	writer := mustOpen(t, path, WriterOptions(NewClock()))
	mustExec(t, writer, "CREATE TABLE t(id INTEGER PRIMARY KEY, b)")
	write := func() {
		mustExec(t, writer, fmt.Sprintf("REPLACE INTO t VALUES (%d, randomblob(%d))", random.IntN(99), random.IntN(40000)))
	}
	for i := range 200 {
		if write(); i == 150 {
			checkpoint(t, writer, CheckpointPassive)
		}
	}
	direct, cached := mustOpen(t, path, CheckpointOptions()), mustOpen(t, path, CheckpointOptions())
	for _, c := range []*Conn{direct, cached} {
		mustExec(t, c, "BEGIN")
		ask(t, c, "PRAGMA schema_version")
	}
	if err := direct.BypassCache(); err != nil {
		t.Fatal(err)
	}
	for i, id := range random.Perm(99) {
		query := fmt.Sprint("SELECT quote(max(b)) FROM t WHERE id = ", id)
		if ask(t, direct, query) != ask(t, cached, query) {
			t.Fatalf("row %d differs", id)
		}
		if write(); i == 50 {
			checkpoint(t, writer, CheckpointPassive)
		}
	}
	const all = "SELECT group_concat(hex(b)) FROM t"
	want := ask(t, writer, all)
	for _, c := range []*Conn{writer, cached, direct} {
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if ask(t, mustOpen(t, path, CheckpointOptions()), all) != want {
		t.Error("the last checkpoint has changed rows")
	}
}
