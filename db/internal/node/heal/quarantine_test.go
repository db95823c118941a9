package heal

import (
	"errors"
	"log/slog"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/raft"
)

// noteNode returns a node that consists only of a directory and a database.
func noteNode(t *testing.T, path string) *Quarantine {
	t.Helper()
	dir, err := datadir.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	qt := &Quarantine{dir: dir, volume: disk.NewVolume(disk.VolumeConfig{Dir: dir}), log: slog.New(slog.NewTextHandler(t.Output(), nil))}
	if qt.databases, err = engine.OpenSet(engine.Config{Dir: dir.File("db"), Logger: qt.log}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(qt.databases.Close(), qt.dir.Close()); err != nil {
			t.Error(err)
		}
	})
	return qt
}

func (qt *Quarantine) hasNote(t *testing.T) bool {
	t.Helper()
	_, err := os.Stat(qt.dir.File(datadir.QuarantineFile))
	return err == nil
}

// apply applies entries, which extend the result chain.
func apply(t *testing.T, qt *Quarantine, entries ...raft.Entry) {
	t.Helper()
	if _, err := qt.databases.Apply(entries); err != nil {
		t.Fatal(err)
	}
}

func empty(index raft.Index) raft.Entry {
	return raft.Entry{ID: raft.EntryID{Index: index, Term: 1}, Kind: raft.EntryNoop}
}

// A restart restores a quarantine with the nodes that may send a snapshot. The file remains until the database is
// replaced.
func TestQuarantineIsRecalled(t *testing.T) {
	path := t.TempDir()
	q := datadir.Quarantine{Index: 1, Mine: "0a", Others: "0b", Sound: []raft.ID{2, 3}, Generation: "1"}
	t.Run("first run", func(t *testing.T) {
		qt := noteNode(t, path)
		if qt.removeQuarantineFile() {
			t.Error("a quarantine ended although none existed")
		}
		apply(t, qt, empty(1))
		if !qt.enter(qt.databases.Chain(), q) || qt.removeQuarantineFile() || !qt.hasNote(t) {
			t.Error("the quarantine file is missing")
		}
	})
	qt := noteNode(t, path)
	qt.Restore()
	var got datadir.Quarantine
	if !errors.As(qt.databases.Quarantined(), &got) || !reflect.DeepEqual(got, q) {
		t.Errorf("recalled %+v, it was %+v", got, q)
	}
	if qt.removeQuarantineFile() || !qt.hasNote(t) {
		t.Error("the file was removed, but the database is quarantined")
	}
	if _, err := qt.databases.Apply([]raft.Entry{empty(2)}); !errors.Is(err, engine.ErrQuarantined) {
		t.Errorf("applying ended with %v", err)
	}
}

// A node keeps rows that are newer than those which it has compared with the voters. After it has dropped its rows, a
// restart does not serve the empty database.
func TestDroppedRowsAreRecalled(t *testing.T) {
	path := t.TempDir()
	t.Run("first run", func(t *testing.T) {
		qt := noteNode(t, path)
		apply(t, qt, empty(1), empty(2))
		if err := qt.dropRows(1); err == nil || qt.hasDroppedRows() || qt.hasNote(t) {
			t.Errorf("newer rows are not kept: %v", err)
		}
		if err := qt.dropRows(2); err != nil || !qt.hasDroppedRows() {
			t.Errorf("the rows are not dropped: %v", err)
		}
	})
	qt := noteNode(t, path)
	if qt.Restore(); !qt.hasDroppedRows() {
		t.Errorf("the quarantine after a restart is %v", qt.databases.Quarantined())
	}
}

// A chain that was found in a database that a snapshot has since replaced does not quarantine the new database. The new
// database has another chain at that index, or none.
func TestQuarantineOfAReplacedDatabase(t *testing.T) {
	qt := noteNode(t, t.TempDir())
	apply(t, qt, empty(1), empty(2))
	for _, found := range []model.Chain{{Index: 2, Hash: qt.databases.Chain().Hash + 1}, {Index: 3, Hash: 1}} {
		if qt.enter(found, datadir.Quarantine{Index: found.Index}) || qt.databases.Quarantined() != nil || qt.hasNote(t) {
			t.Errorf("quarantined for %+v, the chain is %+v", found, qt.databases.Chain())
		}
	}
	before, _ := qt.databases.ChainAt(1)
	if !qt.enter(before, datadir.Quarantine{Index: 1}) {
		t.Error("an earlier chain of this database does not quarantine it")
	}
}

// An unreadable quarantine file also quarantines the database, and any voter that is not quarantined may send a
// snapshot. An incomplete temporary file has no effect.
func TestUnreadableNote(t *testing.T) {
	for name, spoil := range map[string]func(file string) error{
		"torn":      func(file string) error { return os.WriteFile(file, []byte(`{"ind`), 0o600) },
		"empty":     func(file string) error { return os.WriteFile(file, nil, 0o600) },
		"no reason": func(file string) error { return os.WriteFile(file, []byte("{}"), 0o600) },
		"zeroes":    func(file string) error { return os.WriteFile(file, make([]byte, 100), 0o600) },
		"no file":   func(file string) error { return os.Mkdir(file, 0o700) },
	} {
		t.Run(name, func(t *testing.T) {
			qt := noteNode(t, t.TempDir())
			if err := spoil(qt.dir.File(datadir.QuarantineFile)); err != nil {
				t.Fatal(err)
			}
			qt.Restore()
			var q datadir.Quarantine
			if err := qt.databases.Quarantined(); !errors.As(err, &q) || !strings.Contains(err.Error(), "cannot be read") {
				t.Fatalf("quarantined: %v", err)
			}
			if donors := q.Donors([]raft.ID{1, 2, 3}); len(donors) != 3 {
				t.Errorf("donors %v", donors)
			}
			replaceDatabase(t, qt, empty(1))
			if !qt.removeQuarantineFile() || qt.hasNote(t) {
				t.Error("a snapshot has not ended the quarantine")
			}
		})
	}
	qt := noteNode(t, t.TempDir())
	if err := os.WriteFile(qt.dir.File(datadir.QuarantineFile+".new"), []byte(`{"ind`), 0o600); err != nil {
		t.Fatal(err)
	}
	qt.Restore()
	if err := qt.databases.Quarantined(); err != nil {
		t.Error(err)
	}
}

// replaceDatabase installs a snapshot of another node that has applied entries.
func replaceDatabase(t *testing.T, qt *Quarantine, entries ...raft.Entry) {
	t.Helper()
	source := noteNode(t, t.TempDir())
	apply(t, source, entries...)
	image, err := source.databases.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(qt.databases.Restore(image.Meta(), image), image.Close()); err != nil {
		t.Fatal(err)
	}
}

// The end of a quarantine does not remove the file of the next one, even if the healer checks while the new quarantine
// begins.
func TestNewQuarantineKeepsItsNote(t *testing.T) {
	qt := noteNode(t, t.TempDir())
	apply(t, qt, empty(1))
	for round := range 5 {
		if !qt.enter(qt.databases.Chain(), datadir.Quarantine{Index: 1, Mine: "0a"}) {
			t.Fatal("the database is not quarantined")
		}
		replaceDatabase(t, qt, empty(1), empty(2), empty(3)) // the file of the first quarantine still exists
		chain := qt.databases.Chain()
		content := &blockedImage{began: make(chan struct{}), free: make(chan struct{})}
		var all sync.WaitGroup
		all.Go(func() { // delays the quarantine in the engine
			if err := qt.databases.Restore(raft.SnapshotMeta{Size: 1}, content); err == nil {
				t.Error("a snapshot without content was installed")
			}
		})
		<-content.began
		all.Go(func() {
			if !qt.enter(chain, datadir.Quarantine{Index: chain.Index, Mine: hexChain(chain.Hash)}) {
				t.Error("the new database is not quarantined")
			}
		})
		for qt.noted.mu.TryLock() { // until enter holds the lock
			qt.noted.mu.Unlock()
			runtime.Gosched()
		}
		looking := make(chan struct{})
		all.Go(func() {
			close(looking)
			qt.removeQuarantineFile()
		})
		<-looking
		for range 100 { // removeQuarantineFile may run before or after the quarantine
			runtime.Gosched()
		}
		close(content.free)
		all.Wait()
		if qt.databases.Quarantined() == nil || !qt.hasNote(t) {
			t.Fatalf("round %d: quarantined: %v; the file exists: %v", round, qt.databases.Quarantined(), qt.hasNote(t))
		}
		replaceDatabase(t, qt, empty(1))
		if !qt.removeQuarantineFile() || qt.hasNote(t) {
			t.Fatalf("round %d: the file of an ended quarantine still exists", round)
		}
	}
}

// A node that stopped after a snapshot had replaced its database, but before the quarantine file was removed, is not
// quarantined after a restart.
func TestNoteOfAReplacedDatabase(t *testing.T) {
	path := t.TempDir()
	t.Run("first run", func(t *testing.T) {
		qt := noteNode(t, path)
		apply(t, qt, empty(1))
		if !qt.enter(qt.databases.Chain(), datadir.Quarantine{Index: 1, Mine: "0a"}) {
			t.Fatal("the database is not quarantined")
		}
		replaceDatabase(t, qt, empty(1), empty(2))
	})
	qt := noteNode(t, path)
	if !qt.hasNote(t) {
		t.Fatal("the file is missing before the check")
	}
	qt.Restore()
	if err := qt.databases.Quarantined(); err != nil || qt.hasNote(t) {
		t.Errorf("quarantined: %v; the file exists: %v", err, qt.hasNote(t))
	}
}

// blockedImage is the content of a snapshot. Reading it blocks until free is closed, and then fails.
type blockedImage struct {
	asked sync.Once
	// began is closed when the content is first read.
	began, free chan struct{}
}

func (s *blockedImage) ReadAt([]byte, int64) (int, error) {
	s.asked.Do(func() { close(s.began) })
	<-s.free
	return 0, errors.New("no content")
}
