package heal

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// A repair keeps the node's own file, and not the copies of its failed attempts. The next repair keeps a file again.
func TestRepairKeepsOneFile(t *testing.T) {
	n := noteNode(t, t.TempDir())
	k := NewKeeper(KeeperConfig{
		Databases: n.databases, Dir: n.dir, History: OpenHistory(n.dir, n.log, time.Now), Log: n.log, Volume: n.volume,
	})
	k.donor.Store(2)
	const id = 7
	g := files.Generation{Dir: t.TempDir()}
	for repair := range 2 {
		k.History.open(Incident{Database: id, Kind: Damaged})
		for range 3 {
			g = g.Next()
			if err := errors.Join(os.MkdirAll(g.Path(), 0o700), os.WriteFile(g.File(), []byte{1}, 0o600)); err != nil {
				t.Fatal(err)
			}
			k.Replacing(files.Replacement{Cause: files.ByCopy, Old: map[model.DatabaseID]files.Generation{id: g}})
		}
		if kept, err := os.ReadDir(n.dir.File(replacedDir)); len(kept) != repair+1 {
			t.Fatalf("%d repairs have kept %v: %v", repair+1, kept, err)
		}
		k.History.change(func(r *records) { r.openOf(id).Repaired = 1 })
	}
}
