package engine

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// replica describes how a copy of the database is created from a log. It covers everything that may differ between the
// nodes of a cluster.
type replica struct {
	name string
	// batch is the maximum number of entries in a call of Apply.
	batch int
	// restarts is the average number of entries between two restarts, or 0 for no restarts. With restarts, batches end
	// at random entries.
	restarts int
	// snapshots reports that the replica moves to a new directory in the middle of the log, by a snapshot of itself.
	snapshots bool
	// leads is the average number of entries between two transactions that the replica runs for a client and does not
	// commit, or 0 for none. With transactions, batches end at random entries.
	leads int
	// rehearses makes the replica adopt, discard or miss the rehearsal of each long write that begins a batch.
	rehearses bool
	// cachePages is the size of the writer's page cache; 0 selects that of the program.
	cachePages int
	// overwrite makes SQLite overwrite deleted data (PRAGMA secure_delete).
	overwrite bool
	// omitted contains the sources of determinism that the replica does not use.
	omitted writer.Source
}

// replicas apply every log. The results of the others are compared with those of the first one.
var replicas = []replica{
	{name: "one by one", batch: 1, leads: 4},
	{name: "17", batch: 17, restarts: 60, cachePages: 10},
	{name: "500", batch: 500, restarts: 900, cachePages: 100},
	{name: "61", batch: 61, restarts: 150, snapshots: true, cachePages: 1000},
}

// comparedReplicas returns all replicas, or with -short the one that leads and the one that restarts and restores snapshots.
func comparedReplicas() []replica {
	if testing.Short() {
		return []replica{replicas[0], replicas[3]}
	}
	return replicas
}

// outcome is the result of applying a log.
type outcome struct {
	feed    string
	results []*model.Result
	chain   model.Chain
	content string
	file    string // of the closed database
	// err is the error with which the engine stopped because it detected its own nondeterminism.
	err error
}

// run applies the log to a new database.
func (r replica) run(t testing.TB, l *log) (o outcome) {
	t.Helper()
	random := rand.New(rand.NewPCG(uint64(r.batch), 1))
	e := r.open(t, Config{})
	for applied := 0; applied < len(l.entries); applied = int(e.Applied()) {
		batch := l.entries[applied:min(applied+r.batch, len(l.entries))]
		if r.restarts+r.leads > 0 && random.IntN(2) == 0 {
			batch = batch[:1+random.IntN(len(batch))]
		}
		if !r.uses(writer.SourceClock) {
			writerOf(e).Config().Clock.SetUnixNano(time.Now().UnixNano())
		}
		if r.rehearses {
			rehearseOrNot(t, e, batch[0], random)
		}
		got, err := e.set.Apply(batch)
		if err == nil && e.suspicion != (suspicion{}) { // the retry would hide the fault
			err = fmt.Errorf("the batch of entry %d has succeeded only on a new connection", e.suspicion.first)
		}
		if err != nil {
			o.err = fmt.Errorf("replica %s stopped at entry %d (%s): %w", r.name, e.Applied()+1, l.text(int(e.Applied())), err)
			return o
		}
		for _, one := range got {
			result, _ := one.(*model.Result)
			o.results = append(o.results, result)
		}
		if r.leads > 0 && random.IntN(r.leads) < len(batch) {
			lead(t, e, &workload{Rand: random, still: random.IntN(2) == 0})
		}
		if writerOf(e).Conn.HasTemporary() && r.uses(writer.SourceTemporary) &&
			(model.ClosedTemporary.In(e.Execution()) || !e.State().LimitsContent()) {
			t.Fatalf("replica %s has temporary objects after entry %d (%s)", r.name, e.Applied(), l.text(int(e.Applied()-1)))
		}
		if r.restarts > 0 && random.IntN(r.restarts) < len(batch) {
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			e = r.open(t, Config{Dir: e.config.Dir})
		}
		if r.snapshots && applied < len(l.entries)/2 && int(e.Applied()) >= len(l.entries)/2 {
			e = r.moved(t, e)
		}
	}
	o.chain, o.feed = e.Chain(), feedOf(t, e)
	o.file = closedFile(t, e)
	o.content = contentHash(t, o.file)
	return o
}

// lead runs a random transaction for a client and rolls it back, as a leader does before it proposes the transaction's
// entry.
func lead(t testing.TB, e *Engine, w *workload) {
	t.Helper()
	x, err := e.Begin(model.SessionValues{ForeignKeys: w.IntN(2) == 0}, txn.StepOptions{UnixNano: e.LastTime(), Seed: w.Uint64()})
	if err != nil {
		t.Fatal(err)
	}
	for text := w.statement(); text != "" && x.Err() == nil; {
		r, rest, err := x.Run(t.Context(), txn.StepOptions{Seed: w.Uint64()}, text, new(model.Arguments))
		if err == nil && r.Rows != nil {
			if err := r.Rows.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if text = rest; text == "" && w.IntN(3) > 0 {
			text = w.statement()
		}
	}
	x.Kill(errors.New("the client has left"))
}

// moved closes e and returns a new engine with the same content.
func (r replica) moved(t testing.TB, e *Engine) *Engine {
	t.Helper()
	image, next := snapshotOf(t, e), r.open(t, Config{})
	if err := next.set.Restore(image.Meta(), delivered(t, image, next.config.SnapshotDir)); err != nil {
		t.Fatal(err)
	}
	closedFile(t, e)
	closedFile(t, next)
	return r.open(t, Config{Dir: next.config.Dir})
}

// closedFile closes e and returns the path of its database.
func closedFile(t testing.TB, e *Engine) string {
	t.Helper()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return e.file()
}

func (r replica) uses(s writer.Source) bool { return r.omitted&s == 0 }

func (r replica) open(t testing.TB, config Config) *Engine {
	t.Helper()
	e := openEngine(t, config)
	writerOf(e).Omit(r.omitted)
	if r.cachePages > 0 {
		if err := writerOf(e).Conn.Exec(fmt.Sprintf("PRAGMA cache_size=%d", r.cachePages)); err != nil {
			t.Fatal(err)
		}
	}
	if r.overwrite {
		if err := writerOf(e).Conn.Exec("PRAGMA secure_delete=1"); err != nil {
			t.Fatal(err)
		}
	}
	return e
}

// difference describes how two outcomes differ. It returns an empty string if they are equal.
func (l *log) difference(got, want outcome) string {
	if got.err != nil || want.err != nil {
		return fmt.Sprintf("errors %v and %v", got.err, want.err)
	}
	for i := range want.results {
		if !reflect.DeepEqual(got.results[i], want.results[i]) {
			return fmt.Sprintf("entry %d (%s):\n got %+v\nwant %+v", i+1, l.text(i), got.results[i], want.results[i])
		}
	}
	if got.chain != want.chain || got.content != want.content {
		return fmt.Sprintf("chain %v and content %.8s, want %v and %.8s: tables %v", got.chain, got.content, want.chain, want.content,
			differingTables(l.t, got.file, want.file))
	}
	return ""
}

// differingTables lists the tables of two closed databases whose rows differ.
func differingTables(t testing.TB, files ...string) (tables []string) {
	hashes := []map[string]string{tableHashes(t, files[0]), tableHashes(t, files[1])}
	for table, hash := range hashes[0] {
		if hashes[1][table] != hash {
			tables = append(tables, table)
		}
	}
	return tables
}

// mustBeEqual applies the log on the compared replicas and returns their common outcome.
func (l *log) mustBeEqual(t testing.TB) outcome {
	t.Helper()
	want := replicas[0].run(t, l)
	if want.err != nil {
		t.Fatal(want.err)
	}
	for _, r := range comparedReplicas()[1:] {
		if differs := l.difference(r.run(t, l), want); differs != "" {
			t.Fatalf("replica %s: %s", r.name, differs)
		}
	}
	return want
}

// contentHash returns a hash of all rows of all tables with their rowids. The database must be closed.
func contentHash(t testing.TB, file string) string {
	t.Helper()
	hashes := tableHashes(t, file)
	all := sha256.New()
	for _, table := range slices.Sorted(maps.Keys(hashes)) {
		fmt.Fprintln(all, table, hashes[table])
	}
	return hex.EncodeToString(all.Sum(nil))
}

// tableHashes returns a hash of the rows of each table, including shadow tables, and that of the schema under the name
// "".
func tableHashes(t testing.TB, file string) map[string]string {
	t.Helper()
	conn, err := sqlite.Open(file, sqlite.ReaderOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	must := func(sql string, row func(*sqlite.Stmt) error) {
		if err := model.Query(conn, sql, row); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	hashes := make(map[string]string)
	hash := func(table, sql string) {
		sum, packed := sha256.New(), []byte(nil)
		must(sql, func(s *sqlite.Stmt) error {
			packed = model.AppendRow(packed[:0], s, s.ColumnCount())
			_, err := sum.Write(packed)
			return err
		})
		hashes[table] = hex.EncodeToString(sum.Sum(nil))
	}
	hash("", "select name, type, sql, rootpage from sqlite_schema order by name, type")
	var tables []string
	// A full-text table with external content has no rows of its own, and its content may not exist.
	const stored = "select name from sqlite_schema where type = 'table' and sql not like '%using fts5(%content=%'"
	must(stored, func(s *sqlite.Stmt) error {
		tables = append(tables, s.ColumnText(0))
		return nil
	})
	for _, table := range tables {
		sql := fmt.Sprintf("select rowid, * from %q", table)
		if _, _, err := conn.Prepare(sql); err != nil { // WITHOUT ROWID
			sql = fmt.Sprintf("select * from %q", table)
		}
		hash(table, sql)
	}
	must("pragma integrity_check", func(s *sqlite.Stmt) error {
		if found := s.ColumnText(0); found != "ok" {
			t.Errorf("integrity check: %s", found)
		}
		return nil
	})
	return hashes
}

// powers returns the number of failed entries and their codes. Tests use it to check that a workload is meaningful.
func (o outcome) powers() (failed int, codes []int) {
	for _, r := range o.results {
		if r != nil && r.Err != nil {
			failed++
			codes = append(codes, r.Extended)
		}
	}
	slices.Sort(codes)
	return failed, slices.Compact(codes)
}

// Replicas that apply the same adverse entries with different batches, cache sizes and restarts have equal results,
// chains and rows.
func TestEqualHostile(t *testing.T) {
	t.Parallel()
	o := hostileLog(t, 600, nil).mustBeEqual(t)
	if failed, codes := o.powers(); failed < 100 || failed > 450 || len(codes) < 6 {
		t.Errorf("%d of %d entries failed, with codes %v: the workload proves little", failed, len(o.results), codes)
	}
}

// If one source of determinism is disabled, the replicas differ, or one of them detects it. This shows that the tests
// of equality can detect each kind of error.
func TestEqualFailsWithout(t *testing.T) {
	if testing.Short() {
		t.Skip("it applies its log sixteen times")
	}
	t.Parallel()
	l := hostileLog(t, 300, nil)
	l.script(strings.Repeat("insert into t(a, at) values('late', strftime('%f'));", 3))
	staleStatistics(l)
	l.script("pragma foreign_keys=on")
	l.session = &model.SessionValues{}
	for range 100 {
		l.script("insert into strict_child values(888888)") // this value is in no other entry
	}
	for i, name := range []string{"the clock", "the seed", "the state reset", "the check of foreign keys", "the schema read anew", "the veto", "the values of the session", "the removal of temporary objects"} {
		without := writer.Source(1) << i
		want := replica{name: "one by one", batch: 1, omitted: without}.run(t, l)
		other := replica{name: "25", batch: 25, restarts: 40, omitted: without}.run(t, l)
		if differs := l.difference(other, want); differs == "" {
			t.Errorf("without %s nothing differs", name)
		}
	}
}

// staleStatistics adds entries whose rows depend on whether the statistics in memory are equal to those of the file.
func staleStatistics(l *log) {
	l.script("create table s(id integer primary key, a, b); create table chosen(id)",
		`insert into s with recursive n(i) as (select 1 union all select i + 1 from n where i < 3000)
			select i, case when i > 2990 or i % 400 = 1 then 1 else i end, i % 2 from n order by i * 7919 % 3001`,
		"create index s_a on s(a, id desc); create index s_b on s(b)")
	for range 12 {
		l.script("analyze; insert into absent values(1)")
		l.script("insert into chosen select id from s where a = 1 and b = 1 limit 5")
	}
}
