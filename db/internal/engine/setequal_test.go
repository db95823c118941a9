package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// interleave returns one log in which each of the given ones has a database, and for each of its entries the entry that it is a copy of.
// The logs are results of scriptsOnly.
func interleave(t testing.TB, random *rand.Rand, logs []*log) (_ *log, origins map[raft.Index][2]int) {
	l, origins := beginWorkload(t), make(map[raft.Index][2]int)
	ids, next := []model.DatabaseID{model.DefaultID}, []int{firstScript}
	for i := range logs[1:] {
		ids, next = append(ids, l.create(fmt.Sprint("d", i))), append(next, firstScript)
	}
	for i := random.IntN(len(logs)); next[i] < len(logs[i].entries); i = random.IntN(len(logs)) {
		c, err := command.Decode(logs[i].entries[next[i]].Data)
		noError(t, err)
		c.Database = uint64(ids[i])
		data, err := command.Encode(c)
		noError(t, err)
		origins[l.add(raft.EntryCommand, data).ID.Index] = [2]int{i, next[i]}
		next[i]++
	}
	return l, origins
}

// firstScript is the number of entries before the scripts in a result of scriptsOnly.
const firstScript = 2

// readsInternal matches the statements whose steps include the internal tables, which differ between databases. TestEqualRandom
// compares their results between replicas.
var readsInternal = regexp.MustCompile(`reindex([^ ]|$)|pragma integrity_check`)

// scriptsOnly returns a log with the scripts of a workload that have the same result in any database. It creates the catalog first,
// whose page and row statements can count. So can those of the index of stored results, which a database gets after its first script.
func scriptsOnly(from *log) *log {
	l := beginWorkload(from.t)
	l.command(&commandpb.Command{Body: &commandpb.Command_LimitDatabase{LimitDatabase: new(commandpb.LimitDatabase)}})
	l.script("select 1")
	for _, entry := range from.entries {
		if d, err := model.DecodeEntry(entry); err != nil || d.Command.GetScript() != nil && !readsInternal.Match(entry.Data) {
			l.add(entry.Kind, entry.Data)
		}
	}
	return l
}

// Each database of a Set has the results that it has as the only database of a cluster. Which files are open, and how the log is divided
// into batches, changes no page.
func TestEqualDatabases(t *testing.T) {
	t.Parallel()
	w := &workload{Rand: rand.New(rand.NewPCG(*workloadSeed, 3))}
	var logs []*log
	var alone [][]*model.Result
	for range 3 {
		l := scriptsOnly(w.log(t, *workloadEntries/16))
		logs, alone = append(logs, l), append(alone, l.applyTo(openSet(t, Config{}), l.next()-1))
	}
	l, origins := interleave(t, w.Rand, logs)
	id := l.verifySet()
	var wantHash [32]byte
	var wantChain model.Chain
	var wantPages []string
	for i, node := range []struct{ open, batch int }{{128, 500}, {1, 7}} {
		s := openSet(t, Config{MaxOpen: node.open})
		for s.Applied() < l.next()-1 {
			for _, got := range l.applyTo(s, min(s.Applied()+raft.Index(node.batch), l.next()-1)) {
				origin, isCopy := origins[got.Index]
				if !isCopy {
					continue
				}
				want := *alone[origin[0]][origin[1]]
				if want.Index = got.Index; !reflect.DeepEqual(got, &want) {
					t.Fatalf("entry %d (%s):\n got %+v\nwant %+v", got.Index, l.text(int(got.Index)-1), got, &want)
				}
			}
		}
		hash, pages := hashOfSet(t, s, id), layoutsOf(t, s)
		if i == 0 {
			wantHash, wantChain, wantPages = hash, s.Chain(), pages
		} else if hash != wantHash || s.Chain() != wantChain || !slices.Equal(pages, wantPages) {
			t.Errorf("with %d open files: hash %x and chain %v, want %x and %v; equal pages: %v", node.open, hash, s.Chain(), wantHash, wantChain, slices.Equal(pages, wantPages))
		}
	}
}

// layoutsOf describes the use of every page of each database.
func layoutsOf(t testing.TB, s *Set) (layouts []string) {
	noError(t, s.eachFile(func(f *files.HeldFile) error {
		const sql = "SELECT group_concat(concat_ws(' ', pageno, name, path, ncell, payload) ORDER BY pageno) FROM dbstat"
		some, err := model.QueryAll(f.Conn, sql, func(stmt *sqlite.Stmt) string { return stmt.ColumnText(0) })
		layouts = append(layouts, some...)
		return err
	}))
	return layouts
}

// indexLog is a log whose entries append their own index to a table of a random database, so the rows of each prefix are known.
type indexLog struct {
	*log
	random *rand.Rand
	ids    []model.DatabaseID
	rows   map[model.DatabaseID][]raft.Index
}

func newIndexLog(t testing.TB, seed uint64, databases int) *indexLog {
	c := &indexLog{log: newLog(t), random: rand.New(rand.NewPCG(seed, 1)), ids: []model.DatabaseID{model.DefaultID}, rows: make(map[model.DatabaseID][]raft.Index)}
	c.bootstrap(nil)
	c.in(model.DefaultID, "create table t(v)")
	for range databases - 1 {
		c.addDatabase()
	}
	return c
}

func (c *indexLog) addDatabase() {
	name, create := fmt.Sprint("d", c.next()), c.create
	isCopy := len(c.ids)%2 == 1
	if isCopy {
		create = c.createUnfinished
	}
	id := create(name)
	c.in(id, "create table t(v)")
	if isCopy {
		c.finishDatabase(id, name, "off")
	}
	c.ids = append(c.ids, id)
}

func (c *indexLog) writeTo(id model.DatabaseID) {
	c.rows[id] = append(c.rows[id], c.next())
	c.in(id, fmt.Sprintf("insert into t values(%d)", c.next()))
}

func (c *indexLog) write(entries int) {
	for range entries {
		c.writeTo(c.ids[c.random.IntN(len(c.ids))])
	}
}

// check fails unless each database of s has exactly the rows of the entries up to its position.
func (c *indexLog) check(s *Set) {
	c.t.Helper()
	for _, d := range s.Databases() {
		want := slices.DeleteFunc(slices.Clone(c.rows[d.ID]), func(i raft.Index) bool { return i > s.Applied() })
		if got := "[" + rowsOf(c.t, engineOf(c.t, s, d.ID), "select v from t") + "]"; got != fmt.Sprint(want) {
			c.t.Fatalf("database %s at %d has the rows %s, want %v", d.Name, s.Applied(), got, want)
		}
	}
}

// powerFailure returns a copy of the files of s in which each write-ahead log has lost a random part of what follows its length in synced.
func powerFailure(t testing.TB, s *Set, random *rand.Rand, synced map[string]int64) Config {
	config := copyFiles(t, s.root)
	for _, e := range s.Awake() {
		name, err := filepath.Rel(s.root.config.Dir, e.file())
		noError(t, err)
		path, kept := filepath.Join(config.Dir, name), synced[e.file()]
		noError(t, os.Truncate(path+"-wal", kept+random.Int64N(logSize(t, e)-kept+1)))
	}
	return config
}

// awaitRemoval waits until the files of a dropped database are deleted, which happens in the background.
func awaitRemoval(s *Set, id model.DatabaseID) {
	for {
		if _, err := os.Stat(s.files().First(id).Dir); err != nil {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func logSize(t testing.TB, e *Engine) int64 {
	file, err := os.Stat(e.file() + "-wal")
	noError(t, err)
	return file.Size()
}

// After a power failure in which eight files lose different numbers of entries, the replay executes each entry exactly once.
// The time is virtual, so that syncInterval does not pass and only the test makes entries durable.
func TestCrashLeavesExactPrefixes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testCrashLeavesExactPrefixes)
}

func testCrashLeavesExactPrefixes(t *testing.T) {
	c, s := newIndexLog(t, 1, 8), openSet(t, Config{})
	refusals := 0
	for round := range 6 {
		switch c.write(20); round % 3 {
		case 0:
			c.changeSetting(model.SettingMaxRows, fmt.Sprint(1000+round))
		case 1:
			dropped := c.ids[1]
			c.dropDatabase(dropped)
			c.ids = slices.Delete(c.ids, 1, 2)
			c.addDatabase()
			c.mustSet(s)
			awaitRemoval(s, dropped) // the test copies the files
		}
		c.mustSet(s)
		durable, err := s.Durable()
		noError(t, err)
		synced := make(map[string]int64)
		for _, e := range s.Awake() {
			synced[e.file()] = logSize(t, e)
		}
		for range 8 {
			c.write(6)
			c.mustSet(s)
		}
		again := openSet(t, powerFailure(t, s, c.random, synced))
		newest, err := again.Newest()
		if base, failed := again.Base(); errors.Join(err, failed) != nil || base.Applied != durable.Applied || newest.Index <= base.Applied.Index {
			t.Fatalf("the copy begins at %v instead of %v, and its newest entry is %v: %v", base.Applied, durable.Applied, newest, errors.Join(err, failed))
		}
		for again.Applied() < c.next()-1 {
			c.applyTo(again, again.Applied()+1)
			if want, _ := s.ChainAt(again.Chain().Index); again.Chain() != want {
				t.Fatalf("the chain is %v, want %v", again.Chain(), want)
			}
			if again.Applied() == newest.Index-1 {
				_, err := again.Snapshot()
				wantIs(t, err, ErrReplaying)
				refusals++
			}
		}
		c.check(again)
		id := c.verifySet()
		c.mustSet(s)
		if c.mustSet(again); hashOfSet(t, again, id) != hashOfSet(t, s, id) || again.Chain() != s.Chain() {
			t.Fatalf("the copy differs after round %d", round)
		}
		noError(t, again.Close())
	}
	if refusals == 0 {
		t.Error("no snapshot was requested during a replay")
	}
}

// A failure of the disk at any operation, also within a barrier, only delays entries.
func TestDatabasesWithFailingDisk(t *testing.T) {
	t.Parallel()
	c := newIndexLog(t, 2, 3)
	for i := range 3 {
		c.write(10)
		c.changeSetting(model.SettingMaxRows, fmt.Sprint(1000+i))
		c.addDatabase()
	}
	c.dropDatabase(c.ids[1])
	sound := openSet(t, Config{})
	c.mustSet(sound)
	var countdown atomic.Int64
	const ioError = 10
	config := Config{Dir: t.TempDir(), MaxOpen: 2, Fault: func(sqlite.FaultOp, string, int64, int) int {
		if countdown.Add(-1) == 0 {
			return ioError
		}
		return 0
	}}
	s, failures := openSet(t, config), 0
	for gap, reached := int64(1), s.Applied(); s.Applied() < c.next()-1; {
		base, err := s.Base()
		noError(t, err)
		countdown.Store(gap)
		results, err := s.Apply(c.entries[base.Applied.Index:])
		if gap += 1 + gap/2; len(results) > 0 && s.Applied() > reached {
			gap, reached = 1+c.random.Int64N(4), s.Applied()
		}
		if err != nil {
			failures++
		}
		if failed := s.root.config.Fuse.Err(); failed != nil { // a sync is not retried
			if err := s.Close(); !errors.Is(err, failed) {
				noError(t, err)
			}
			s = openSet(t, config)
		}
	}
	countdown.Store(-1)
	if c.check(s); s.Chain() != sound.Chain() || failures < 20 {
		t.Errorf("the chain is %v after %d failures, want %v", s.Chain(), failures, sound.Chain())
	}
}

// A snapshot is as of its position, although every database is written, restored or dropped before it is copied.
func TestSnapshotOfChangingDatabases(t *testing.T) {
	t.Parallel()
	c, s := newIndexLog(t, 3, 40), openSet(t, Config{MaxOpen: 8})
	uploading, file := c.ids[2], prepare(t, foreign(t, nil, "create table t(v)"))
	first := c.next()
	for _, id := range []model.DatabaseID{uploading, model.DefaultID} {
		c.command(partIn(id, file, 0, 100))
	}
	c.write(100)
	c.mustSet(s)
	noError(t, s.halt(t.Context()))
	scratch := s.root.disk.NewScratch()
	held, image := s.beginCut(t.Context(), model.DefaultID, scratch), files.NewContent(scratch)
	defer func() { noError(t, image.Close()) }()
	s.applying.release()
	at := s.Applied()
	for _, id := range slices.Backward(c.ids) {
		c.writeTo(id)
	}
	c.dropDatabase(c.ids[1])
	c.addDatabase()
	c.mustSet(s)
	noError(t, errors.Join(held.collect(image), held.close()))

	other := openSet(t, Config{})
	noError(t, other.Restore(raft.SnapshotMeta{Base: held.position.Base, Size: image.Size()}, image))
	if want, _ := s.ChainAt(at); other.Chain() != want {
		t.Fatalf("the snapshot has the chain %v, want %v", other.Chain(), want)
	}
	c.check(other)
	c.command(partIn(uploading, file, 100, len(file)))
	c.command(restoreIn(uploading, first))
	c.command(partIn(model.DefaultID, file, 100, len(file)))
	c.command(restoreIn(model.DefaultID, first+1))
	c.rows[uploading], c.rows[model.DefaultID] = nil, nil
	c.write(20)
	id := c.verifySet()
	c.mustSet(s)
	if c.mustSet(other); hashOfSet(t, other, id) != hashOfSet(t, s, id) || other.Chain() != s.Chain() {
		t.Error("the node that began with the snapshot differs")
	}
	noError(t, other.Close())
	c.check(openSet(t, Config{Dir: other.root.config.Dir}))
}

// The engines of a node continue with the files of a snapshot, also after it has dropped its rows. It reuses the pages that it has.
func TestSnapshotReplacesDatabases(t *testing.T) {
	t.Parallel()
	c, s, late := newIndexLog(t, 4, 4), openSet(t, Config{}), openSet(t, Config{SnapshotDir: t.TempDir()})
	c.in(c.ids[2], "create table big as with recursive n(i) as (select 1 union all select i+1 from n limit 30) select randomblob(100000) from n")
	c.mustSet(s)
	c.mustSet(late)
	kept, dropped := engineOf(t, late, c.ids[2]), engineOf(t, late, c.ids[1])
	c.dropDatabase(c.ids[1])
	c.ids = slices.Delete(c.ids, 1, 2)
	c.addDatabase()
	c.changeSetting(model.SettingMaxRows, "77")
	c.write(20)
	c.mustSet(s)
	image := imageOf(t, s)
	in, err := openArrivals(t, late.root.config.SnapshotDir).Receive(*image.Manifest())
	noError(t, err)
	noError(t, late.Gather(t.Context(), in))
	if size, _, err := s.SnapshotSize(); in.Sources().Own < 2<<20 || err != nil || size/1024 != image.Meta().Size/1024 {
		t.Errorf("%d of %d bytes were found; the expected size was %d: %v", in.Sources().Own, image.Meta().Size, size, err)
	}
	bring(t, image, in)
	noError(t, late.DropRows(late.Applied(), errors.New("no room"), func(string) error { return nil }))
	if _, err := kept.Query(t.Context(), model.SessionValues{}, "select 1", nil, new(rows)); !errors.Is(err, ErrQuarantined) || late.Size() > 1<<20 {
		t.Errorf("without its rows the node has %d bytes, and a read returns %v", late.Size(), err)
	}
	noError(t, late.Restore(image.Meta(), in))
	<-dropped.Dropped()
	c.write(20)
	c.mustSet(late)
	if c.check(late); engineOf(t, late, kept.id) != kept || kept.Settings()[model.SettingMaxRows] != "77" {
		t.Errorf("the engine was replaced, or has the settings %v", kept.Settings())
	}
	noError(t, late.Close())
	copied := filepath.Join(t.TempDir(), "db")
	noError(t, files.Duplicate(late.root.config.Dir, copied))
	c.check(openSet(t, Config{Dir: copied}))
}

// A verification notices a changed row in any database.
func TestVerifyCoversDatabases(t *testing.T) {
	t.Parallel()
	c, s, other := newIndexLog(t, 5, 3), openSet(t, Config{}), openSet(t, Config{})
	c.write(20)
	c.mustSet(s)
	c.mustSet(other)
	conn, err := engineOf(t, other, c.ids[2]).generation.Load().Open(sqlite.CheckpointOptions())
	noError(t, err)
	noError(t, errors.Join(conn.Exec("update t set v = -v"), conn.Close()))
	id := c.verifySet()
	c.mustSet(s)
	if c.mustSet(other); hashOfSet(t, s, id) == hashOfSet(t, other, id) {
		t.Error("the hashes are equal")
	}
}

// A database is created although default has committed its entry and has failed before it could read its new catalog.
func TestCreationAfterFailure(t *testing.T) {
	t.Parallel()
	s, l, _, _ := twoDatabases(t, Config{})
	id, before := l.create("c"), s.root.State()
	entry, err := model.DecodeEntry(l.entries[id-1])
	noError(t, errors.Join(err, s.applyGroup([]model.Entry{entry})))
	abandon(s.root)
	s.root.committed.Store(before)
	l.in(id, "create table t(v)")
	l.changeSetting(model.SettingMaxRows, "1000")
	l.applySet(s)
	if tables := rowsOf(t, engineOf(t, s, id), "select name from sqlite_schema"); tables != "t" {
		t.Errorf("the database has the tables %q", tables)
	}
}
