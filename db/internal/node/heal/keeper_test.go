package heal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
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

// A snapshot that overtakes a repair keeps the copy of the peer only if its rows may exist nowhere else.
func TestSnapshotOvertakesRepair(t *testing.T) {
	const id = 7
	for name, test := range map[string]struct {
		wrong, lacking []model.DatabaseID
		want           string
	}{
		"newer copy":    {wrong: []model.DatabaseID{id}, want: "[own]"},
		"no copy":       {wrong: []model.DatabaseID{id}, lacking: []model.DatabaseID{id}, want: "[copy own]"},
		"other history": {wrong: []model.DatabaseID{id, model.DefaultID}, want: "[copy own]"},
	} {
		n := noteNode(t, t.TempDir())
		history := OpenHistory(n.dir, n.log, time.Now)
		k := NewKeeper(KeeperConfig{Databases: n.databases, Dir: n.dir, History: history, Log: n.log, Volume: n.volume})
		k.donor.Store(2)
		for _, database := range test.wrong {
			history.open(Incident{Database: database, Kind: Diverged})
		}
		old := func(content string) map[model.DatabaseID]files.Generation {
			g := files.Generation{Dir: t.TempDir()}.Next()
			err := errors.Join(os.MkdirAll(g.Path(), 0o700), os.WriteFile(g.File(), []byte(content), 0o600))
			if err != nil {
				t.Fatal(err)
			}
			return map[model.DatabaseID]files.Generation{id: g}
		}
		read := func(path string) string {
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			return string(content)
		}
		k.Replacing(files.Replacement{Cause: files.ByCopy, Old: old("own")})
		k.Replacing(files.Replacement{Cause: files.BySnapshot, Old: old("copy"), Lacking: test.lacking})
		kept, err := filepath.Glob(filepath.Join(n.dir.File(replacedDir), "*"))
		for i, path := range kept {
			kept[i] = read(path)
		}
		if named := read(n.dir.File(history.Incidents()[0].Kept)); fmt.Sprint(kept) != test.want || named != "own" {
			t.Errorf("%s: %v are kept, want %s, and the incident names %q: %v", name, kept, test.want, named, err)
		}
	}
}
