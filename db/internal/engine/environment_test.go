package engine

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/internal/engine/checkpoint"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Extended result codes for errors of the operating system (sqlite.org/rescode.html).
const (
	codeIORead  = 266
	codeIOWrite = 778
	codeIOSync  = 1034
)

// outage makes file operations of an engine fail: the at-th matching operation since arm, and also all later ones if
// lasting is true. It counts the operations of all goroutines.
type outage struct {
	op      sqlite.FaultOp
	file    string // a suffix; empty: all files
	code    int
	lasting bool

	armed atomic.Bool
	at    int64
	seen  atomic.Int64
	// failed counts the operations that failed.
	failed atomic.Int64
}

// arm makes the at-th operation from now on fail; 1 is the next one.
func (o *outage) arm(at int64) {
	o.at = at
	o.seen.Store(0)
	o.failed.Store(0)
	o.armed.Store(true)
}

// disarm ends the outage and reports whether any operation failed.
func (o *outage) disarm() bool {
	o.armed.Store(false)
	return o.failed.Load() > 0
}

func (o *outage) fault(op sqlite.FaultOp, file string, _ int64, _ int) int {
	if !o.armed.Load() || op != o.op || !strings.HasSuffix(file, o.file) {
		return 0
	}
	if n := o.seen.Add(1); n < o.at || n > o.at && !o.lasting {
		return 0
	}
	o.failed.Add(1)
	return o.code
}

// outages returns the possible faults of a disk during Apply. It writes in commits, and in statements whose pages do
// not fit into the cache, and it reads pages that are not in the cache.
func outages() map[string]*outage {
	return map[string]*outage{
		"a full disk":            {op: sqlite.FaultWrite, code: sqlite.CodeFull, lasting: true},
		"one write without room": {op: sqlite.FaultWrite, code: sqlite.CodeFull},
		"writes that fail":       {op: sqlite.FaultWrite, code: codeIOWrite, lasting: true},
		"one write that fails":   {op: sqlite.FaultWrite, code: codeIOWrite},
		"reads that fail":        {op: sqlite.FaultRead, code: codeIORead, lasting: true},
		"one read that fails":    {op: sqlite.FaultRead, code: codeIORead},
	}
}

// outageStride returns n if TestOutageAtEveryOperation makes every n-th operation fail.
func outageStride() int64 {
	if testing.Short() {
		return 8
	}
	return 1
}

// apply passes the next entries of the log to e until no operation fails. In each attempt, the outage begins
// outageStride operations later. It returns the results and the number of failed attempts.
func (o *outage) apply(t *testing.T, l *log, e *Engine, batch int, cachePages int) (results []*model.Result, failures int) {
	t.Helper()
	for at := 1 + int64(batch)%outageStride(); ; at += outageStride() {
		base := mustBase(t, e) // opens the database again without faults
		if err := writerOf(e).Conn.Exec(fmt.Sprintf("PRAGMA cache_size=%d; PRAGMA shrink_memory", cachePages)); err != nil {
			t.Fatal(err)
		}
		first := int(base.Applied.Index)
		entries := l.entries[first:min(first+batch, len(l.entries))]
		chain := e.Chain()
		o.arm(at)
		got, err := e.set.Apply(entries)
		failed := o.disarm()
		for _, one := range got {
			result, _ := one.(*model.Result)
			results = append(results, result)
		}
		if applied := int(mustBase(t, e).Applied.Index); applied != first+len(got) {
			t.Fatalf("operation %d: %d results, and the index went from %d to %d", at, len(got), first, applied)
		}
		if err == nil && !failed {
			return results, failures
		}
		failures++
		if err == nil {
			t.Fatalf("operation %d from entry %d on: the disk failed, and Apply does not say so", at, first+1)
		}
		if len(got) == 0 && e.Chain() != chain {
			t.Fatalf("operation %d: nothing was applied and the chain went from %v to %v", at, chain, e.Chain())
		}
	}
}

// TestOutageAtEveryOperation: if any read or write of the database fails while entries are applied, once or
// permanently, nothing is stored of the failed entries. When the disk works again, the same entries produce the
// results, the chain, the rows and the recorded changes of a replica without faults.
func TestOutageAtEveryOperation(t *testing.T) {
	long(t)
	t.Parallel()
	l := hostileLog(t, 100, map[string]string{model.SettingKeepChanges: "1h"})
	want := replicas[0].run(t, l)
	if want.err != nil {
		t.Fatal(want.err)
	}
	changes := fmt.Sprint(recordedIn(t, want))
	for name, o := range outages() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := openEngine(t, Config{Fault: o.fault})
			var got outcome
			failures := 0
			for batch := 1; int(e.Applied()) < len(l.entries); batch = batch%17 + 1 {
				results, failed := o.apply(t, l, e, batch, 10)
				got.results, failures = append(got.results, results...), failures+failed
			}
			got.chain = e.Chain()
			if fmt.Sprint(recorded(t, e, 2)) != changes {
				t.Error("other changes are recorded")
			}
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			got.content = contentHash(t, e.file())
			if differs := l.difference(got, want); differs != "" {
				t.Fatal(differs)
			}
			t.Logf("%d failures", failures)
			if failures < len(l.entries)/2 {
				t.Errorf("%d failures prove little", failures)
			}
		})
	}
}

// churn applies entries that write the given number of megabytes and leave few rows.
func churn(l *log, e *Engine, megabytes int) error {
	for range megabytes {
		l.script("insert into t(a) select randomblob(100000) from (values(1), (2), (3), (4), (5), (6), (7), (8), (9), (10))")
		l.script("delete from t where id % 9 or id < (select max(id) from t) - 90")
		if _, err := e.set.Apply(l.entries[e.Applied():]); err != nil {
			return err
		}
	}
	return nil
}

// TestCheckpointOutage: if checkpoints of the write-ahead log fail, entries are still applied and none is lost. The log
// grows and is copied into the database when the disk works again. The rows are then those of a replica without faults.
func TestCheckpointOutage(t *testing.T) {
	long(t)
	t.Parallel()
	const database = ".sqlite"
	for name, o := range map[string]*outage{
		"no room in the database":   {op: sqlite.FaultWrite, file: database, code: sqlite.CodeFull, lasting: true},
		"database not written":      {op: sqlite.FaultWrite, file: database, code: codeIOWrite, lasting: true},
		"log not read":              {op: sqlite.FaultRead, file: "-wal", code: codeIORead, lasting: true},
		"one write to the database": {op: sqlite.FaultWrite, file: database, code: codeIOWrite},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := Config{Fault: o.fault}
			if o.op == sqlite.FaultRead {
				// Entries read the log too when their pages have left the cache, which all connections share. Only the
				// checkpointer gets this fault: it connects later.
				config.Fault = nil
			}
			e, l := openEngine(t, config), newLog(t)
			e.config.Fault = o.fault
			l.must(e, "create table t(id integer primary key, a)")
			o.arm(1)
			if err := churn(l, e, 18); err != nil {
				t.Fatal(err)
			}
			settle(l, e)
			if !o.disarm() {
				t.Fatal("no checkpoint failed: the test does not cover this case")
			}
			if err := churn(l, e, 20); err != nil {
				t.Fatal(err)
			}
			settle(l, e)
			l.must(e, "update t set a = 1 where 0") // restarts the log
			if frames, _ := noop(t, e); frames*writer.FrameBytes > checkpoint.Bytes {
				t.Errorf("the log has %d frames, though the disk works", frames)
			}
			other := openEngine(t, Config{})
			for int(other.Applied()) < len(l.entries) {
				if _, err := other.set.Apply(l.entries[other.Applied():]); err != nil {
					t.Fatal(err)
				}
			}
			if e.Chain() != other.Chain() {
				t.Errorf("the chain is %v, want %v", e.Chain(), other.Chain())
			}
			if err := errors.Join(e.Close(), other.Close()); err != nil {
				t.Fatal(err)
			}
			if got, want := contentHash(t, e.file()), contentHash(t, other.file()); got != want {
				t.Error("the rows differ from those of a replica whose disk never failed")
			}
		})
	}
}

// After one failed sync of a checkpoint, the engine answers nothing and changes no file, not even when it is closed.
func TestFailedSync(t *testing.T) {
	t.Parallel()
	for _, o := range []*outage{
		{op: sqlite.FaultSync, file: ".sqlite", code: codeIOSync},
		{op: sqlite.FaultSync, file: "-wal", code: codeIOSync},
		{op: sqlite.FaultTruncate, file: ".sqlite", code: sqlite.CodeIOErr},
	} {
		e, l := openEngine(t, Config{Fault: o.fault}), newLog(t)
		l.must(e, "create table t(a)", "insert into t values(1)")
		o.arm(1)
		h := e.txns.Lock(txn.End)
		err := h.Writer().EmptyLog(0)
		h.Unlock()
		if !o.disarm() || err == nil {
			t.Fatalf("no %v of %s has failed: %v", o.op, o.file, err)
		}
		content := func() string {
			return fmt.Sprint(files.HashFile(t.Context(), e.file())) +
				fmt.Sprint(files.HashFile(t.Context(), e.file()+"-wal"))
		}
		before := content()
		_, err = e.Query(t.Context(), model.SessionValues{}, "select * from t", nil, &rows{})
		if !errors.Is(err, durable.ErrSyncFailed) {
			t.Errorf("a read returns %v", err)
		}
		l.script("insert into t values(2)")
		if results, err := e.set.Apply(l.entries[1:]); err == nil || len(results) > 0 {
			t.Errorf("an entry has %d results and the error %v", len(results), err)
		}
		if err := e.Close(); err != nil || content() != before {
			t.Errorf("the files have changed after the %v of %s, or Close has failed: %v", o.op, o.file, err)
		}
		e = openEngine(t, Config{Dir: e.config.Dir})
		l.apply(e)
		if got := rowsOf(t, e, "select group_concat(a) from t"); got != "1,2" {
			t.Errorf("the rows are %s", got)
		}
	}
}

// TestOpenWritesNothing: a database can be opened and read on a disk on which all writes fail. Only entries need to
// write.
func TestOpenWritesNothing(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{}), newLog(t)
	l.must(e, "create table t(id integer primary key, a)")
	if err := churn(l, e, 6); err != nil { // more than SQLite's automatic checkpoint threshold
		t.Fatal(err)
	}
	o := &outage{op: sqlite.FaultWrite, code: sqlite.CodeFull, lasting: true}
	o.arm(1)
	config := copyFiles(t, e)
	config.Fault = o.fault
	copied := openEngine(t, config)
	if got, want := rowsOf(t, copied, "select count(*), max(id) from t"), rowsOf(t, e, "select count(*), max(id) from t"); got != want {
		t.Errorf("it reads %s, want %s", got, want)
	}
	if failed := o.disarm(); failed {
		t.Errorf("%d writes were tried", o.failed.Load())
	}
	o.arm(1)
	l.script("insert into t(a) values('next')")
	if _, err := copied.set.Apply(l.entries[copied.Applied():]); !files.Full(err) {
		t.Errorf("an entry on the full disk: %v", err)
	}
	o.disarm()
	l.apply(copied)
}
