package previous

import (
	"bytes"
	"encoding/json"
	"go/format"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/sqlite"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestVersions(t *testing.T) {
	versions := Versions()
	if len(versions) != db.NewestExecution-1 {
		t.Fatalf("the versions are %v, want all from 2 on", versions)
	}
	for i, v := range versions {
		check(t, v.Library.SelfTest())
		if v.Number != uint32(2+i) || (v.Library == sqlite.Newest) != (v.Number > lastVersion) {
			t.Errorf("version %d has the wrong place or library", v.Number)
		}
	}
}

func TestTableIsGenerated(t *testing.T) {
	for _, suffix := range []string{".go", "_unix.go", "_windows.go"} {
		want, err := exec.Command("sed", "-f", "table.sed", "../sqlite/newest"+suffix).Output()
		check(t, err)
		want, err = format.Source(want)
		check(t, err)
		got, err := os.ReadFile("table" + suffix)
		check(t, err)
		if !bytes.Equal(got, want) {
			t.Errorf("table%s is outdated: run go generate", suffix)
		}
	}
}

// TestEngine runs the short tests of the packages that compute results, with this library in place of the newest one.
func TestEngine(t *testing.T) {
	source, err := os.ReadFile("testdata/swap.go.txt")
	check(t, err)
	dir, added := t.TempDir(), make(map[string]string)
	args := []string{"test", "-short", "-vet=off", "-overlay", filepath.Join(dir, "overlay.json")}
	for _, pkg := range []string{"engine", "engine/writer", "engine/txn"} {
		name := filepath.Base(pkg)
		place, err := filepath.Abs("../internal/" + pkg + "/swap_test.go")
		check(t, err)
		added[place] = filepath.Join(dir, name+".go")
		check(t, os.WriteFile(added[place], bytes.Replace(source, []byte("NAME"), []byte(name), 1), 0o600))
		args = append(args, "github.com/rsqld/rsqld/db/internal/"+pkg)
	}
	overlay, err := json.Marshal(map[string]any{"Replace": added})
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600))
	out, err := exec.Command("go", append(args, "-previous")...).CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
