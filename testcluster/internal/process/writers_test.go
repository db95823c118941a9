package process

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// writers insert unique keys and record the outcome of each insert.
type writers struct {
	t         *testing.T
	config    driver.Config // all nodes' addresses
	databases []string
	each      int // number of writers in a database
	stop      chan struct{}
	group     sync.WaitGroup
	// pace, if it is set, permits one insert for each tick.
	pace atomic.Pointer[time.Ticker]

	next  atomic.Int64
	acked progress
	mu    sync.Mutex
	// outcomes has for each database the outcome of each key: "acked" or "unknown". It is missing if the insert was not executed.
	outcomes []map[int64]string
}

const writersTable = "create table if not exists written(k integer primary key, writer int) strict"

// startWriters starts count writers in the default database with sessions to all nodes. Each begins with another node.
func startWriters(t *testing.T, count int, nodes ...*Process) *writers {
	t.Helper()
	return startWritersIn(t, count, configFor(nodes...), onlyDefault)
}

// startDrillWriters creates the databases of a drill, and starts count writers that are spread over them.
func startDrillWriters(t *testing.T, count int, config driver.Config) *writers {
	t.Helper()
	return startWritersIn(t, count, config, drillDatabases(t, config))
}

func startWritersIn(t *testing.T, count int, config driver.Config, databases []string) *writers {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	w := &writers{t: t, config: config, databases: databases, stop: make(chan struct{}), acked: make(progress, len(databases))}
	w.each = (count + len(databases) - 1) / len(databases)
	for _, database := range databases {
		harness.Must(t, harness.Execute(ctx, within(database, config), writersTable))
		w.outcomes = append(w.outcomes, make(map[int64]string))
	}
	for i := range w.each * len(databases) {
		w.group.Go(func() { w.write(i) })
	}
	return w
}

// databaseOf returns the number of the database of a writer. Neighbors share one, so that it does not depend on a single node.
func (w *writers) databaseOf(writer int) int { return writer / w.each }

func (w *writers) write(writer int) {
	for !harness.IsClosed(w.stop) {
		config := within(w.databases[w.databaseOf(writer)], w.config)
		first := writer % len(config.Addresses)
		config.Addresses = slices.Concat(w.config.Addresses[first:], w.config.Addresses[:first])
		// An error of withConn means that a node is down. The loop tries again.
		harness.WithConn(context.Background(), config, func(c *driver.Conn) error { return w.session(c, writer) })
	}
}

// session inserts keys until an error other than ErrNoQuorum or ErrOutcomeUnknown.
func (w *writers) session(c *driver.Conn, writer int) error {
	for !harness.IsClosed(w.stop) {
		if pace := w.pace.Load(); pace != nil {
			<-pace.C
		}
		key := w.next.Add(1)
		ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
		_, err := harness.Query(ctx, c, driver.LevelSession, "insert into written values(?, ?)", key, writer)
		cancel()
		switch {
		case err == nil:
			w.record(writer, key, "acked")
			w.acked[w.databaseOf(writer)].Add(1)
		case errors.Is(err, driver.ErrNoQuorum):
		case errors.Is(err, driver.ErrOutcomeUnknown):
			w.record(writer, key, "unknown")
		default:
			var sql *driver.Error
			if errors.As(err, &sql) && sql.Class == driver.ClassSQL {
				w.t.Errorf("insert of %d: %v", key, err)
			}
			w.record(writer, key, "unknown")
			return err
		}
	}
	return nil
}

func (w *writers) record(writer int, key int64, outcome string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outcomes[w.databaseOf(writer)][key] = outcome
}

// awaitAcks waits until a number of further writes was acknowledged.
func (w *writers) awaitAcks(more int64) {
	w.t.Helper()
	w.acked.await(w.t, more, "acknowledged writes")
}

func (w *writers) finish() {
	close(w.stop)
	w.group.Wait()
}

// check proves that each node has each acknowledged key exactly once, each unknown one at most once, and no other key.
func (w *writers) check(nodes ...*Process) {
	w.t.Helper()
	for _, p := range nodes {
		w.checkAt(p.Name, p.Config())
	}
}

func (w *writers) checkAt(name string, node driver.Config) {
	w.t.Helper()
	// A node that has a write of one database may still be applying earlier writes of the others.
	level := driver.LevelLocal
	if len(w.databases) > 1 {
		level = driver.LevelLinearizable
	}
	for i, database := range w.databases {
		w.checkDatabase(i, database+" on "+name, within(database, node), level)
	}
}

func (w *writers) checkDatabase(number int, name string, node driver.Config, level driver.Level) {
	w.t.Helper()
	outcomes, acked := w.outcomes[number], w.acked[number].Load()
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	rows, err := harness.QueryAt(ctx, node, level, "select k, count(*) from written group by k")
	if err != nil {
		w.t.Fatalf("reading the keys of %s: %v", name, err)
	}
	present := make(map[int64]bool)
	for _, row := range rows {
		key, count := row[0].(int64), row[1].(int64)
		present[key] = true
		if count != 1 {
			w.t.Errorf("%s: key %d exists %d times", name, key, count)
		}
		if outcomes[key] == "" {
			w.t.Errorf("%s: key %d exists although its write was refused", name, key)
		}
	}
	lost := 0
	for key, outcome := range outcomes {
		if outcome == "acked" && !present[key] {
			lost++
		}
	}
	if lost > 0 {
		w.t.Errorf("%s: %d of %d acknowledged writes are lost", name, lost, acked)
	}
	w.t.Logf("%s: %d acknowledged, %d present", name, acked, len(present))
}
