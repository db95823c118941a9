package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// ledger is a table in each database, with writers that repeat each row until it is acknowledged. The table has no unique key, so that
// repeated writes are detected.
type ledger struct {
	t         *testing.T
	databases []string
	stop      chan struct{}
	group     sync.WaitGroup

	rows   progress     // acknowledged rows
	failed atomic.Int64 // number of errors that the writers have received
	// acked is the time of the newest acknowledgement, and pause the longest time between two, in nanoseconds.
	acked, pause atomic.Int64
	// lost and doubled are the largest numbers of missing and repeated rows that close has found on a node.
	lost, doubled int64

	mu     sync.Mutex // guards config
	config driver.Config
}

// openLedger starts count writers that are spread over the databases.
func openLedger(t *testing.T, count int, databases []string, nodes ...*Process) *ledger {
	t.Helper()
	for _, database := range databases {
		nodes[0].In(database).Exec("create table ledger(writer integer, row integer)", "create index ledger_row on ledger(writer, row)")
	}
	l := &ledger{t: t, databases: databases, stop: make(chan struct{}), rows: make(progress, len(databases))}
	l.use(nodes)
	for i := range max(count, len(databases)) {
		l.group.Go(func() { l.write(i) })
	}
	return l
}

// use sets the nodes for the next sessions of the writers.
func (l *ledger) use(nodes []*Process) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.config = configFor(nodes...)
}

// write writes the rows of a writer in one session after another.
func (l *ledger) write(writer int) {
	row, database := 1, writer%len(l.databases)
	var since time.Time // time of the first failure of the row
	for session := 0; ; session++ {
		l.mu.Lock()
		config := within(l.databases[database], l.config)
		l.mu.Unlock()
		first := (writer + session) % len(config.Addresses)
		config.Addresses = slices.Concat(config.Addresses[first:], config.Addresses[:first])
		err := harness.WithConn(context.Background(), config, func(c *driver.Conn) error {
			for !harness.IsClosed(l.stop) {
				if err := l.insert(c, writer, row); err != nil {
					return err
				}
				row, since = row+1, time.Time{}
				l.rows[database].Add(1)
				l.noteAck(time.Now().UnixNano())
			}
			return nil
		})
		if err == nil {
			return
		}
		l.failed.Add(1)
		l.t.Logf("writer %d repeats row %d: %v", writer, row, err)
		if since.IsZero() {
			since = time.Now()
		}
		if time.Since(since) > harness.Patience {
			l.t.Errorf("writer %d could not write row %d for %v: %v", writer, row, harness.Patience, err)
			return
		}
	}
}

// insert writes a row unless it exists, because an earlier attempt may have had an unknown outcome.
func (l *ledger) insert(c *driver.Conn, writer, row int) error {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	_, err := harness.Query(ctx, c, driver.LevelSession,
		"insert into ledger select ?1, ?2 where not exists (select 1 from ledger where writer = ?1 and row = ?2)", writer, row)
	return err
}

func (l *ledger) noteAck(now int64) {
	since := now - l.acked.Swap(now)
	for longest := l.pause.Load(); since > longest && since < now && !l.pause.CompareAndSwap(longest, since); {
		longest = l.pause.Load()
	}
}

// longestPause returns the longest time in which no write was acknowledged.
func (l *ledger) longestPause() time.Duration {
	return time.Duration(l.pause.Load()).Round(time.Millisecond)
}

// await waits for more rows.
func (l *ledger) await(more int64) {
	l.t.Helper()
	l.rows.await(l.t, more, "rows")
}

// String returns the figures of a closed ledger.
func (l *ledger) String() string {
	return fmt.Sprintf("rows=%d failed=%d lost=%d doubled=%d longest_pause=%v", l.rows.total(), l.failed.Load(), l.lost, l.doubled, l.longestPause())
}

// close stops the writers, and proves that every acknowledged row exists once on each node and that the nodes are equal.
func (l *ledger) close(nodes []*Process) {
	l.t.Helper()
	close(l.stop)
	l.group.Wait()
	Settle(l.t, nodes...)
	for _, p := range nodes {
		for i, database := range l.databases {
			l.check(p.In(database), l.rows[i].Load())
		}
	}
	verified(l.t, nodes...)
}

func (l *ledger) check(d Database, acked int64) {
	l.t.Helper()
	rows := d.Value("select count(*) from ledger").(int64)
	distinct := d.Value("select count(*) from (select distinct writer, row from ledger)").(int64)
	if rows != acked || distinct != acked {
		l.t.Errorf("%v has %d rows and %d different ones, but %d were acknowledged", d, rows, distinct, acked)
		l.lost, l.doubled = max(l.lost, acked-distinct), max(l.doubled, rows-distinct)
	}
	if gaps := d.Value("select count(*) from (select max(row) - count(*) as g from ledger group by writer having g <> 0)"); gaps != int64(0) {
		l.t.Errorf("%v has gaps in the rows of %v writers", d, gaps)
	}
}

// TestDrillRollingReplacement proves that every node of a cluster, including the leader, can be replaced by a new one
// under load without a failed, lost or repeated write.
func TestDrillRollingReplacement(t *testing.T) {
	long(t)
	t.Parallel()
	size, rounds, writers := 3, 2, 6
	if soaking {
		size, rounds, writers = 5, 5, 16
	}
	founder := New(t, "n1").Start()
	nodes := []*Process{founder}
	for i := 2; i <= size; i++ {
		nodes = append(nodes, New(t, fmt.Sprint("n", i)).Joins(founder, founder).Start())
	}
	AwaitVoters(t, size, nodes...)
	begun := time.Now()
	l := openLedger(t, writers, drillDatabases(t, founder.Config()), nodes...)
	// The leader is replaced first, and then always the oldest node, so that all initial nodes are replaced.
	nodes = replace(t, l, nodes, LeaderOf(t, nodes...), founder)
	for range rounds - 1 {
		nodes = replace(t, l, nodes, nodes[0], founder)
	}
	seconds := time.Since(begun).Seconds()
	l.close(nodes)
	report("rolling_replacement nodes=%d replaced=%d writers=%d seconds=%.1f %v", size, rounds, writers, seconds, l)
}

// replace adds a new node, waits until it is a voter, removes the old one and waits for its end.
func replace(t *testing.T, l *ledger, nodes []*Process, old, founder *Process) []*Process {
	t.Helper()
	l.await(50)
	wasLeader := LeaderOf(t, nodes...) == old
	id := old.id()
	remaining := Except(nodes, old)
	fresh := New(t, "new"+fmt.Sprint(id)).Joins(founder, remaining[0]).Start()
	AwaitVoters(t, len(nodes)+1, append(remaining, fresh)...)
	nodes = append(remaining, fresh)
	l.use(nodes)
	l.await(50)
	fresh.eventuallyControl("remove", fmt.Sprint(id))
	select {
	case <-old.run.Ended():
	case <-time.After(harness.Patience):
		t.Fatalf("%s still runs after its removal", old.Name)
	}
	AwaitVoters(t, len(nodes), nodes...)
	l.await(50)
	t.Logf("replaced %s (node %d, leader: %v) by node %d", old.Name, id, wasLeader, fresh.id())
	return nodes
}

// eventuallyControl repeats a control verb until it succeeds, or until an earlier attempt has had an effect.
func (p *Process) eventuallyControl(verb string, args ...string) {
	p.t.Helper()
	p.eventually("to do "+verb, func(ctx context.Context) error {
		err := harness.Manage(ctx, p.Config(), verb, args...)
		var refused *driver.Error
		if errors.As(err, &refused) && refused.Class == driver.ClassProtocol {
			return nil // the node no longer exists
		}
		return err
	})
}
