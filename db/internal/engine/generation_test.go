package engine

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/raft/wal"
)

// journal records the order in which names are changed and files are synced.
type journal struct {
	wal.Files
	events []string
}

type journalFile struct {
	wal.File
	synced func()
}

func (j *journal) note(what, path string) {
	j.events = append(j.events, what+" "+filepath.Base(path))
}

func (j *journal) Open(name string, flag int) (wal.File, error) {
	file, err := j.Files.Open(name, flag)
	return journalFile{file, func() { j.note("sync", name) }}, err
}

func (f journalFile) Sync() error {
	f.synced()
	return f.File.Sync()
}

func (j *journal) Rename(old, new string) error {
	j.note("rename", new)
	return j.Files.Rename(old, new)
}

func (j *journal) SyncDir(dir string) error {
	j.note("sync", dir)
	return j.Files.SyncDir(dir)
}

// The pointer is renamed only after the generation's file, the directory entries and the content of the pointer are
// durable. When commit returns, the pointer is durable too, because the log is truncated afterwards.
func TestGenerationIsDurableBeforeItIsNamed(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "db")
	g := files.Generation{Dir: dir, Number: 7}
	mustWrite(t, g.File(), []byte("content"))
	disk := &journal{Files: wal.OS()}
	if err := g.Commit(disk); err != nil {
		t.Fatal(err)
	}
	named := slices.Index(disk.events, "rename "+files.CurrentName)
	if named < 0 {
		t.Fatalf("nothing names it: %v", disk.events)
	}
	before, after := disk.events[:named], disk.events[named:]
	for _, event := range []string{"sync " + files.FileName, "sync 7", "sync db", "sync " + files.CurrentName + ".new"} {
		if !slices.Contains(before, event) {
			t.Errorf("no %q before the pointer names it: %v", event, disk.events)
		}
	}
	if !slices.Contains(after, "sync db") {
		t.Errorf("the pointer is not durable: %v", disk.events)
	}
	if found, isNew, err := files.FindGeneration(dir); err != nil || isNew || found.Number != 7 {
		t.Errorf("found %v, new: %v, %v", found, isNew, err)
	}
}
