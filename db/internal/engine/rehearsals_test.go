package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/changes"
	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// rehearseOn makes the next command a long write on the state of an engine.
func (l *log) rehearseOn(e *Engine) {
	l.rehearsed = &commandpb.Rehearsed{Chain: e.Chain().Hash, Time: max(l.time, e.LastTime())}
}

// rehearse starts the rehearsal of a text. Its entry is the last one of the log.
func (l *log) rehearse(e *Engine, text string) *rehearsal.Rehearsal {
	l.rehearseOn(e)
	return startRehearsal(l.t, e, l.statement(text))
}

// withdraw removes the last entry.
func (l *log) withdraw() { l.entries = l.entries[:len(l.entries)-1] }

// startRehearsal returns nil unless an entry is a long write.
func startRehearsal(t testing.TB, e *Engine, entry raft.Entry) *rehearsal.Rehearsal {
	t.Helper()
	c, err := command.Decode(entry.Data)
	if err != nil {
		t.Fatal(err)
	} else if c.Rehearsed == nil {
		return nil
	}
	c.Time = c.Rehearsed.Time // that of the proposal is not known yet
	r, err := e.Rehearsals().Start(c, rehearsal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// rehearseOrNot gives the next entry no rehearsal, a running, a finished, an interrupted or a discarded one.
func rehearseOrNot(t testing.TB, e *Engine, entry raft.Entry, random *rand.Rand) {
	if random.IntN(5) == 0 {
		return
	}
	r := startRehearsal(t, e, entry)
	if r != nil && random.IntN(2) == 0 {
		if err := r.Outcome().Err; err != nil {
			t.Fatalf("the rehearsal of entry %v: %v", entry.ID, err)
		}
	}
	if r != nil && random.IntN(3) == 0 {
		r.Discard()
	}
}

// feedOf returns the packed events that an engine has.
func feedOf(t testing.TB, e *Engine) string {
	var all []byte
	r, err := e.Changes().Read(e.Changes().Status().First)
	for more := true; more && err == nil; {
		var f changes.Frame
		f, more, err = r.TryNext()
		all = append(all, f.Events...)
	}
	if err != nil && !errors.Is(err, changes.ErrOff) {
		t.Fatal(err)
	}
	return string(all)
}

// expectEqualPages compares two small files, without the pages that their pointer map calls free. SQLite need not write
// those (sqlite.org/fileformat2.html#pointer_map_or_ptrmap_pages).
func expectEqualPages(t testing.TB, path, other string) {
	t.Helper()
	a, err := os.ReadFile(path)
	b, failed := os.ReadFile(other)
	if err != nil || failed != nil || len(a) != len(b) {
		t.Fatalf("the files have %d and %d bytes: %v, %v", len(a), len(b), err, failed)
	}
	for _, counter := range []int{24, 92} { // SQLite counts only some changes in WAL mode
		copy(a[counter:][:4], b[counter:])
	}
	const size, entryBytes, freePage = sqlite.PageSize, 5, 2
	for i := range len(a) / size {
		isFree := i >= 2 && a[size+entryBytes*(i-2)] == freePage
		if !isFree && !bytes.Equal(a[i*size:][:size], b[i*size:][:size]) {
			t.Errorf("page %d differs", i+1)
		}
	}
}

func expectLongWrites(t *testing.T, e *Engine, adopted, discarded, missed uint64) {
	t.Helper()
	c := e.Rehearsals().Counts()
	got, want := [...]uint64{c.Adopted.Load(), c.Discarded.Load(), c.Missed.Load()}, [...]uint64{adopted, discarded, missed}
	if got != want {
		t.Errorf("adopted, discarded and missed: %v, want %v", got, want)
	}
}

const (
	fromTen      = "with recursive c(i) as (select 10 union all select i + 1 from c) "
	endlessCount = "insert into t(n) " + fromTen + "select count(*) from c"
	endlessBlobs = "insert into t(n) " + fromTen + "select randomblob(3000) from c"
)

// A rehearsal is invisible until its entry commits it. Its SQL has the time of the rehearsal, also in a replay.
func TestRehearsalIsAdopted(t *testing.T) {
	e, l := openWithTable(t, map[string]string{model.SettingKeepChanges: "1h"})
	feed, now := feedOf(t, e), l.time/1e9
	o := l.rehearse(e, "insert into t(n) values(unixepoch()), (random())").Outcome()
	if got := rowsOf(t, e, "select count(*) from t"); !o.HasChanges || got != "2" || feedOf(t, e) != feed {
		t.Errorf("%s rows before the entry of %+v", got, o)
	}
	if r := l.applyOne(e); r.Index != e.Applied() || r.Statements[0].RowsAffected != 2 {
		t.Errorf("the entry returns %+v", r)
	}
	expectLongWrites(t, e, 1, 0, 0)
	if got := rowsOf(t, e, "select n from t where id = 3"); got != fmt.Sprint(now) {
		t.Errorf("the time is %s, want %d", got, now)
	}
	if replay := (replica{batch: 1}).run(t, l); replay.feed != feedOf(t, e) || replay.chain != e.Chain() {
		t.Errorf("a replay has the feed %q", replay.feed)
	}
}

// Whatever needs the writer ends a rehearsal, and does not wait for it.
func TestRehearsalIsDiscarded(t *testing.T) {
	for name, disturb := range map[string]func(*Engine, *log){
		"another entry": func(e *Engine, l *log) { l.must(e, "delete from t where id = 9") },
		"a transaction": func(e *Engine, l *log) { l.begin(e).Kill(model.ErrAbandoned) },
		"a snapshot": func(e *Engine, l *log) {
			ahead := openEngine(l.t, Config{})
			l.must(ahead, "delete from t where id = 9")
			image := snapshotOf(l.t, ahead)
			if err := e.set.Restore(image.Meta(), delivered(l.t, image, e.config.SnapshotDir)); err != nil {
				l.t.Fatal(err)
			}
		},
		"closing": func(e *Engine, l *log) { closedFile(l.t, e) },
	} {
		for _, text := range []string{"drop table t", endlessCount} {
			e, l := openWithTable(t, nil)
			r := l.rehearse(e, text)
			if l.withdraw(); text != endlessCount {
				<-r.Finished()
			}
			disturb(e, l)
			expectLongWrites(t, e, 0, 1, 0)
			if got, want := contentHash(t, closedFile(t, e)), (replica{batch: 1}).run(t, l); got != want.content {
				t.Errorf("%s after %s leaves other rows than a replay", name, text)
			}
		}
	}
}

// Nothing bounds the work of a long write on another state than that of its rehearsal.
func TestLongWriteAfterAnotherEntry(t *testing.T) {
	e, l := openWithTable(t, nil)
	l.statement("delete from t")
	l.rehearseOn(e)
	entry := l.statement(endlessCount)
	l.applyOne(e)
	c, _ := command.Decode(entry.Data)
	if _, err := e.Rehearsals().Start(c, rehearsal.Options{}); !errors.Is(err, rehearsal.ErrOvertaken) {
		t.Errorf("its rehearsal: %v", err)
	}
	if r := l.applyOne(e); !errors.Is(r.Err, model.ErrHeavy) {
		t.Errorf("its entry: %v", r.Err)
	}
}

// The session of a long write may expire before its entry, and a retry gets the stored result.
func TestLongWriteOutlastsSession(t *testing.T) {
	e, l := openWithTable(t, nil)
	l.grow(system.SessionLifetime - 10*time.Second)
	l.must(e, "select 1")
	write := func() *rehearsal.Rehearsal {
		l.rehearseOn(e)
		l.time += int64(time.Minute)
		c := &commandpb.Command{Session: make([]byte, 16), Seq: 1, Body: &commandpb.Command_Script{Script: new(commandpb.Script)}}
		c.GetScript().Statements = append(c.GetScript().Statements, withArguments("delete from t"))
		return startRehearsal(t, e, l.command(c))
	}
	write().Discard()
	first := l.applyOne(e)
	if o := write().Outcome(); first.Err != nil || o.HasChanges || o.Result.Index != first.Index {
		t.Errorf("the write returns %v, and its retry %+v", first.Err, o)
	}
}

// The limits of work bind a long write only if they are set.
func TestLimitsOfLongWrites(t *testing.T) {
	const text = "insert into t(n) " + fromTen + "select i from c limit 2000"
	for _, setting := range []string{model.SettingMaxRows, model.SettingMaxSteps} {
		e, l := openWithTable(t, map[string]string{setting: "1000"})
		if o := l.rehearse(e, text).Outcome(); o.HasChanges || model.ExceededLimit(o.Result.Err) != setting {
			t.Errorf("with %s: %+v", setting, o.Result)
		}
	}
	e, l := openWithTable(t, nil)
	limits := &writerOf(e).State.Limits
	limits.MaxRows, limits.MaxSteps, limits.MaxBytes = 1000, 1000, 1000 // as if these were the defaults
	x := l.begin(e)
	if _, err := x.try(text); err != nil {
		t.Errorf("a transaction: %v", err)
	}
	x.Kill(model.ErrAbandoned)
	if o := l.rehearse(e, text).Outcome(); !o.HasChanges {
		t.Errorf("with the defaults: %+v", o)
	}
}

// A runaway write fails at the resources of the node, and gives them back even while a read keeps SQLite's log.
func TestResourcesOfRehearsals(t *testing.T) {
	for text, want := range map[string]error{
		endlessBlobs:                 files.ErrTrialSpace,
		endlessBlobs + " order by 1": files.ErrTempSpace,
		"insert into t(n) select max(" + strings.Repeat("randomblob(2e7), ", 9) + "1)": memory.ErrExhausted,
	} {
		e, l := openEngine(t, Config{MaxTempBytes: 1 << 20, Memory: memory.New(96 << 20)}), newLog(t)
		l.bootstrap(nil)
		l.must(e, "create table t(n)")
		pin, err := e.Pin(t.Context(), model.SessionValues{})
		if err != nil {
			t.Fatal(err)
		}
		before := e.Size()
		e.disk.FreeSpace = func(string) (int64, error) { return DefaultReserve + 16<<20 - e.Size(), nil }
		r := l.rehearse(e, text)
		if <-r.Ended(); !errors.Is(r.Outcome().Err, want) || e.Size() > before {
			t.Errorf("%v, want %v; the files have grown from %d to %d bytes", r.Outcome().Err, want, before, e.Size())
		}
		pin.Close()
		l.withdraw()
		l.must(e, "insert into t values(1)")
	}
}

// A runaway transaction has the room of a rehearsal, and its space returns without a further write.
func TestRoomOfTransactions(t *testing.T) {
	const large = endlessBlobs + " limit 200000"
	for text, want := range map[string]error{
		large:                                   files.ErrTrialSpace,
		"insert into t values(randomblob(3e6))": files.ErrTrialSpace,
		"insert into t " + fromTen + "select randomblob(3000) from (select i from c limit 200000) order by 1": files.ErrTempSpace,
	} {
		e, l := openEngine(t, Config{MaxTempBytes: 1 << 20, KeptLogBytes: 1 << 20}), newLog(t)
		l.bootstrap(nil)
		l.must(e, "create table t(n)")
		e.disk.FreeSpace = func(string) (int64, error) { return DefaultReserve + 16<<20 - e.Size(), nil }
		x := l.begin(e)
		var err error
		for err == nil && e.Size() < 500<<20 {
			_, err = x.try(text)
		}
		if !errors.Is(err, want) || x.Err() == nil {
			t.Fatalf("%s: %v, want %v", text, err, want)
		}
		for e.Trim(); e.checkpointer.IsRunning(); {
			time.Sleep(time.Millisecond)
		}
		if e.Trim(); e.Size() > 2<<20 {
			t.Errorf("%s leaves %d bytes", text, e.Size())
		}
		l.must(e, "insert into t values(1)")
	}
}

// Long writes beside a read leave room for their checkpoint. One that is discarded returns its space.
func TestRehearsalsBesideRead(t *testing.T) {
	t.Parallel()
	const disk, reserve, row = 20 << 20, 2 << 20, 4 << 20
	e, l := openEngine(t, Config{Reserve: reserve}), newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(n)")
	pin, err := e.Pin(t.Context(), model.SessionValues{})
	noError(t, err)
	defer pin.Close()
	e.disk.FreeSpace = func(string) (int64, error) { return disk - e.Size(), nil }
	insert := fmt.Sprintf("insert into t values(zeroblob(%d))", row)
	discarded := l.rehearse(e, insert)
	noError(t, discarded.Outcome().Err)
	discarded.Discard()
	<-discarded.Ended()
	l.withdraw()
	if owed := e.set.Owed(); owed >= row {
		t.Errorf("%d bytes are still promised", owed)
	}
	for rows := int64(1); rows <= 3; rows++ { // the third one ends the read
		noError(t, l.rehearse(e, insert).Outcome().Err)
		l.apply(e)
		if log, err := e.room.LogSize(); err != nil || rows*row+log > disk-reserve {
			t.Fatalf("%d rows beside a log of %d bytes: %v", rows, log, err)
		}
	}
	r := l.rehearse(e, insert)
	if <-r.Ended(); !errors.Is(r.Outcome().Err, files.ErrTrialSpace) {
		t.Errorf("the fourth row: %v", r.Outcome().Err)
	}
	l.withdraw()
	noError(t, l.rehearse(e, "drop table t").Outcome().Err)
	l.apply(e)
}

// The limit of a database ends an endless write on each path.
func TestLimitEndsEndlessWrite(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{}), newLog(t)
	l.bootstrap(map[string]string{model.SettingDatabaseBytes: "1048576"})
	l.must(e, "create table t(n)")
	e.disk.FreeSpace = func(string) (int64, error) { return DefaultReserve + 64<<20 - e.Size(), nil }
	tried, err := l.try(t.Context(), e, endlessBlobs)
	noError(t, err)
	_, inTransaction := l.begin(e).try(endlessBlobs)
	r := l.rehearse(e, endlessBlobs)
	<-r.Ended()
	for _, err := range []error{tried.Result.Err, inTransaction, r.Outcome().Err} {
		if limit, is := errors.AsType[*model.LimitError](err); !is || limit.Setting != model.SettingDatabaseBytes {
			t.Errorf("got %v", err)
		}
	}
}

// Halt ends an entry without a result.
func TestHalt(t *testing.T) {
	for _, text := range []string{endlessCount, "delete from t"} {
		e, l := openWithTable(t, nil)
		l.rehearseOn(e)
		entry := l.statement(text)
		e.set.Halt()
		if results, err := e.set.Apply([]raft.Entry{entry}); len(results) > 0 || !errors.Is(err, model.ErrClosed) {
			t.Errorf("%s: %v, %v", text, results, err)
		}
		closedFile(t, e)
		if got := openEngine(t, Config{Dir: e.config.Dir}).Applied(); got != entry.ID.Index-1 {
			t.Errorf("%s: the next start has applied %d", text, got)
		}
	}
}

// A statement of a transaction that computes for long takes turns with long writes.
func TestTurnsOfTransactions(t *testing.T) {
	const endless = fromTen + "select count(*) from c"
	for _, text := range []string{endless, "insert into t " + endless} {
		e, l := openEngine(t, Config{}), newLog(t)
		l.bootstrap(nil)
		l.must(e, "create table t(n)")
		x, turns := l.begin(e), e.rehearsalTurns
		ended := make(chan error)
		go func() {
			_, err := x.try(text)
			ended <- err
		}()
		for turns.Used() == 0 {
			time.Sleep(time.Millisecond)
		}
		for range turns.Size() { // it must yield its turn, and can be ended while it waits for the next
			turns.Await(share.User{})
		}
		why := errors.New("enough")
		e.txns.EndExclusive(why)
		if err := <-ended; !errors.Is(err, why) || turns.Used() != turns.Size() {
			t.Errorf("%s ends with %v, and %d of %d turns are taken", text, err, turns.Used(), turns.Size())
		}
	}
}

// A read in a transaction runs on the writer, whose temporary files no pool of the reads bounds.
func TestTempFilesOfReadInTransaction(t *testing.T) {
	e, l := openEngine(t, Config{MaxTempBytes: 1 << 20}), newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(n)")
	_, err := l.begin(e).try(fromTen + "select count(distinct printf('%0400d', i)) from (select i from c limit 500000)")
	if !errors.Is(err, files.ErrTempSpace) {
		t.Errorf("a read with 200 MB of temporary files ends with %v", err)
	}
	l.must(e, "insert into t values(1)")
}
