package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// Limits of the flags of bench.
const (
	maxBenchClients = 1000
	maxBenchBatch   = 10_000
)

// workloads contains the workloads of bench and the default number of rows in one request.
//
//	write   insert rows with one statement
//	read    read rows by key with one statement
//	mixed   like read, with one write in ten requests
//	bulk    like write, with many rows
//	tx      BEGIN, read one row, update rows with one statement each, COMMIT
//	create  BEGIN, insert rows with one statement that returns their keys, COMMIT; as an ORM stores objects
//	tpcb    BEGIN, the five statements of TPC-B, COMMIT
var workloads = map[string]int{"write": 1, "read": 1, "mixed": 1, "bulk": 1000, "tx": 1, "create": 1, "tpcb": 1}

// benchOptions contains the flags of bench.
type benchOptions struct {
	workload string
	clients  int
	duration time.Duration
	level    string
	batch    int
	txlock   driver.TxLock
	json     bool
	// databases are used by the clients in turn. There is at least one; an empty name selects the user's own one.
	databases []string
}

func benchCommand() command {
	return command{
		name: "bench", args: addressUsage, summary: "measure writes, reads or transactions in a table of its own",
		define: func(flags *pflag.FlagSet) action {
			var t target
			var o benchOptions
			workload := choose(flags, "workload", "write", "kind of requests", []string{"write", "read", "mixed", "bulk", "tx", "create", "tpcb"})
			txlock := choose(flags, "txlock", "deferred", "kind of transactions",
				[]string{"deferred", "exclusive", "immediate", "concurrent"})
			flags.IntVar(&o.clients, "clients", 8, "use `N` concurrent sessions")
			flags.DurationVar(&o.duration, "duration", 10*time.Second, "duration of the measurement")
			level := choose(flags, "level", "", levelUsage, repl.Levels)
			flags.IntVar(&o.batch, "batch", 0, "put `N` rows into each request or transaction (default 1, and 1000 for bulk)")
			flags.BoolVar(&o.json, "json", false, "print the results as one JSON object")
			flags.Var((*nonEmpty)(&t.database), "database",
				"use the database `NAME`, or spread the clients over several, separated by commas "+
					"(default: that of the DSN or of a database-scoped user, else default)")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, _ []string) error {
				t.level = *level
				o.workload, o.level, o.txlock = *workload, t.readLevel(), driver.TxLock(*txlock)
				if o.txlock == driver.TxLockExclusive {
					t.txlock = *txlock
				}
				if !flags.Changed("batch") {
					o.batch = workloads[o.workload]
				}
				var err error
				if o.databases, err = benchDatabases(t); err != nil {
					return err
				}
				if err := o.check(); err != nil {
					return err
				}
				t.database = o.databases[0]
				return e.bench(ctx, t, o)
			}
		},
	}
}

// benchDatabases returns the databases that a target selects, whose flag may have several.
func benchDatabases(t target) (names []string, err error) {
	list := strings.Split(t.database, ",")
	for _, t.database = range list {
		name, err := t.selected()
		switch {
		case err != nil:
			return nil, err
		case t.database == "" && len(list) > 1:
			return nil, usageError("--database contains an empty name")
		case slices.Contains(names, name):
			return nil, usageError("--database contains %s twice", name)
		}
		names = append(names, name)
	}
	return names, nil
}

func (o benchOptions) check() error {
	switch {
	case o.clients < 1 || o.clients > maxBenchClients:
		return usageError("--clients %d is not from 1 to %d", o.clients, maxBenchClients)
	case o.clients < len(o.databases):
		return usageError("--clients %d is less than the %d databases", o.clients, len(o.databases))
	case o.batch < 1 || o.batch > maxBenchBatch:
		return usageError("--batch %d is not from 1 to %d", o.batch, maxBenchBatch)
	case o.batch != 1 && o.workload == "tpcb":
		return usageError("--batch does not apply to the workload tpcb")
	case o.txlock != driver.TxLockDeferred && transactions[o.workload] == nil:
		return usageError("--txlock applies only to the workloads tx, create and tpcb")
	case o.duration <= 0:
		return usageError("--duration %s is not positive", o.duration)
	}
	return nil
}

// bench creates its tables, measures, drops the tables, and prints the results.
func (e *Environment) bench(ctx context.Context, t target, o benchOptions) (err error) {
	cluster, client, err := e.dial(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close(), cluster.Close()) }()
	interrupts, stop := e.Notify(os.Interrupt)
	defer stop()
	running, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-interrupts:
			cancel(errStopped)
		case <-running.Done():
		}
	}()
	b := newBenchmark(o, cluster, client, e)
	result, err := b.run(running)
	if result != nil {
		if e.StderrTerminal {
			fmt.Fprint(e.Stderr, "\r\x1b[K")
		}
		fmt.Fprintln(e.Stdout, result.line(o.json))
	}
	switch {
	case errors.Is(context.Cause(running), errStopped):
		return errors.Join(err, &exit{code: exitInterrupted})
	case err == nil && result.Ops == 0:
		return errors.New("no request succeeded")
	}
	return err
}

// errStopped is the cause of the context of a bench when the user pressed Ctrl-C.
var errStopped = errors.New("interrupted")

// benchResult contains the results of a bench. Durations are in milliseconds.
type benchResult struct {
	Workload      string           `json:"workload"`
	Clients       int              `json:"clients"`
	Databases     int              `json:"databases,omitempty"` // if there are several
	Batch         int              `json:"batch"`
	Level         string           `json:"level"`
	Seconds       float64          `json:"seconds"`
	Ops           int64            `json:"ops"`
	OpsPerSecond  float64          `json:"ops_per_second"`
	RowsPerSecond float64          `json:"rows_per_second"`
	P50           float64          `json:"p50_ms"`
	P95           float64          `json:"p95_ms"`
	P99           float64          `json:"p99_ms"`
	P999          float64          `json:"p999_ms"`
	Max           float64          `json:"max_ms"`
	Conflicts     int64            `json:"conflicts"`
	Errors        int64            `json:"errors"`
	ByClass       map[string]int64 `json:"errors_by_class"`
}

func (r *benchResult) line(asJSON bool) string {
	if asJSON {
		text, err := json.Marshal(r)
		if err != nil {
			panic(err) // numbers, text and a map of them can be encoded
		}
		return string(text)
	}
	line := fmt.Sprintf("%s: clients=%d batch=%d level=%s seconds=%.1f ops=%d ops/s=%.0f rows/s=%.0f p50=%.2fms p95=%.2fms p99=%.2fms p99.9=%.2fms max=%.2fms errors=%d",
		r.Workload, r.Clients, r.Batch, r.Level, r.Seconds, r.Ops, r.OpsPerSecond, r.RowsPerSecond, r.P50, r.P95, r.P99, r.P999, r.Max, r.Errors)
	var classes []string
	for _, class := range slices.Sorted(maps.Keys(r.ByClass)) {
		classes = append(classes, fmt.Sprintf("%s=%d", class, r.ByClass[class]))
	}
	if len(classes) > 0 {
		line += " (" + strings.Join(classes, " ") + ")"
	}
	if r.Databases > 0 {
		line += fmt.Sprintf(" databases=%d", r.Databases)
	}
	if r.Conflicts > 0 {
		line += fmt.Sprintf(" conflicts=%d", r.Conflicts)
	}
	return line
}
