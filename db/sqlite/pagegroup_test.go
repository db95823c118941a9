package sqlite

import (
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db/internal/memory"
)

// keptDescriptor is the memory of a closed connection's file, which SQLite keeps open while another one has locks.
const keptDescriptor = 32

// unmappedTable returns a database of 4 MB whose pages are in the write-ahead log.
func unmappedTable(t testing.TB) (path string) {
	path = tempFile(t)
	mustExec(t, mustOpen(t, path, WriterOptions(NewClock())), `CREATE TABLE t(id INTEGER PRIMARY KEY, name, other);
		INSERT INTO t SELECT value, printf('N%0200d', value), value * 7919 % 20000 + 1 FROM generate_series(1, 20000)`)
	return path
}

func readerOf(t testing.TB, path string, b *memory.Budget) *Conn {
	o := ReaderOptions()
	o.Memory = &b.Requests
	return mustOpen(t, path, o)
}

func TestPagesOfRunningReadsAreReleased(t *testing.T) {
	budget := memory.New(memory.Least)
	c := readerOf(t, unmappedTable(t), budget)
	const join = "SELECT count(DISTINCT b.name) FROM t a JOIN t b ON b.id = a.other"
	mustExec(t, c, "BEGIN; "+join)
	if pages := c.thread.pages.memory.group.FnPurgeable; pages < 1000 {
		t.Fatalf("the group of the reader has %d pages", pages)
	}
	if !Newest.ReleasePages(1<<30) || budget.Requests.Used() > 1<<20 {
		t.Errorf("the reader keeps %d bytes", budget.Requests.Used())
	}
	var releasing sync.WaitGroup
	steps := make(chan struct{}, 1)
	releasing.Go(func() {
		for range steps {
			Newest.ReleasePages(1 << 20)
		}
	})
	c.SetProgress(1000, func() bool { steps <- struct{}{}; return false })
	if got := ask(t, c, join); got != "20000" {
		t.Errorf("the join has %s rows", got)
	}
	err := c.Close()
	close(steps)
	releasing.Wait()
	if err != nil || budget.Requests.Used() > keptDescriptor {
		t.Errorf("the closed reader has %d bytes: %v", budget.Requests.Used(), err)
	}
}

// BenchmarkReaders shows with -cpu 1,2 how reads scale.
func BenchmarkReaders(b *testing.B) {
	path, budget := unmappedTable(b), memory.New(1<<30)
	for name, sql := range map[string]string{
		"lower": "SELECT count(*) FROM t WHERE id <= 1000 AND lower(substr(name, 1, 9)) = 'n'",
		"join":  "SELECT sum(b.other) FROM t a JOIN t b ON b.id = a.other WHERE a.id <= 1000",
	} {
		b.Run(name, func(b *testing.B) {
			b.RunParallel(func(pb *testing.PB) {
				for c := readerOf(b, path, budget); pb.Next(); {
					mustExec(b, c, sql)
				}
			})
		})
	}
}
