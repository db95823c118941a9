package engine

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
)

// needsMemory needs more than the least budget has, and needsFiles 20 MB in a sort.
const (
	needsMemory = "select octet_length(zeroblob(29000000) || 'x')"
	needsFiles  = "with recursive n(i) as (select 1 union all select i + 1 from n where i < 20000) select count(*) from (select randomblob(1000) b from n order by b limit -1 offset 1)"
)

// withTable returns an engine with an empty table t, and a log whose entries have no budget.
func withTable(t *testing.T, c Config) (*Engine, *log) {
	t.Helper()
	e, l := openEngine(t, c), newLog(t)
	l.budget = model.UnlimitedBudget()
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	return e, l
}

// A read that needs more memory than the node has ends with an error that names --memory. An entry that needs as much
// is applied, because every replica must do so.
func TestMemoryOfReads(t *testing.T) {
	t.Parallel()
	e, l := withTable(t, Config{Memory: memory.New(memory.Least)})
	for range 3 {
		_, err := e.Query(t.Context(), model.SessionValues{}, needsMemory, nil, new(rows))
		if !errors.Is(err, memory.ErrExhausted) || !strings.Contains(err.Error(), "--memory 96MiB") {
			t.Errorf("got error %v, want that the memory is exhausted", err)
		}
		if got := rowsOf(t, e, "select 1"); got != "1" {
			t.Errorf("the next read: %s", got)
		}
	}
	l.must(e, "insert into t "+needsMemory)
	if got := rowsOf(t, e, "select a from t"); got != "29000001" {
		t.Errorf("the entry has inserted %s", got)
	}
}

// The memory and the temporary files of trials are limited as those of reads.
func TestResourcesOfTrials(t *testing.T) {
	t.Parallel()
	e, l := withTable(t, Config{Memory: memory.New(memory.Least), MaxTempBytes: 10 << 20})
	if _, err := l.try(t.Context(), e, "insert into t "+needsMemory); !errors.Is(err, memory.ErrExhausted) {
		t.Errorf("got error %v, want that the memory is exhausted", err)
	}
	var limit *model.LimitError
	if _, err := l.try(t.Context(), e, "insert into t "+needsFiles); !errors.As(err, &limit) || limit.Setting != "--temp-max-bytes" {
		t.Errorf("got error %v, want one that names --temp-max-bytes", err)
	}
	if used := e.limits.Temp.Used(); used != 0 {
		t.Errorf("%d bytes of temporary files are left", used)
	}
}

// The memory of a transaction is limited as that of reads, and the next one works.
func TestMemoryOfTransactions(t *testing.T) {
	t.Parallel()
	e, l := withTable(t, Config{Memory: memory.New(memory.Least)})
	for _, test := range []struct {
		sql  string
		want error
	}{{"insert into t " + needsMemory, memory.ErrExhausted}, {"insert into t values(1)", nil}} {
		tx, err := e.Begin(model.SessionValues{}, txn.StepOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := tx.Run(t.Context(), txn.StepOptions{}, test.sql, new(model.Arguments)); !errors.Is(err, test.want) {
			t.Errorf("%.40s: got error %v, want %v", test.sql, err, test.want)
		}
		tx.Kill(errors.New("the test has ended"))
	}
	l.must(e, "insert into t "+needsMemory)
}

// The temporary files of reads have a limit, which the error names, and leave room on the disk. Entries have neither.
func TestTemporaryFilesOfReads(t *testing.T) {
	long(t)
	t.Parallel()
	e, l := withTable(t, Config{Memory: memory.New(memory.Least), MaxTempBytes: 10 << 20})
	query := func() error {
		_, err := e.Query(t.Context(), model.SessionValues{}, needsFiles, nil, new(rows))
		return err
	}
	var limit *model.LimitError
	if err := query(); !errors.As(err, &limit) || limit.Setting != "--temp-max-bytes" {
		t.Errorf("got error %v, want one that names --temp-max-bytes", err)
	}
	e.limits.Temp = share.New(share.TemporarySpace, 100<<20)
	if err := query(); err != nil {
		t.Errorf("within the limit: %v", err)
	}
	e.disk.FreeSpace = func(string) (int64, error) { return DefaultReserve, nil }
	if err := query(); !errors.Is(err, files.ErrTempSpace) {
		t.Errorf("on a disk that is nearly full: got error %v", err)
	}
	e.limits.Temp = share.New(share.TemporarySpace, 1)
	l.must(e, "insert into t "+needsFiles)
	if used := e.limits.Temp.Used(); used != 0 {
		t.Errorf("%d bytes of temporary files are left", used)
	}
}

// A sink that panics ends its read, and neither the slot nor the turn of the read is lost.
func TestReadPanics(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{MaxReaders: 1})
	for range 5 {
		for _, sql := range []string{manyRows, "select 1"} {
			func() {
				defer func() {
					if recover() == nil {
						t.Error("the panic of the sink was not passed on")
					}
				}()
				_, err := e.Query(context.Background(), model.SessionValues{}, sql, nil, &rows{onRow: func() error { panic("a test") }})
				t.Errorf("the read ends with %v", err)
			}()
		}
		if got := rowsOf(t, e, "select 2"); got != "2" {
			t.Errorf("the next read: %s", got)
		}
	}
}

// failing panics in the next file operation of the writer once it is armed.
type failing struct{ armed bool }

func (f *failing) fault(op sqlite.FaultOp, _ string, _ int64, _ int) int {
	if f.armed && op == sqlite.FaultWrite {
		panic("a test")
	}
	return 0
}

// A panic while an entry is applied is an error that names the entry, and nothing is applied after it.
func TestApplyPanics(t *testing.T) {
	t.Parallel()
	f := new(failing)
	e, l := withTable(t, Config{Fault: f.fault})
	f.armed = true
	entry := l.script("insert into t values(zeroblob(20000000))")
	for range 2 {
		results, err := e.set.Apply(l.entries[entry.ID.Index-1:])
		if panicked := (*model.PanicError)(nil); !errors.As(err, &panicked) || panicked.Entry != entry.ID || len(results) != 0 {
			t.Errorf("%d results, error %v, want one that names entry %v", len(results), err, entry.ID)
		}
		f.armed = false
	}
}

// A panic in a statement of a transaction ends the transaction, and entries are applied after it.
func TestTransactionPanics(t *testing.T) {
	t.Parallel()
	f := new(failing)
	e := openEngine(t, Config{Fault: f.fault, Memory: memory.New(memory.Least)})
	l := newLog(t)
	l.budget = model.UnlimitedBudget()
	l.bootstrap(nil)
	l.must(e, "create table t(a)")
	x := l.begin(e)
	f.armed = true
	func() {
		defer func() {
			if recover() == nil {
				t.Error("the statement does not panic")
			}
		}()
		_, _, _ = x.Run(t.Context(), x.stamp(), "insert into t values(zeroblob(20000000))", new(model.Arguments))
	}()
	f.armed = false
	<-x.Done()
	if err := x.Err(); !errors.Is(err, model.ErrTransactionOver) {
		t.Errorf("the transaction is not over: %v", err)
	}
	l.must(e, "insert into t values(1)")
	if got := rowsOf(t, e, "select a from t"); got != "1" {
		t.Errorf("the table has %s, want 1", got)
	}
}
