package archive

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// withDatabases returns a node with named databases that have the empty table t, and their ids after that of default.
func withDatabases(t testing.TB, count int) (*node, *Uploader, []model.DatabaseID) {
	n, ids := newNode(t), []model.DatabaseID{model.DefaultID}
	for i := range count {
		n.apply(creation(fmt.Sprint("db", i)))
		ids = append(ids, model.DatabaseID(len(n.log)))
		n.runIn(ids[i+1], "create table t(a integer primary key, b)")
	}
	u := newTestUploader(n)
	u.config.Databases = n.Databases
	n.archive(u)
	return n, u, ids
}

func restorerIn(u *Uploader, dir string) *Restorer {
	return &Restorer{Store: u.config.Store, Dir: dir, Logger: slog.New(slog.DiscardHandler)}
}

// TestKilledRestore proves that a restore continues after a crash in which files were ahead of the stored position, unless one of
// them is after the target.
func TestKilledRestore(t *testing.T) {
	t.Parallel()
	n, u, ids := withDatabases(t, 2)
	states := make(map[raft.Index]string)
	for i := range 9 {
		n.runIn(ids[i%3], "insert into t(b) values ('x')")
		states[n.Set.Applied()] = rowsOf(t, n.Set)
		n.do(u.shipper.step)
	}
	h, last, running := historyOf(t, u), n.Set.Applied(), t.TempDir()
	set, err := restorerIn(u, running).RestoreSet(t.Context(), h, Target{Index: last - 2})
	if err != nil {
		t.Fatal(err)
	}
	defer set.Close()
	for _, target := range []raft.Index{last - 4, last - 2, last} {
		killed := t.TempDir()
		if err := os.CopyFS(killed, os.DirFS(running)); err != nil {
			t.Fatal(err)
		}
		continued, err := restorerIn(u, killed).RestoreSet(t.Context(), h, Target{Index: target})
		if err != nil {
			t.Fatal(err)
		}
		if got := rowsOf(t, continued); got != states[target] || continued.Chain().Index != target {
			t.Errorf("entry %d: got %s at %+v, want %s", target, got, continued.Chain(), states[target])
		}
		if err := continued.Close(); err != nil {
			t.Error(err)
		}
	}
}

// A restore is killed while a database is ahead of the stored position. The next one has a target between them.
func TestKilledRestoreIsAheadOfTarget(t *testing.T) {
	t.Parallel()
	n, u, ids := withDatabases(t, 1)
	write := func() raft.Index {
		n.runIn(ids[1], "insert into t(b) values ('x')")
		n.do(u.shipper.step)
		return n.Set.Applied()
	}
	stored, target := write(), write()
	want, last := rowsOf(t, n.Set), write()
	h, running, killed := historyOf(t, u), t.TempDir(), t.TempDir()
	set, err := restorerIn(u, running).RestoreSet(t.Context(), h, Target{Index: stored})
	if err != nil {
		t.Fatal(err)
	}
	defer set.Close()
	if _, err := set.Apply(n.log[stored:last]); err != nil { // as a restore does before it stores its position
		t.Fatal(err)
	}
	if err := os.CopyFS(killed, os.DirFS(running)); err != nil {
		t.Fatal(err)
	}
	r := restorerIn(u, killed)
	left, err := engine.OpenSet(engine.Config{Dir: r.database(), Logger: r.Logger})
	if err != nil {
		t.Fatal(err)
	}
	newest, err := left.Newest()
	applied := left.Applied()
	if err := errors.Join(err, left.Close()); err != nil || applied > target || newest.Index != last {
		t.Fatalf("the killed restore is between %d and %d, and not around %d: %v", applied, newest.Index, target, err)
	}
	continued, err := r.RestoreSet(t.Context(), h, Target{Index: target})
	if err != nil {
		t.Fatal(err)
	}
	defer continued.Close()
	if got := rowsOf(t, continued); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestDamagedExcerpt proves that a damaged excerpt is reported, and affects neither other events nor a restore.
func TestDamagedExcerpt(t *testing.T) {
	t.Parallel()
	n, u, ids := withDatabases(t, 2)
	for i, id := range ids[1:] {
		n.apply(drop(fmt.Sprint("db", i), id))
		n.do(u.shipper.step)
	}
	h, store := historyOf(t, u), u.config.Store.(memory)
	store[h.excerpts[0].name][3] ^= 1
	if events, err := h.Events(t.Context(), store); !errors.Is(err, ErrDamaged) || len(events) != 1 || events[0].Name != "db1" {
		t.Errorf("the events are %+v, %v", events, err)
	}
	if err := restorerIn(u, t.TempDir()).Check(t.Context()); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), catalogDir) {
		t.Errorf("the check returns %v", err)
	}
	if got, err := restore(t, u, h, Target{}, t.TempDir()); got != content(t, n.Default()) {
		t.Errorf("the restore returns %v, %v", got, err)
	}
}

// TestRepeatedDrop proves that a second drop, which has failed, is listed only if the first one is missing, and that
// the state before it does not contain the database.
func TestRepeatedDrop(t *testing.T) {
	t.Parallel()
	n, u, ids := withDatabases(t, 1)
	n.apply(drop("db0", ids[1]))
	n.do(u.shipper.step)
	first := n.Set.Applied()
	if err := n.attempt(drop("db0", ids[1])); !errors.Is(err, model.ErrNoDatabase) {
		t.Fatalf("the second drop returns %v", err)
	}
	n.do(u.shipper.step)
	store := u.config.Store.(memory)
	for _, want := range []raft.Index{first, first + 1} {
		h := historyOf(t, u)
		events, err := h.Events(t.Context(), store)
		if err != nil || len(events) != 1 || !events[0].Drop || events[0].Index != want {
			t.Fatalf("the events are %+v, %v, want the drop of entry %d", events, err, want)
		}
		set, err := restorerIn(u, t.TempDir()).RestoreSet(t.Context(), h, Target{Index: want - 1})
		if err != nil {
			t.Fatal(err)
		}
		if _, exists := set.Lookup("db0"); exists != (want == first) {
			t.Errorf("before entry %d, the databases are %v", want, set.Databases())
		}
		if err := set.Close(); err != nil {
			t.Error(err)
		}
		delete(store, h.excerpts[0].name)
	}
}

// replaying is a node that cannot take a snapshot yet.
type replaying struct {
	*node
	over bool
}

func (r *replaying) Snapshot() (raft.SnapshotReader, error) {
	if !r.over {
		return nil, engine.ErrReplaying
	}
	return r.node.Snapshot()
}

// TestSnapshotAfterReplay proves that a replay after a crash is no failure of the archive, and that a snapshot follows it at once.
func TestSnapshotAfterReplay(t *testing.T) {
	t.Parallel()
	r := &replaying{node: newNode(t)}
	u := newTestUploader(r)
	r.do(u.shipper.step, u.keeper.step)
	r.over = true
	if r.do(u.keeper.step); len(historyOf(t, u).Snapshots) != 1 {
		t.Error("the archive has no snapshot")
	}
}

// FuzzEventOf proves that the search for events finds the same commands as their decoder.
func FuzzEventOf(f *testing.F) {
	for _, c := range []*commandpb.Command{creation("a"), drop("a", 7), {Body: &commandpb.Command_Script{Script: new(commandpb.Script)}}} {
		c.Version = command.Version
		data, err := command.Encode(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c, _ := command.Decode(data) // c is nil after an error
		_, found := eventOf(raft.Entry{ID: raft.EntryID{Index: 9}, Data: data})
		named := func(id uint64, name string) bool { return id != 0 && !strings.HasPrefix(name, ".") }
		create, finish, drop := c.GetCreateDatabase(), c.GetFinishDatabase(), c.GetDropDatabase()
		want := create != nil && !create.Unfinished && named(9, create.Name) || named(finish.GetId(), finish.GetName()) ||
			named(drop.GetId(), drop.GetName())
		if found != want {
			t.Errorf("found is %v for %v", found, c)
		}
	})
}

// BenchmarkReplay restores a snapshot and 20,000 inserts that are spread over databases.
func BenchmarkReplay(b *testing.B) {
	for _, count := range []int{1, 8, 300} {
		b.Run(fmt.Sprint("databases=", count), func(b *testing.B) {
			n, u, ids := withDatabases(b, count-1)
			n.run("insert into t(b) values ('x')")
			c, err := command.Decode(n.log[len(n.log)-1].Data)
			for i := 0; i < 20_000 && err == nil; i++ {
				entry := raft.Entry{ID: raft.EntryID{Term: 1, Index: raft.Index(len(n.log) + 1)}}
				c.Database = uint64(ids[i%count])
				entry.Data, err = command.Encode(c)
				n.log = append(n.log, entry)
			}
			for err == nil && int(n.Set.Applied()) < len(n.log) {
				_, err = n.Apply(n.log[n.Set.Applied():])
			}
			n.do(u.shipper.step)
			h, failed := readEpoch(b.Context(), u.config.Store, "c", "0")
			if err := errors.Join(err, failed); err != nil {
				b.Fatal(err)
			}
			for b.Loop() {
				set, err := restorerIn(u, b.TempDir()).RestoreSet(b.Context(), h, Target{})
				if err == nil {
					err = set.Close()
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// TestSnapshotLacksDatabase proves that a restore takes a database that was missing at the newest snapshot from an earlier one and
// the log, unless the caller needs another database.
func TestSnapshotLacksDatabase(t *testing.T) {
	t.Parallel()
	n, u, ids := withDatabases(t, 2)
	n.runIn(ids[1], "insert into t(b) values ('y')")
	n.now = n.now.Add(fullInterval)
	n.runIn(ids[2], "insert into t(b) values ('z')")
	want := rowsOf(t, n.Set)
	if err := os.Remove(filepath.Join(n.dir, "databases", "0", fmt.Sprint(ids[1]), "current")); err != nil {
		t.Fatal(err)
	}
	n.archive(u)
	for _, needed := range []string{"", "db0", "db1"} {
		r := restorerIn(u, t.TempDir())
		r.Database = needed
		set, err := r.RestoreSet(t.Context(), historyOf(t, u), Target{})
		if err != nil {
			t.Fatal(err)
		}
		if lacks := set.Outage(ids[1]) != nil; lacks != (needed == "db1") || !lacks && rowsOf(t, set) != want {
			t.Errorf("for %q, the restore has the damage %v, or other rows than %s", needed, set.Damage(), want)
		}
		if err := set.Close(); err != nil {
			t.Error(err)
		}
	}
}
