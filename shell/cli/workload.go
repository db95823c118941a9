package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

const (
	// benchRows is the number of rows for reads and updates, unless a batch is larger.
	benchRows = 1000
	// benchWriteShare is the number of requests of the mixed workload that contain one write.
	benchWriteShare = 10
	// benchValue is the text in each row.
	benchValue = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	// The warm-up lasts one part in warmUpShare of the duration, and warmUpMost at most.
	warmUpShare = 10
	warmUpMost  = time.Second
	// benchTimeout bounds one request. benchPause follows a failed request, so that a node that refuses requests
	// immediately is not overloaded.
	benchTimeout = 10 * time.Second
	benchPause   = 10 * time.Millisecond
)

// benchmark is one run of a workload.
type benchmark struct {
	benchOptions
	cluster cluster
	client  repl.Client // creates and drops the tables in the first database
	e       *Environment
	table   string
	insert  string
	rows    int

	ops, errs atomic.Int64 // for the progress line
}

// worker is one session of a benchmark. Only its goroutine uses the results before it ends.
type worker struct {
	client repl.Client
	times  histogram
	ops    int64
	// conflicts counts the attempts of transactions that were repeated.
	conflicts int64
	byClass   map[string]int64
}

func newBenchmark(o benchOptions, cluster cluster, client repl.Client, e *Environment) *benchmark {
	b := &benchmark{benchOptions: o, cluster: cluster, client: client, e: e, rows: max(benchRows, o.batch)}
	b.table = "rsqld_bench_" + strings.ToLower(rand.Text()[:10])
	b.insert = b.insertSQL(o.batch)
	return b
}

func (b *benchmark) insertSQL(rows int) string {
	return "INSERT INTO " + b.table + "(v) VALUES" + strings.Repeat("(?),", rows-1) + "(?)"
}

// benchTable is a table of a benchmark. fill is a query for its first rows, or empty.
type benchTable struct{ name, columns, fill string }

// tables returns the tables of the workload. The last one has the name b.table.
func (b *benchmark) tables() []benchTable {
	if b.workload == "tpcb" {
		return bankTables(b.table)
	}
	return []benchTable{{name: b.table, columns: "k INTEGER PRIMARY KEY, v TEXT"}}
}

// run returns the results, or nil if the measurement did not begin. It always drops the tables.
func (b *benchmark) run(ctx context.Context) (result *benchResult, err error) {
	for i := range b.databases {
		for _, table := range b.tables() {
			if err := b.inDatabase(ctx, i, func(c repl.Client) error { return createTable(ctx, c, table) }); err != nil {
				return nil, fmt.Errorf("creating the table of the bench: %w", err)
			}
			defer func() { err = errors.Join(err, b.drop(ctx, i, table.name)) }()
			if err := b.inDatabase(ctx, i, func(c repl.Client) error { return b.fill(ctx, c, table) }); err != nil {
				return nil, fmt.Errorf("filling the table of the bench: %w", err)
			}
		}
	}
	workers, err := b.openWorkers(ctx)
	if err != nil {
		return nil, err
	}
	result = b.measure(ctx, workers)
	return result, b.dismiss(workers)
}

// inDatabase calls f with a session in the database at position i.
func (b *benchmark) inDatabase(ctx context.Context, i int, f func(repl.Client) error) error {
	if i == 0 {
		return f(b.client)
	}
	client, err := openSession(ctx, b.cluster, b.databases[i])
	if err == nil {
		err = errors.Join(f(client), client.Close())
	}
	if err != nil {
		return fmt.Errorf("in database %s: %w", b.databases[i], err)
	}
	return nil
}

func createTable(ctx context.Context, client repl.Client, table benchTable) error {
	return execute(ctx, client, driver.Request{SQL: "CREATE TABLE " + table.name + "(" + table.columns + ")"})
}

func (b *benchmark) drop(ctx context.Context, database int, table string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), benchTimeout)
	defer cancel()
	err := b.inDatabase(ctx, database, func(c repl.Client) error { return execute(ctx, c, driver.Request{SQL: "DROP TABLE " + table}) })
	if err != nil {
		return fmt.Errorf("dropping table %s of the bench: %w", table, err)
	}
	return nil
}

func (b *benchmark) fill(ctx context.Context, client repl.Client, table benchTable) error {
	if table.fill != "" {
		return execute(ctx, client, driver.Request{SQL: "INSERT INTO " + table.name + " " + table.fill})
	}
	if !slices.Contains([]string{"read", "mixed", "tx"}, b.workload) {
		return nil
	}
	const chunk = 500
	for left := b.rows; left > 0; left -= chunk {
		n := min(left, chunk)
		if err := execute(ctx, client, driver.Request{SQL: b.insertSQL(n), Args: values(n)}); err != nil {
			return err
		}
	}
	return nil
}

func values(n int) []any {
	return slices.Repeat([]any{benchValue}, n)
}

// openWorkers opens the sessions. Each one reads at level session before the measurement, so that its node has the
// table.
func (b *benchmark) openWorkers(ctx context.Context) (workers []*worker, err error) {
	for i := range b.clients {
		client, err := openSession(ctx, b.cluster, b.databases[i%len(b.databases)])
		if err == nil {
			workers = append(workers, &worker{client: client, byClass: map[string]int64{}})
			err = execute(ctx, client, driver.Request{SQL: "SELECT count(*) FROM " + b.table, Level: "session"})
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("opening session %d of %d: %w", len(workers)+1, b.clients, err), b.dismiss(workers))
		}
	}
	return workers, nil
}

func (b *benchmark) dismiss(workers []*worker) error {
	var errs []error
	for _, w := range workers {
		errs = append(errs, w.client.Close())
	}
	return errors.Join(errs...)
}

// measure runs the workers and returns the sum of their results. Workers complete the requests that they have begun,
// unless ctx is cancelled.
func (b *benchmark) measure(ctx context.Context, workers []*worker) *benchResult {
	warm := time.Now().Add(min(b.duration/warmUpShare, warmUpMost))
	end := warm.Add(b.duration)
	var group sync.WaitGroup
	for _, w := range workers {
		group.Go(func() { b.work(ctx, w, warm, end) })
	}
	b.watch(ctx, warm, end)
	group.Wait()
	seconds := time.Since(warm).Seconds() // until the end of the last request, which counts too
	result := &benchResult{Workload: b.workload, Clients: b.clients, Batch: b.batch, Seconds: max(seconds, 1e-3),
		Level:   cmp.Or(b.level, string(driver.LevelLinearizable)),
		ByClass: map[string]int64{}}
	if len(b.databases) > 1 {
		result.Databases = len(b.databases)
	}
	var times histogram
	for _, w := range workers {
		times.merge(&w.times)
		result.Ops += w.ops
		result.Conflicts += w.conflicts
		for class, n := range w.byClass {
			result.ByClass[class] += n
			result.Errors += n
		}
	}
	result.OpsPerSecond = float64(result.Ops) / result.Seconds
	result.RowsPerSecond = result.OpsPerSecond * float64(b.batch)
	for q, figure := range map[float64]*float64{0.5: &result.P50, 0.95: &result.P95, 0.99: &result.P99, 0.999: &result.P999} {
		*figure = milliseconds(times.quantile(q))
	}
	result.Max = milliseconds(times.longest)
	return result
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// work sends requests one after the other. Requests that end before warm do not count.
func (b *benchmark) work(ctx context.Context, w *worker, warm, end time.Time) {
	args := values(b.batch)
	for ctx.Err() == nil {
		begin := time.Now()
		if !begin.Before(end) {
			return
		}
		err := b.request(ctx, w, args)
		now := time.Now()
		if !now.After(warm) {
			w.conflicts = 0
		}
		switch {
		case err == nil && now.After(warm):
			w.times.add(now.Sub(begin))
			w.ops++
			b.ops.Add(1)
		case err != nil && ctx.Err() == nil:
			if now.After(warm) {
				w.byClass[classOf(err)]++
				b.errs.Add(1)
			}
			select {
			case <-time.After(benchPause):
			case <-ctx.Done():
			}
		}
	}
}

func (b *benchmark) request(ctx context.Context, w *worker, args []any) error {
	ctx, cancel := context.WithTimeout(ctx, benchTimeout)
	defer cancel()
	switch {
	case transactions[b.workload] != nil:
		return w.transact(ctx, b.txlock, transactions[b.workload](b))
	case b.workload == "write", b.workload == "bulk", b.workload == "mixed" && mathrand.IntN(benchWriteShare) == 0:
		return execute(ctx, w.client, driver.Request{SQL: b.insert, Args: args, Atomic: true})
	}
	first := b.key(b.batch)
	return execute(ctx, w.client, driver.Request{
		SQL:  "SELECT v FROM " + b.table + " WHERE k BETWEEN ? AND ?",
		Args: []any{first, first + int64(b.batch) - 1}, Level: driver.Level(b.level), ReadOnly: true,
	})
}

// key returns a random key that is followed by at least n-1 other keys.
func (b *benchmark) key(n int) int64 { return 1 + mathrand.Int64N(int64(b.rows-n+1)) }

// classOf returns the name under which an error is counted.
func classOf(err error) string {
	var known *driver.Error
	switch {
	case errors.As(err, &known):
		return string(known.Class)
	case errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	}
	return "connection"
}

// watch prints the progress on a terminal until the end.
func (b *benchmark) watch(ctx context.Context, warm, end time.Time) {
	if !b.e.StderrTerminal {
		return
	}
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for now := time.Now(); now.Before(end); {
		select {
		case <-ctx.Done():
			return
		case now = <-ticker.C:
		}
		ops := b.ops.Load()
		fmt.Fprintf(b.e.Stderr, "\r%s: %d ops, %.0f/s, %d errors, %s left\x1b[K", b.workload, ops,
			float64(ops)/max(now.Sub(warm).Seconds(), 1e-3), b.errs.Load(), end.Sub(now).Round(time.Second))
	}
}

// execute runs a request and discards its rows.
func execute(ctx context.Context, client repl.Client, request driver.Request) error {
	return repl.Execute(ctx, client, request, nil)
}
