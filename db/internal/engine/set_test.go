package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
)

// twoDatabases returns a Set with the databases a and b. They and default have an empty table t.
func twoDatabases(t *testing.T, config Config) (s *Set, l *log, a, b model.DatabaseID) {
	s, l = openSet(t, config), newLog(t)
	l.bootstrap(nil)
	l.in(model.DefaultID, "create table t(v)")
	a, b = l.create("a"), l.create("b")
	l.in(a, "create table t(v)")
	l.in(b, "create table t(v)")
	l.mustSet(s)
	return s, l, a, b
}

func TestDatabasesAreSeparate(t *testing.T) {
	t.Parallel()
	s, l, a, b := twoDatabases(t, Config{})
	before := s.Default().Chain()
	for i := range 6 {
		l.in([]model.DatabaseID{a, b}[i%2], fmt.Sprintf("insert into t values(%d)", i))
	}
	l.mustSet(s)
	if s.Default().Chain() != before {
		t.Error("entries of other databases have changed default")
	}
	l.in(model.DefaultID, "alter table t rename to u") // the catalog is no reserved name of a user
	l.mustSet(s)
	chain := s.Chain()
	noError(t, s.Close())
	if _, err := Open(Config{Dir: s.root.config.Dir}); !errors.Is(err, errNeedsSet) {
		t.Errorf("opening only default: %v", err)
	}
	s = openSet(t, Config{Dir: s.root.config.Dir})
	if s.Chain() != chain || s.Applied() != l.next()-1 || s.LastTime() != l.time || s.Age() != l.passed.Age || len(s.Awake()) != 1 {
		t.Errorf("after a restart: chain %v, index %d, time %d, age %d, %d open", s.Chain(), s.Applied(), s.LastTime(), s.Age(), len(s.Awake()))
	}
	got := fmt.Sprint(s.Databases(), rowsOf(t, engineOf(t, s, a), "select * from t"), ",", rowsOf(t, engineOf(t, s, b), "select * from t"))
	if want := "[{0 default 0} {3 a 0} {4 b 0}]0 2 4,1 3 5"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if names := rowsOf(t, s.Default(), "select name from sqlite_schema"); names != "u" {
		t.Errorf("default has the tables %s", names)
	}
}

func TestRefusedCreationLeavesNoFiles(t *testing.T) {
	t.Parallel()
	s, l := openSet(t, Config{}), newLog(t)
	l.bootstrap(nil)
	for _, name := range []string{"", "../a", "a/b", "A", "-a", "a\n", "ä", strings.Repeat("a", 64), model.DefaultDatabase} {
		if l.create(name); l.applySet(s).Err == nil {
			t.Errorf("the database %q was created", name)
		}
	}
	l.in(7, "create table t(v)")
	wantIs(t, l.applySet(s).Err, model.ErrNoDatabase)
	_, err := os.Stat(s.files().Top())
	wantIs(t, err, fs.ErrNotExist)
	noError(t, s.Close())
	if e := openEngine(t, Config{Dir: s.root.config.Dir}); e.Chain() != s.Chain() || e.State().Format != system.FormatVersion {
		t.Errorf("the file has the chain %v and format %d", e.Chain(), e.State().Format)
	}
}

func TestDropDatabase(t *testing.T) {
	t.Parallel()
	s, l, a, _ := twoDatabases(t, Config{})
	l.command(&commandpb.Command{Body: &commandpb.Command_SetUser{SetUser: &commandpb.SetUser{
		Action: commandpb.SetUser_ACTION_CREATE, User: &commandpb.User{Name: "u", Role: model.RoleWrite, Database: "a"}, Token: &commandpb.UserToken{Hash: make([]byte, 32)}}}})
	l.mustSet(s)
	if u, _ := s.Default().Users().Get("u"); u.Database != "a" {
		t.Errorf("the user is %+v", u)
	}
	old := engineOf(t, s, a)
	open, err := old.Begin(model.SessionValues{}, txn.StepOptions{})
	noError(t, err)
	l.dropDatabase(a)
	again := l.create("a")
	l.mustSet(s)
	<-old.Dropped()
	<-open.Done()
	l.in(a, "insert into t values(1)")
	wantIs(t, l.applySet(s).Err, model.ErrNoDatabase)
	_, hasUser := s.Default().Users().Get("u")
	_, hasToken := s.Default().Users().Token([32]byte{})
	if tables := rowsOf(t, engineOf(t, s, again), "select name from sqlite_schema"); tables != "" || hasUser || hasToken {
		t.Errorf("the new database has the tables %q, the user %v and its token %v", tables, hasUser, hasToken)
	}
	if l.dropDatabase(model.DefaultID); l.applySet(s).Err == nil {
		t.Error("default was dropped")
	}
	noError(t, s.Close())
	_, err = os.Stat(s.files().First(a).Dir)
	wantIs(t, err, fs.ErrNotExist)
}

func TestLimitsOfDatabases(t *testing.T) {
	t.Parallel()
	s, l, a, b := twoDatabases(t, Config{})
	l.changeSetting(model.SettingMaxDatabases, "2")
	if l.create("c"); !strings.Contains(fmt.Sprint(l.applySet(s).Err), model.SettingMaxDatabases) {
		t.Error("a third database was created")
	}
	l.changeSetting(model.SettingDatabaseBytes, "1048576")
	l.command(&commandpb.Command{Body: &commandpb.Command_LimitDatabase{LimitDatabase: &commandpb.LimitDatabase{Id: uint64(b), MaxBytes: 2 << 20}}})
	l.mustSet(s)
	for id, want := range map[model.DatabaseID]string{model.DefaultID: "3", a: "3", b: "6"} {
		for range 8 {
			l.in(id, "insert into t values(zeroblob(300000))")
		}
		limit, _ := errors.AsType[*model.LimitError](l.applySet(s).Err)
		if got := rowsOf(t, engineOf(t, s, id), "select count(*) from t"); got != want || limit == nil {
			t.Errorf("database %d has %s rows, want %s, and the error %v", id, got, want, limit)
		}
	}
	trial, err := engineOf(t, s, a).Try(t.Context(), scriptIn(a, "insert into t values(zeroblob(300000))"))
	if err != nil || trial.Result.Err == nil {
		t.Errorf("a trial above the limit: %v", err)
	}
	l.command(&commandpb.Command{Body: &commandpb.Command_LimitDatabase{LimitDatabase: &commandpb.LimitDatabase{Id: uint64(b)}}})
	l.in(b, "delete from t where rowid = 1") // it stays too large
	l.mustSet(s)
	l.command(&commandpb.Command{Database: uint64(b), Body: &commandpb.Command_UploadPart{UploadPart: &commandpb.UploadPart{Sha256: make([]byte, 32), Size: 2 << 20, Content: []byte{1}}}})
	if _, refused := errors.AsType[*model.LimitError](l.applySet(s).Err); !refused {
		t.Error("a file above the limit is uploaded")
	}
}

// A database that is open, one that rests and one that is not loaded take the settings and the time from default alike.
func TestDatabasesInherit(t *testing.T) {
	t.Parallel()
	s, l, a, b := twoDatabases(t, Config{})
	c := l.create("c")
	l.time += int64(1000 * time.Hour)
	for _, id := range []model.DatabaseID{a, b, c} {
		l.in(id, "create table u(v)")
	}
	l.mustSet(s)
	noError(t, s.Close())
	s = openSet(t, Config{Dir: s.root.config.Dir})
	engineOf(t, s, a)
	s.open.closeIfIdle(engineOf(t, s, b))
	l.time -= int64(1000 * time.Hour)
	l.changeSetting(model.SettingMaxRows, "1")
	l.command(&commandpb.Command{Body: &commandpb.Command_SetTime{SetTime: new(commandpb.SetTime)}})
	for _, id := range []model.DatabaseID{a, b, c} {
		l.in(id, "insert into u values(1), (2)")
		if _, refused := errors.AsType[*model.LimitError](l.applySet(s).Err); !refused {
			t.Errorf("database %d ignores the setting", id)
		}
		l.in(id, "insert into u values(date())")
		if l.mustSet(s); rowsOf(t, engineOf(t, s, id), "select * from u") != "2024-01-01" {
			t.Errorf("database %d ignores the time", id)
		}
	}
}

// A session is as old as the cluster, also for a database without entries in between.
func TestSessionsOfDatabases(t *testing.T) {
	t.Parallel()
	s, l, a, b := twoDatabases(t, Config{})
	write := func(born int64, seq uint64) *commandpb.Command {
		c := scriptIn(a, "insert into t values(1)")
		c.Session, c.Seq, c.Digest = append(binary.BigEndian.AppendUint64(nil, uint64(born)), "session!"...), seq, 1
		return c
	}
	first := s.Age()
	l.grow(system.SessionLifetime)
	l.mustSet(s)
	l.command(write(first, 1))
	wantIs(t, l.applySet(s).Err, system.ErrSessionExpired)
	l.grow(5 * time.Minute)
	l.mustSet(s)
	born := s.Age()
	trial, err := engineOf(t, s, a).Try(t.Context(), write(born, 1))
	noError(t, errors.Join(err, trial.Result.Err))
	l.command(write(born, 1))
	l.mustSet(s)
	// By its index, the second write would have the place of the ring that is overwritten first.
	second := l.command(write(born, 2))
	for range system.RecentEntries - 1 {
		l.in(b, "select 1")
	}
	l.in(a, "select 1")
	l.mustSet(s)
	s.open.closeIfIdle(engineOf(t, s, a))
	l.command(write(born, 2))
	if r := l.applySet(s); !r.Repeated || r.Index != second.ID.Index || rowsOf(t, engineOf(t, s, a), "select count(*) from t") != "2" {
		t.Errorf("the repeated write has the result %+v", r)
	}
}

func TestIdleDatabasesRest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, l, a, _ := twoDatabases(t, Config{MaxOpen: 1})
		rowsOf(t, engineOf(t, s, a), "select * from t")
		if synctest.Wait(); len(s.Awake()) != 2 {
			t.Errorf("%d databases are open", len(s.Awake()))
		}
		size := s.Size()
		time.Sleep(2 * idleTime)
		synctest.Wait()
		stored, err := s.files().ReadPosition()
		noError(t, err)
		e := engineOf(t, s, a)
		reading, classifying := e.Reads().Preparers()
		connected := writerOf(e) != nil || len(reading)+len(classifying) > 0
		if len(s.Awake()) != 1 || connected || stored.Base.Applied.Index != l.next()-1 || s.Size() != size {
			t.Errorf("%d databases are open, a is connected: %v; the stored position is %v; %d bytes of %d", len(s.Awake()), connected, stored.Base.Applied, s.Size(), size)
		}
	})
}

// A file that is missing, or older than the position, is never used as the database.
func TestLostFileIsDamage(t *testing.T) {
	t.Parallel()
	s, l, a, b := twoDatabases(t, Config{})
	noError(t, s.Close())
	old := filepath.Join(t.TempDir(), "b")
	noError(t, os.CopyFS(old, os.DirFS(s.files().First(b).Dir)))
	config := Config{Dir: s.root.config.Dir}
	s = openSet(t, config)
	l.in(b, "insert into t values(1)")
	l.mustSet(s)
	sound := imageOf(t, s)
	noError(t, s.Close())
	noError(t, errors.Join(os.RemoveAll(s.files().First(a).Dir), os.RemoveAll(s.files().First(b).Dir), os.Rename(old, s.files().First(b).Dir)))
	if err := checkFiles(config.Dir); !model.Damaged(err) {
		t.Errorf("checking: %v", err)
	}
	config.SnapshotDir = t.TempDir()
	s = openSet(t, config)
	_, opening := s.Engine(a)
	_, older := s.Engine(b)
	l.in(b, "insert into t values(2)")
	for _, err := range []error{s.Damage(), opening, older} {
		if !model.Damaged(err) {
			t.Errorf("got %v, want damage", err)
		}
	}
	noError(t, s.Restore(sound.Meta(), sound))
	if l.mustSet(s); s.Damage() != nil || rowsOf(t, engineOf(t, s, b), "select * from t") != "1 2" {
		t.Errorf("after a snapshot: %v", s.Damage())
	}
	noError(t, errors.Join(s.Close(), checkFiles(config.Dir), os.Remove(s.files().PositionFile())))
	if _, err := OpenSet(config); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("opening without the position: %v", err)
	}
}

// Reads, snapshots and entries succeed while the files of their database are being closed.
func TestDatabasesRestWhileUsed(t *testing.T) {
	t.Parallel()
	s, l, a, b := twoDatabases(t, Config{MaxOpen: 1})
	stop := make(chan struct{})
	var group sync.WaitGroup
	for _, e := range []*Engine{engineOf(t, s, a), engineOf(t, s, b)} {
		group.Go(func() {
			for !model.IsDone(stop) {
				_, read := e.Query(t.Context(), model.SessionValues{}, "select count(*) from t", nil, new(rows))
				_, classified := e.Classify(t.Context(), "insert into t values(1)")
				_, held := s.Newest()
				if err := errors.Join(read, classified, held); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	defer group.Wait()
	defer close(stop)
	for range 30 {
		l.in(a, "insert into t values(1)")
		l.in(b, "insert into t values(1)")
		l.mustSet(s)
	}
}

func TestEmptyFileIsDamage(t *testing.T) {
	t.Parallel()
	s, _, a, _ := twoDatabases(t, Config{})
	noError(t, errors.Join(s.Close(), os.Truncate(s.files().First(a).File(), 0)))
	s = openSet(t, Config{Dir: s.root.config.Dir})
	if _, err := s.Engine(a); !model.Damaged(err) || s.Damage() == nil {
		t.Errorf("opening returns %v, and the damage is %v", err, s.Damage())
	}
}

// checkFiles reads all databases in a directory that is not open, and returns an error if one is damaged.
func checkFiles(dir string) error {
	root, _, err := files.FindGeneration(dir)
	if err != nil {
		return err
	}
	position, err := root.Named().ReadPosition()
	if errors.Is(err, fs.ErrNotExist) {
		return root.Check()
	} else if err != nil {
		return err
	}
	for _, id := range position.IDs()[1:] {
		named, err := root.Named().Find(id)
		if err == nil {
			err = named.Check()
		}
		if err != nil {
			return err
		}
	}
	return root.Check()
}
