package archive

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// node is a Source with real databases. Tests set its clock.
type node struct {
	testing.TB
	*engine.Set
	log []raft.Entry // from the first one on
	// compacted is the last entry that has left the log.
	compacted raft.Index
	executed  time.Duration
	now       time.Time
	dir       string // of the databases
}

// emptyNode returns a node without entries.
func emptyNode(t testing.TB, now time.Time, versions ...model.Version) *node {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "db")
	e, err := engine.OpenSet(engine.Config{Dir: dir, Versions: versions, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	return &node{TB: t, Set: e, now: now, dir: dir}
}

// newNode returns a node with the empty table t.
func newNode(t testing.TB, versions ...model.Version) *node {
	t.Helper()
	return emptyNode(t, epoch0, versions...).found(versions...)
}

// found founds a cluster with the empty table t.
func (n *node) found(versions ...model.Version) *node {
	n.Helper()
	version := model.Newest()
	if len(versions) > 0 {
		version = versions[0]
	}
	return n.foundWith(version.Execution())
}

func (n *node) foundWith(execution *sqlpb.Execution) *node {
	n.Helper()
	n.apply(&commandpb.Command{Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{
		Cluster: []byte("0123456789abcdef"), Member: &commandpb.Member{Id: 1, Name: "n1", Address: "127.0.0.1:4001", PublicKey: []byte("key")},
		Token:     &commandpb.MintToken{Id: []byte("standing"), Key: make([]byte, 32), Standing: true},
		Authority: &commandpb.Authority{Number: 1, Certificate: []byte("authority")}, Execution: execution,
	}}})
	n.run("create table t(a integer primary key, b)")
	return n
}

// apply appends a command to the log and executes it. It must succeed.
func (n *node) apply(c *commandpb.Command) {
	n.Helper()
	if err := n.attempt(c); err != nil {
		n.Fatal(err)
	}
}

// attempt is like apply, but returns the error of the command.
func (n *node) attempt(c *commandpb.Command) error {
	n.Helper()
	index := raft.Index(len(n.log) + 1)
	c.Version, c.Time, c.Seed = command.Version, n.now.UnixNano(), uint64(index)
	data, err := command.Encode(c)
	if err != nil {
		n.Fatal(err)
	}
	n.log = append(n.log, raft.Entry{ID: raft.EntryID{Term: 1, Index: index}, Data: data})
	results, err := n.Set.Apply(n.log[index-1:])
	if err != nil {
		n.Fatal(err)
	}
	return results[0].(*model.Result).Err
}

func creation(name string) *commandpb.Command {
	return &commandpb.Command{Body: &commandpb.Command_CreateDatabase{CreateDatabase: &commandpb.CreateDatabase{Name: name}}}
}

func drop(name string, id model.DatabaseID) *commandpb.Command {
	return &commandpb.Command{Body: &commandpb.Command_DropDatabase{DropDatabase: &commandpb.DropDatabase{Id: uint64(id), Name: name}}}
}

func (n *node) run(text string, args ...any) {
	n.Helper()
	n.runIn(model.DefaultID, text, args...)
}

func (n *node) runIn(id model.DatabaseID, text string, args ...any) {
	n.Helper()
	n.apply(&commandpb.Command{Database: uint64(id), Body: &commandpb.Command_Script{Script: &commandpb.Script{
		Statements: []*sqlpb.Statement{{Sql: text, Args: wire.AppendRow(nil, args)}}}}})
}

func (n *node) Leading() bool { return true }
func (n *node) Applied() (model.Chain, time.Time) {
	return n.Chain(), time.Unix(0, n.LastTime()).UTC()
}
func (n *node) Entries(first, last raft.Index, maxBytes int) (entries []raft.Entry, err error) {
	if first <= n.compacted {
		return nil, wal.ErrCompacted
	}
	for bytes := 0; first <= last && bytes < maxBytes; first++ {
		entries = append(entries, n.log[first-1])
		bytes += len(n.log[first-1].Data)
	}
	return entries, nil
}

func (n *node) Execution() uint32       { return n.Default().Execution() }
func (n *node) Executed() time.Duration { return n.executed }

// archive uploads what the node has executed, and then does what is due every hour.
func (n *node) archive(u *Uploader) {
	n.Helper()
	u.keeper.due = time.Time{}
	n.do(u.shipper.step, u.keeper.step)
}

// do executes steps of an Uploader once.
func (n *node) do(steps ...func(context.Context) error) {
	n.Helper()
	for _, step := range steps {
		if err := step(n.Context()); err != nil {
			n.Fatal(err)
		}
	}
}

// sink stores the last value of a query.
type sink struct {
	columns int
	value   any
}

func (s *sink) Columns(columns []model.Column) error { s.columns = len(columns); return nil }
func (s *sink) Row(packed []byte) error {
	rows, err := wire.DecodeRows(packed, s.columns, 1)
	if err == nil {
		s.value = rows[0][0]
	}
	return err
}

// content returns a value that depends on all rows of t.
func content(t *testing.T, e *engine.Engine) any {
	t.Helper()
	return value(t, e, "select count(*) || ' ' || coalesce(sum(a * length(b) + unicode(b)), 0) from t")
}

func value(t *testing.T, e *engine.Engine, query string) any {
	t.Helper()
	var s sink
	if _, err := e.Query(t.Context(), model.SessionValues{}, query, nil, &s); err != nil {
		t.Fatal(err)
	}
	return s.value
}

// TestKeep proves that every moment of the last two days can be restored while snapshots and entries expire.
func TestKeep(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	u := newTestUploader(n)
	u.config.Keep = 2 * day
	type moment struct {
		Target
		content any
	}
	abandoned := fmt.Sprintf("c/0/snapshot/%016x-%016x-%016x/part-0", 1, 0, epoch0.UnixMilli())
	if err := u.config.Store.Put(t.Context(), abandoned, []byte("x")); err != nil {
		t.Fatal(err)
	}
	var moments []moment
	for i := range 40 {
		n.now, n.executed = n.now.Add(5*time.Hour), n.executed+longestReplay
		n.run("insert into t(b) with recursive c(i) as (select 1 union all select i + 1 from c limit 50) select hex(randomblob(50)) from c")
		n.run("delete from t where a % 7 = ?", int64(i%7))
		moments = append(moments, moment{Target{Index: n.Set.Applied()}, content(t, n.Default())}, moment{Target{Time: n.now}, content(t, n.Default())})
		n.now = n.now.Add(time.Minute)
		n.run("update t set b = b || 'x' where a % 5 = 0")
		n.archive(u)
		if i%13 < 12 {
			continue
		}
		for at := len(moments) - 18; at < len(moments); at += 5 {
			m := moments[at]
			if got, err := restore(t, u, historyOf(t, u), m.Target, t.TempDir()); got != m.content {
				t.Errorf("after %d rounds, at %+v: got %v, %v; want %v", i, m.Target, got, err, m.content)
			}
		}
	}
	if _, err := u.config.Store.Get(t.Context(), abandoned); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a part of an unfinished snapshot remains: %v", err)
	}
	// Eight days have passed. The log of the first half has expired.
	if h := historyOf(t, u); len(h.Snapshots) > 20 || h.Log[0].First < raft.Index(len(n.log)/2) {
		t.Errorf("%d snapshots remain, and the log begins with %+v", len(h.Snapshots), h.Log[0])
	}
}

// restore returns the content of t as of a target.
func restore(t *testing.T, u *Uploader, h *History, target Target, dir string) (any, error) {
	t.Helper()
	r := Restorer{Store: u.config.Store, Program: u.config.Program, Dir: dir, Logger: slog.New(slog.DiscardHandler)}
	e, err := r.Restore(t.Context(), h, target)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	return content(t, e), nil
}

// TestSwitch proves that there is a snapshot after a change of the execution version, so that only earlier moments need a program
// with the version before. The error names it.
func TestSwitch(t *testing.T) {
	t.Parallel()
	next := model.Version{Number: model.NewestVersion + 1, Library: sqlite.Newest}
	n := newNode(t, model.Newest(), next)
	u := newTestUploader(n)
	u.config.Program = Program{Version: "1.2.3", Executions: []model.Version{model.Newest(), next}}
	n.archive(u)
	n.run("insert into t values (1, 'x')")
	before, old := n.Set.Applied(), content(t, n.Default())
	n.apply(&commandpb.Command{Body: &commandpb.Command_SetExecution{SetExecution: &commandpb.SetExecution{Execution: next.Execution()}}})
	n.run("insert into t values (2, 'y')")
	n.do(u.keeper.step) // is not due otherwise
	n.run("insert into t values (3, 'z')")
	n.archive(u)
	if got, err := restore(t, u, historyOf(t, u), Target{Index: before}, t.TempDir()); got != old {
		t.Errorf("before the switch: got %v, %v; want %v", got, err, old)
	}
	u.config.Program = Program{Version: "1.3.0", Executions: []model.Version{next}}
	if got, err := restore(t, u, historyOf(t, u), Target{}, t.TempDir()); got != content(t, n.Default()) {
		t.Errorf("the newest state with the next program: got %v, %v", got, err)
	}
	if _, err := restore(t, u, historyOf(t, u), Target{Index: before}, t.TempDir()); err == nil || !strings.Contains(err.Error(), "use rsqld 1.2.3") {
		t.Errorf("an old state with the next program: %v", err)
	}
}

// TestInterrupted proves that a restore finds entries that were merged meanwhile, and that one which found a damaged object
// continues after its repair.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	n, u, store := withSpans(t)
	h, dir := historyOf(t, u), t.TempDir()
	n.archive(u) // merges
	if now := historyOf(t, u); len(h.Log) != 6 || len(now.Log) != 2 {
		t.Fatalf("%d objects became %d", len(h.Log), len(now.Log))
	}
	last := historyOf(t, u).Log[1].name
	store[last] = slices.Clone(store[last])
	store[last][3] ^= 1
	if _, err := restore(t, u, h, Target{}, dir); !errors.Is(err, ErrDamaged) {
		t.Errorf("a damaged object: %v", err)
	}
	store[last][3] ^= 1
	if got, err := restore(t, u, historyOf(t, u), Target{}, dir); got != content(t, n.Default()) {
		t.Errorf("the rows are %v, %v; want %v", got, err, content(t, n.Default()))
	}
}

// TestWrongContent proves that a restore detects objects that are not damaged but have another content than the cluster.
func TestWrongContent(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	u := newTestUploader(n)
	n.archive(u)
	n.run("insert into t values (1, 'x')")
	n.archive(u)
	h, store := historyOf(t, u), u.config.Store.(memory)
	change := func(name string, m proto.Message, f func()) {
		t.Helper()
		correct := store[name]
		err := decode(correct, m)
		if err == nil {
			f()
			store[name], err = encode(m)
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := restore(t, u, h, Target{}, t.TempDir()); err == nil {
			t.Errorf("a restore accepts %s with another content", name)
		}
		store[name] = correct
	}
	var entries archivepb.Log
	change(h.Log[0].name, &entries, func() { entries.Chain++ })
	var part archivepb.Part
	change(partName(h.Snapshots[0].name, 0), &part, func() { part.Patches[0].Content[5000]++ })
}

// TestAfterGap proves that a snapshot follows immediately if entries have left the log, and that a time which occurred twice
// means the later one.
func TestAfterGap(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	u := newTestUploader(n)
	n.archive(u)
	n.now = n.now.Add(10 * time.Hour) // the clock is wrong
	n.run("insert into t values (1, 'lost')")
	n.compacted = n.Set.Applied()
	n.do(u.shipper.step, u.keeper.step)
	n.run("insert into t values (2, 'x')")
	n.now = n.now.Add(-9 * time.Hour)
	n.apply(&commandpb.Command{Body: &commandpb.Command_SetTime{SetTime: new(commandpb.SetTime)}})
	n.run("insert into t values (3, 'y')")
	want, at := content(t, n.Default()), n.now.Add(time.Minute)
	n.archive(u)
	n.now = n.now.Add(10 * time.Hour)
	n.run("insert into t values (4, 'z')")
	n.archive(u)
	if ranges := historyOf(t, u).Ranges(); len(ranges) != 2 || ranges[1].First != n.compacted {
		t.Errorf("after a gap at %d, the archive has %+v", n.compacted, ranges)
	}
	if got, err := restore(t, u, historyOf(t, u), Target{Time: at}, t.TempDir()); got != want {
		t.Errorf("at %v: got %v, %v; want %v", at, got, err, want)
	}
}

var (
	volume   = flag.Int("volume", 8, "size of the database in TestVolume, in MB")
	rowBytes = flag.Int("row", 1000, "size of its rows")
	hours    = flag.Int("hours", 3, "time that TestVolume simulates")
)

// TestVolume changes 1 % of the rows of a database per hour, each by its own write with random bytes, on random pages. The
// archive may take 3 % of the size of the database per hour.
func TestVolume(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	u := newTestUploader(n)
	rows := *volume << 20 / *rowBytes
	for first := 0; first < rows; first += 10_000 {
		n.run("insert into t with recursive c(i) as (select ?1 union all select i + 1 from c where i < ?2) select i, randomblob(?3) from c",
			int64(first), int64(min(rows, first+10_000)-1), int64(*rowBytes))
	}
	n.archive(u)
	complete := u.Status().Uploaded
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, *rowBytes)
	writes := rows / 100
	for i := range writes * *hours {
		n.now = n.now.Add(time.Hour / time.Duration(writes))
		random.Read(value)
		n.run("update t set b = ? where a = ?", value, int64(random.Uint64()%uint64(rows)))
		if i%max(1, writes/1800) == 0 { // every two seconds
			n.do(u.shipper.step)
		}
		if (i+1)%writes == 0 {
			n.archive(u)
		}
	}
	share := float64(u.Status().Uploaded-complete) / float64(*hours) / float64(*volume<<20) * 100
	t.Logf("%d MB, rows of %d bytes: the archive takes %.2f %% per hour", *volume, *rowBytes, share)
	if share > 3 {
		t.Error("that is more than 3 %")
	}
}
