package engine

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

const (
	increment = "update t set n = n + 1"
	// longTotal is the size of the long results. countedTotal is their counter, or -1 if that is not exact.
	longTotal    = "select total(length(result)) from _rsqld_sessions not indexed where length(result) > 256"
	countedTotal = "select coalesce((select seq from _rsqld_sessions where id = x'02' and entry = 1), -1)"
)

// keyID returns the ID of the session of an idempotency key.
func keyID(n int) []byte {
	id := sha256.Sum256(fmt.Append(nil, n))
	id[0] |= 0x80
	return id[:16]
}

// job adds a write for each of so many keys, a thousand in a second.
func (l *log) job(keys int, text string) {
	for n := range keys {
		l.time -= int64(1006 * time.Millisecond)
		l.numbered(keyID(n), 1, text)
	}
}

func (l *log) switchTo(version uint32) {
	l.setExecution(model.Version{Number: version, Library: sqlite.Newest})
}

// foundedAt returns a cluster with a counter, whose file has never had a later execution version.
func foundedAt(t *testing.T, version uint32) (*Engine, *log) {
	e, l := openEngine(t, Config{}), newLog(t)
	l.founding = version
	l.bootstrap(nil)
	l.must(e, "create table t(n); insert into t values(0)")
	return e, l
}

// A key counts for an hour and no longer, also if a quiet database has not removed its row yet.
func TestManyKeysExpire(t *testing.T) {
	t.Parallel()
	const keys = 6000
	e, l := foundedAt(t, model.NewestVersion)
	check := func(when string, jobs int) {
		t.Helper()
		l.mustSet(e.set)
		if got, want := rowsOf(t, e, "select n from t"), fmt.Sprint(jobs*keys); got != want {
			t.Errorf("%s: %s writes were executed, want %s", when, got, want)
		}
	}
	l.job(keys, increment)
	l.grow(system.SessionLifetime - time.Minute)
	l.job(keys, increment)
	check("a retry within the hour", 1)
	l.grow(2 * time.Minute)
	l.mustSet(e.set)
	for _, n := range []int{keys / 2, keys - 1} { // in the table, and in the ring
		if r, err := e.Recall([16]byte(keyID(n)), 1, digestOf(increment)); r != nil || err != nil {
			t.Errorf("a reader recalls key %d: %+v, %v", n, r, err)
		}
	}
	l.job(keys, increment)
	check("the next run", 2)

	l.grow(system.SessionLifetime + time.Minute)
	for range keys / 3 {
		l.script("select 1")
	}
	l.mustSet(e.set)
	if rows := plainInt(t, e, "select count(*) from _rsqld_sessions"); rows != 0 {
		t.Errorf("%d expired rows remain", rows)
	}
}

// A session has an old row, which waits behind many expired ones, and a newer write in the ring. The retry of that
// write must not be taken for the successor of the row.
func TestLateRetryBehindExpiredRows(t *testing.T) {
	t.Parallel()
	e, l := foundedAt(t, model.NewestVersion)
	l.job(6000, "select 1")
	session := sessionID(l.passed.Age, 1)
	l.numbered(session, 1, "select zeroblob(100)")
	l.numbered(session, 2, increment)
	l.grow(system.SessionLifetime + 10*time.Minute)
	l.mustSet(e.set)
	for _, version := range []uint32{model.NewestVersion, uint32(model.OrderedResults) - 1} {
		for e.Execution() > version {
			l.switchTo(e.Execution() - 1)
			l.mustSet(e.set)
		}
		l.numbered(session, 2, increment)
		if r := l.applySet(e.set); !r.Repeated || rowsOf(t, e, "select n from t") != "1" {
			t.Errorf("in version %d the write was executed again: %+v", version, r)
		}
	}
}

// A session that replaces its long result displaces no other, and a lowered bound is reached without a long entry.
func TestDisplacingResults(t *testing.T) {
	t.Parallel()
	const size, bound = 20_000, 2 << 20
	returning := fmt.Sprintf("%s returning zeroblob(%d)", increment, size)
	e, l := foundedAt(t, uint32(model.OrderedResults)-1)
	session := sessionID(0, 1)
	l.job(200, returning)
	for seq := range uint64(100) { // the counter of this version includes all of them
		l.numbered(session, 1+seq, returning)
	}
	l.switchTo(uint32(model.OrderedResults))
	l.changeSetting(model.SettingDatabaseBytes, "1048576")
	l.mustSet(e.set)
	for n := range 200 {
		before := plainInt(t, e, longTotal)
		l.numbered(keyID(1000+n), 1, returning)
		l.mustSet(e.set)
		if total := plainInt(t, e, longTotal); total < before-2*size || total > max(before, bound) {
			t.Fatalf("a write has changed the total from %d to %d", before, total)
		}
	}
	for seq := range uint64(200) {
		l.numbered(session, 1000+seq, returning)
	}
	l.numbered(keyID(1110), 1, returning)
	if r := l.applySet(e.set); !r.Repeated || r.Statements[0].RowsDropped {
		t.Errorf("replaced results have displaced that of a key")
	}
	if total := plainInt(t, e, longTotal); total > bound || total < bound-2*size || total != plainInt(t, e, countedTotal) {
		t.Errorf("the total is %d, and its counter %d", total, plainInt(t, e, countedTotal))
	}
	l.grow(system.SessionLifetime / 2)
	l.numbered(keyID(2000), 1, returning)
	l.grow(system.SessionLifetime * 3 / 4)
	l.mustSet(e.set)
	if total := plainInt(t, e, longTotal); total > 2*size || total != plainInt(t, e, countedTotal) {
		t.Errorf("after the expiry the total is %d, and its counter %d", total, plainInt(t, e, countedTotal))
	}
}

// The row of the index can add a page to the schema, which counts in the size of the database.
func TestIndexOfResultsIsMeasured(t *testing.T) {
	t.Parallel()
	grown := 0
	for length := 0; length < sqlite.PageSize; length += 128 {
		s, l := openSet(t, Config{}), newLog(t)
		l.founding = uint32(model.OrderedResults) - 1
		l.bootstrap(map[string]string{model.SettingDatabaseBytes: "1048576"})
		a := l.create("a")
		l.in(a, fmt.Sprintf("create view v as select '%*s'", length, ""))
		l.switchTo(uint32(model.OrderedResults))
		l.mustSet(s)
		before := shownSize(t, s, a)
		l.in(a, "select 1")
		l.mustSet(s)
		if shownSize(t, s, a) > before {
			grown++
		}
		noError(t, s.Close())
	}
	if grown == 0 {
		t.Error("the schema has never grown")
	}
}

// The first commit after a restore does not change the schema under another transaction.
func TestRestoredResultsHaveTheirIndex(t *testing.T) {
	t.Parallel()
	e, l := foundedAt(t, model.NewestVersion)
	l.restore(prepare(t, backupFile(t, e)))
	l.mustSet(e.set)
	x := l.beginConcurrent(e)
	x.must(increment)
	l.must(e, increment)
	x.finish()
	l.mustSet(e.set)
}

// A restore takes the place of a session's older write in the ring. If that record stayed, a replica that reads the
// ring again would take it for the newest one.
func TestRestoreLeavesNoRecentResult(t *testing.T) {
	t.Parallel()
	e, l := foundedAt(t, model.NewestVersion)
	file, session := prepare(t, backupFile(t, e)), sessionID(l.passed.Age, 1)
	upload := l.next()
	l.part(file, 0, len(file))
	replaced := l.next()
	l.numbered(session, 1, increment)
	l.numbered(session, 2, increment)
	for l.next() < replaced+system.RecentEntries {
		l.script("select 1")
	}
	l.finish(upload)
	l.script("select 1")
	l.mustSet(e.set)
	abandon(e)
	l.numbered(session, 2, increment)
	if r := l.applySet(e.set); !r.Repeated {
		t.Errorf("the retry was executed again: %+v", r)
	}
}

// numberedWrite is a write that a test may send again. It stores its own number.
type numberedWrite struct {
	session []byte
	seq     uint64
	text    string
	// entry is the one that has executed it last, at age.
	entry raft.Index
	age   int64
}

// retrier sends random writes and retries, and knows which of them may be executed.
type retrier struct {
	*log
	random *rand.Rand
	e      *Engine
	// newest contains the newest write of each session and key. The first ones belong to sessions.
	newest []*numberedWrite
}

const retrierSessions = 40

func (r *retrier) send(i int) {
	w := r.newest[i]
	isRetry := w != nil && (i >= retrierSessions || r.random.IntN(3) == 0)
	if !isRetry {
		next := &numberedWrite{session: keyID(i), seq: 1}
		if i < retrierSessions && w != nil {
			next.session, next.seq = w.session, w.seq+1
		} else if i < retrierSessions {
			next.session = binary.BigEndian.AppendUint64(sessionID(r.passed.Age, 0)[:8], uint64(r.next()))
		}
		size := []int{0, 0, 100, 300, 3000, 90_000}[r.random.IntN(6)]
		next.text = fmt.Sprintf("%s returning zeroblob(%d)", increment, size)
		w = next
	}
	r.numbered(w.session, w.seq, w.text)
	got, isOver := r.applySet(r.e.set), r.passed.Age-w.age > int64(system.SessionLifetime)
	switch {
	case errors.Is(got.Err, system.ErrSessionExpired) && r.passed.Age-r.newest[i].age > int64(system.SessionLifetime):
		r.newest[i] = nil
	case got.Err != nil:
		r.t.Fatalf("entry %d: %v", got.Index, got.Err)
	case got.Repeated && (!isRetry || got.Index != w.entry):
		r.t.Fatalf("entry %d has the result of entry %d, want %d", r.next()-1, got.Index, w.entry)
	case got.Repeated && isOver && i >= retrierSessions && model.OrderedResults.In(r.e.Execution()):
		r.t.Fatalf("entry %d has the result of an expired key", r.next()-1)
	case !got.Repeated && isRetry && (!isOver || i < retrierSessions):
		r.t.Fatalf("entry %d has executed the write of entry %d again", got.Index, w.entry)
	case !got.Repeated:
		w.entry, w.age, r.newest[i] = got.Index, r.passed.Age, w
	}
}

// No write is executed twice and none is omitted, while results expire and are displaced, the cluster changes between
// two execution versions, and files are restored. Replicas with other batches, restarts and snapshots are equal.
func TestRetriesAcrossVersions(t *testing.T) {
	t.Parallel()
	for seed := *workloadSeed; seed < *workloadSeed+sized(1, *retrySeeds); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			retryAcrossVersions(t, seed)
		})
	}
}

var retrySeeds = flag.Uint64("retries", 3, "the number of seeds in TestRetriesAcrossVersions without -short")

func retryAcrossVersions(t *testing.T, seed uint64) {
	const before, after = uint32(model.OrderedResults) - 1, uint32(model.OrderedResults)
	e, l := foundedAt(t, before)
	l.changeSetting(model.SettingDatabaseBytes, "8388608")
	file := prepare(t, backupFile(t, e))
	r := &retrier{log: l, random: rand.New(rand.NewPCG(seed, 11)), e: e, newest: make([]*numberedWrite, 1500)}
	for range 2500 {
		switch n := r.random.IntN(2000); {
		case n < 2, n < 8 && e.Execution() == before:
			l.switchTo(before + after - e.Execution())
		case n < 10:
			l.grow(time.Duration(r.random.Int64N(int64(70 * time.Minute))))
		case n < 12:
			l.changeSetting(model.SettingDatabaseBytes, []string{"8388608", "20000000"}[n%2])
		case n < 13:
			l.restore(file)
		case n < 15:
			l.script("analyze")
		case n < 800:
			r.send(r.random.IntN(retrierSessions))
			continue
		default:
			l.time -= int64(900 * time.Millisecond)
			r.send(retrierSessions + r.random.IntN(len(r.newest)-retrierSessions))
			continue
		}
		l.mustSet(e.set)
		if counted := plainInt(t, e, countedTotal); counted >= 0 && counted < plainInt(t, e, longTotal) {
			t.Fatalf("the counter is %d, and the total %d", counted, plainInt(t, e, longTotal))
		}
	}
	if got := answerOf(t, e, "pragma integrity_check"); got != "ok" {
		t.Error(got)
	}
	l.mustBeEqual(t)
}

// Users see the index of the stored results neither in a listing nor in a backup.
func TestIndexOfResultsIsHidden(t *testing.T) {
	t.Parallel()
	e, l := foundedAt(t, model.NewestVersion)
	l.job(600, "select zeroblob(600)")
	l.must(e, "analyze")
	const internal = "select count(*) from sqlite_schema where name glob '_rsqld*'"
	if plainInt(t, e, internal+" and type = 'index'") != 1 {
		t.Fatal("the database has no index of its results")
	}
	for _, query := range []string{internal, "select count(*) from sqlite_stat1 where tbl <> 't'"} {
		if got := rowsOf(t, e, query); got != "0" {
			t.Errorf("%s returns %s", query, got)
		}
	}
	backup, err := os.ReadFile(backupFile(t, e))
	noError(t, err)
	if bytes.Contains(backup, []byte("_rsqld")) {
		t.Error("the backup has an internal name")
	}
}
