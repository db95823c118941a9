package engine

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// keptLog is the Log of a test. It has the entries from first on.
type keptLog struct {
	*log
	first raft.Index
}

func (l keptLog) Entries(first, last raft.Index, _ int) ([]raft.Entry, error) {
	if first < l.first || last >= l.next() {
		return nil, wal.ErrCompacted
	}
	return l.entries[first-1 : min(last, first+2)], nil
}

// accident is a node whose database a has had some damage while it was stopped, and a twin without damage.
type accident struct {
	*testing.T
	s, twin *Set
	l       *log
	a, b    model.DatabaseID
	// old is a copy of the directory of a after its creation.
	old string
}

var damages = map[string]func(x *accident, file string) error{
	"missing":   func(_ *accident, file string) error { return os.RemoveAll(filepath.Dir(filepath.Dir(file))) },
	"empty":     func(_ *accident, file string) error { return os.Truncate(file, 0) },
	"truncated": func(_ *accident, file string) error { return os.Truncate(file, 8192) },
	"older": func(x *accident, file string) error {
		return overwrite(file, filepath.Join(x.old, "1", files.FileName))
	},
	"foreign": func(x *accident, file string) error { return overwrite(file, x.s.files().First(x.b).File()) },
	"default": func(x *accident, file string) error { return overwrite(file, x.s.root.file()) },
}

func overwrite(to, from string) error {
	content, err := os.ReadFile(from)
	return errors.Join(err, os.WriteFile(to, content, 0o600))
}

// newAccident returns an accident before its damage. The node is stopped.
func newAccident(t *testing.T) *accident {
	x := &accident{T: t, twin: openSet(t, Config{}), old: filepath.Join(t.TempDir(), "a")}
	x.s, x.l = openSet(t, Config{}), newLog(t)
	x.l.bootstrap(nil)
	x.l.in(model.DefaultID, "create table t(v)")
	x.a, x.b = x.l.create("a"), x.l.create("b")
	x.l.mustSet(x.s)
	noError(t, os.CopyFS(x.old, os.DirFS(x.s.files().First(x.a).Dir)))
	x.l.in(x.b, "create table t(v)")
	x.l.in(x.a, "create table t(v)")
	x.write()
	noError(t, x.s.Close())
	return x
}

// write applies entries for all databases, whose results depend on the time and the seed.
func (x *accident) write() {
	for _, id := range []model.DatabaseID{x.a, x.b, x.a, model.DefaultID, x.b} {
		x.l.in(id, "insert into t values(random() || datetime())")
	}
	x.l.mustSet(x.s)
	x.l.mustSet(x.twin)
}

func (x *accident) start() {
	noError(x, x.s.Close())
	x.s = openSet(x, Config{Dir: x.s.root.config.Dir})
	x.s.UseLog(keptLog{x.l, 1})
}

func (x *accident) damage(name string) {
	noError(x, damages[name](x, x.s.files().First(x.a).File()))
	x.start()
}

// wantOutage fails unless only a has an outage, and refuses a read.
func (x *accident) wantOutage() {
	x.Helper()
	e, err := x.s.Load(x.a)
	noError(x, err)
	_, err = e.Backup(x.Context(), func(BackupState) {})
	if o, is := errors.AsType[*OutageError](err); !is || !model.Damaged(o.Cause) || fmt.Sprint(x.s.DamagedDatabases()) != "[{3 a 0}]" {
		x.Fatalf("a backup has the error %v, and %v are damaged", err, x.s.DamagedDatabases())
	}
	const all = "select * from t"
	if got, want := rowsOf(x, engineOf(x, x.s, x.b), all), rowsOf(x, engineOf(x, x.twin, x.b), all); got != want {
		x.Errorf("the other database has %s, want %s", got, want)
	}
}

// wantHealed fails unless the node has the content and the result chain of its twin, also after a restart.
func (x *accident) wantHealed() {
	x.Helper()
	for range 2 {
		x.write()
		id := x.l.verifySet()
		x.l.mustSet(x.s)
		x.l.mustSet(x.twin)
		if x.s.Damage() != nil || x.s.Chain() != x.twin.Chain() || hashOfSet(x, x.s, id) != hashOfSet(x, x.twin, id) {
			x.Fatalf("the node differs from its twin: chains %v and %v, damage %v", x.s.Chain(), x.twin.Chain(), x.s.Damage())
		}
		x.start()
	}
}

// receiveCopy gives the node the twin's copy of a, which lacks the newest entries.
func (x *accident) receiveCopy() {
	x.Helper()
	image, err := x.twin.CopyOf(x.Context(), x.a)
	noError(x, err)
	in, err := x.s.ReceiveCopy(image.Meta().Size)
	noError(x, err)
	_, err = io.Copy(in, io.NewSectionReader(image, 0, image.Meta().Size))
	x.write()
	noError(x, errors.Join(err, in.Install(x.Context(), x.a), in.Close(), image.Close(), x.s.Repair(x.Context(), x.a, false)))
}

// A damaged database fails alone, also across a restart. The log repairs a file that only lacks entries, and a copy all others.
func TestOutage(t *testing.T) {
	t.Parallel()
	for name := range damages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newAccident(t)
			x.damage(name)
			x.wantOutage()
			x.write()
			x.start()
			x.write()
			if x.wantOutage(); x.s.Chain().Index == x.s.Applied() {
				t.Error("the node has a result chain after entries that it has skipped")
			}
			if _, known := x.s.DoubtAt(x.s.Applied() - 2); known {
				t.Error("the node claims to have applied an entry that it has skipped")
			}
			if _, err := x.s.CopyOf(t.Context(), x.a); !model.Damaged(err) {
				t.Errorf("a copy for a peer: %v", err)
			}
			switch err := x.s.Repair(t.Context(), x.a, false); {
			case name == "older":
				noError(t, err)
			case !model.Damaged(err):
				t.Fatalf("the repair from the log: %v", err)
			default:
				x.wantOutage()
				x.receiveCopy()
			}
			x.wantHealed()
		})
	}
}

// The file of a database that rests is checked again by its next read or entry.
func TestDamageDuringRest(t *testing.T) {
	long(t)
	t.Parallel()
	for name, damage := range damages {
		for _, writes := range []bool{false, true} {
			t.Run(fmt.Sprint(name, writes), func(t *testing.T) {
				t.Parallel()
				x := newAccident(t)
				x.start()
				x.s.open.closeIfIdle(engineOf(t, x.s, x.a))
				noError(t, damage(x, x.s.files().First(x.a).File()))
				if writes {
					x.write()
				}
				x.wantOutage()
				x.receiveCopy()
				x.wantHealed()
			})
		}
	}
}

// A page that only an entry finds damaged ends one database, and a file that the operator puts back ends the outage.
func TestDamagedPage(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	file, saved := x.s.files().First(x.a).File(), filepath.Join(t.TempDir(), "saved")
	content, err := os.ReadFile(file)
	noError(t, errors.Join(err, overwrite(saved, file)))
	clear(content[len(content)-4096:])
	noError(t, os.WriteFile(file, content, 0o600))
	x.start()
	engineOf(t, x.s, x.a)
	x.write()
	if x.wantOutage(); !model.Damaged(x.s.Repair(t.Context(), x.a, true)) {
		t.Error("the log has repaired a page")
	}
	noError(t, errors.Join(overwrite(file, saved), x.s.Repair(t.Context(), x.a, true)))
	x.wantHealed()
}

// The log repairs no file if it lacks entries, or if they would be executed with other settings.
func TestRepairNeedsItsPast(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	x.damage("older")
	x.wantOutage()
	x.s.UseLog(keptLog{x.l, raft.Index(x.a) + 2})
	if err := x.s.Repair(t.Context(), x.a, true); !model.Damaged(err) {
		t.Errorf("without the entries: %v", err)
	}
	x.s.UseLog(keptLog{x.l, 1})
	x.l.changeSetting(model.SettingMaxDatabases, "9")
	x.write()
	if err := x.s.Repair(t.Context(), x.a, true); !model.Damaged(err) || !strings.Contains(err.Error(), "has changed the settings") {
		t.Errorf("after a change of the settings: %v", err)
	}
	x.receiveCopy()
	x.wantHealed()
}

// After a crash a file may be ahead of the node. Only the log shows that it belongs to another database.
func TestForeignFileAhead(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	position := filepath.Join(t.TempDir(), "position")
	noError(t, overwrite(position, x.s.files().PositionFile()))
	x.start()
	x.write()
	noError(t, errors.Join(x.s.Close(), overwrite(x.s.files().PositionFile(), position)))
	x.damage("foreign")
	x.wantOutage()
}

// A reset gives a damaged and an intact replica the same empty database.
func TestReset(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	x.damage("missing")
	x.write()
	x.l.command(&commandpb.Command{Body: &commandpb.Command_ResetDatabase{ResetDatabase: &commandpb.ResetDatabase{Id: uint64(x.a)}}})
	x.l.in(x.a, "create table t(v)")
	x.wantHealed()
}

// A snapshot contains the intact databases. Its receiver keeps its own file of another one, and a complete snapshot ends an outage.
func TestSnapshotDuringOutage(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	lagging, empty := openSet(t, Config{}), openSet(t, Config{})
	x.l.mustSet(lagging)
	engineOf(t, lagging, x.a)
	x.damage("truncated")
	x.write()
	damaged, partial := x.s, imageOf(t, x.s)
	for _, x.s = range []*Set{lagging, empty} {
		noError(t, x.s.Restore(partial.Meta(), partial))
		x.wantOutage()
	}
	x.s = lagging
	x.s.UseLog(keptLog{x.l, 1})
	noError(t, x.s.Repair(t.Context(), x.a, false))
	x.wantHealed()
	complete := imageOf(t, x.s)
	x.s = damaged
	noError(t, x.s.Restore(complete.Meta(), complete))
	x.wantHealed()
}

// A copy of default from before the first named database is not used, and does not make the node delete the others.
func TestOldDefaultIsRepaired(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	early := openSet(t, Config{})
	x.l.applyTo(early, 2)
	x.start()
	x.l.verifySet()
	x.write()
	noError(t, errors.Join(early.Close(), x.s.Close(), overwrite(x.s.root.file(), early.root.file())))
	x.start()
	x.s.UseLog(keptLog{x.l, 4})
	if err := x.s.RepairDefault(t.Context()); err == nil || !errors.Is(x.s.Quarantined(), errDefaultBehind) {
		t.Fatalf("without the entries: %v, %v", err, x.s.Quarantined())
	}
	x.start()
	noError(t, x.s.RepairDefault(t.Context()))
	x.wantHealed()
}

// The file of a named database in the place of default quarantines the node until a snapshot replaces it.
func TestNamedFileAsDefault(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	noError(t, overwrite(x.s.root.file(), x.s.files().First(x.b).File()))
	x.start()
	wantIs(t, x.s.Check(model.DefaultID), ErrQuarantined)
	image := imageOf(t, x.twin)
	noError(t, x.s.Restore(image.Meta(), image))
	x.wantHealed()
}

// A file that SQLite refuses to write ends only its database, which does not count as lost.
func TestUnwritableFile(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	file := x.s.files().First(x.a).File()
	content, err := os.ReadFile(file)
	noError(t, err)
	content[files.FormatOffset] = 9 // the version that a writer needs
	noError(t, os.WriteFile(file, content, 0o600))
	x.start()
	x.write()
	if err := x.s.Repair(t.Context(), x.a, true); x.s.Outage(x.a) == nil || err == nil || model.Damaged(err) {
		t.Fatalf("the outage is %v, and the repair returns %v", x.s.Outage(x.a), err)
	}
	x.receiveCopy()
	x.wantHealed()
}

// distrustfulKeeper trusts no file, and records the last replacement.
type distrustfulKeeper struct{ last files.Replacement }

func (*distrustfulKeeper) Trusts(model.DatabaseID) bool     { return false }
func (k *distrustfulKeeper) Replacing(rp files.Replacement) { k.last = rp }

// The keeper learns for which database a snapshot has no file.
func TestKeeperLearnsWhatSnapshotLacks(t *testing.T) {
	t.Parallel()
	x := newAccident(t)
	lagging, k := openSet(t, Config{}), new(distrustfulKeeper)
	lagging.UseKeeper(k)
	x.l.mustSet(lagging)
	x.damage("truncated")
	x.write()
	partial := imageOf(t, x.s)
	noError(t, lagging.Restore(partial.Meta(), partial))
	if len(k.last.Old) != 3 || len(k.last.Lacking) != 1 || k.last.Lacking[0] != x.a {
		t.Errorf("got %+v, want three databases of which %d is lacking", k.last, x.a)
	}
}
