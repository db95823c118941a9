package process

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/deadline"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/history"
)

// appenders are clients that append to the lists of one database and read them in all kinds of transactions, and record the
// results.
type appenders struct {
	t        *testing.T
	database string
	seed     uint64
	begun    time.Time
	stop     chan struct{}
	group    sync.WaitGroup
	// values contains the last number that was appended to the lists of each form.
	values   [3]atomic.Int64
	sessions atomic.Int64
	// committed is the number of successful transactions.
	committed *atomic.Int64
	restores  int
	// paused is set while the clients must begin no transaction.
	paused *atomic.Bool
	// hasDeadlines gives single calls short deadlines, and has the order of each connection's writes checked.
	hasDeadlines bool

	mu      sync.Mutex // guards the fields below
	config  driver.Config
	records []*record
	errors  map[string]int // number of errors per class
}

// record is a transaction with the epoch in which it ran. A restore begins an epoch.
type record struct {
	history.Transaction
	// epoch is the highest number in the table epoch, or 0 if no answer contained it.
	epoch int64
}

// startAppenders creates the tables and starts count clients.
func startAppenders(t *testing.T, seed uint64, count int, config driver.Config, committed *atomic.Int64,
	paused *atomic.Bool, hasDeadlines bool) *appenders {
	t.Helper()
	a := &appenders{t: t, database: config.Database, seed: seed, begun: time.Now(), stop: make(chan struct{}), committed: committed,
		paused: paused, hasDeadlines: hasDeadlines, config: config, errors: make(map[string]int)}
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	if err := harness.WithConn(ctx, config, func(c *driver.Conn) error {
		results, err := c.Execute(ctx, driver.Request{SQL: listSchema, Atomic: true})
		if err != nil {
			return err
		}
		return results.Close()
	}); err != nil {
		t.Fatal(err)
	}
	first := a.record("schema")
	first.Operations = []history.Operation{{Kind: history.Append, Key: "epoch", Value: 1}}
	a.end(first, nil)
	for i := range count {
		a.group.Go(func() { a.run(i) })
	}
	t.Cleanup(a.finish)
	return a
}

// use sets the nodes for the clients' next sessions.
func (a *appenders) use(config driver.Config) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.config = within(a.database, config)
}

func (a *appenders) now() int64 { return int64(time.Since(a.begun)) }

// record starts the record of a transaction.
func (a *appenders) record(client string) *record {
	r := &record{Transaction: history.Transaction{Client: client, Begin: a.now()}}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.records = append(a.records, r)
	return r
}

// end records the outcome of a transaction.
func (a *appenders) end(r *record, err error) {
	r.End = a.now()
	r.Outcome = a.outcome(err)
}

// outcome returns the outcome of a transaction with an error, according to the contract of the driver.
func (a *appenders) outcome(err error) history.Outcome {
	if err == nil {
		a.committed.Add(1)
		return history.Committed
	}
	class := "other"
	if failed, ok := errors.AsType[*driver.Error](err); ok {
		if class = string(failed.Class); errors.Is(err, driver.ErrConflict) {
			class = "conflict"
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	ended := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, sql.ErrTxDone)
	if a.errors[class]++; class == "other" && !ended || class == "sql" || class == "protocol" || class == "denied" {
		a.t.Logf("%v: %v", time.Since(a.begun), err)
	}
	if errors.Is(err, driver.ErrOutcomeUnknown) {
		return history.Unknown
	}
	return history.Aborted
}

// appender is a client: a session, and a pool of database/sql that shares the last seen index with it.
type appender struct {
	*appenders
	name    string
	random  *rand.Rand
	session int
	conn    *driver.Conn
	pool    *sql.DB

	deadlines deadline.Source
}

// sessionLength is the number of transactions before a client opens a new session.
const sessionLength = 300

func (a *appenders) run(number int) {
	c := &appender{appenders: a, random: rand.New(rand.NewPCG(a.seed, uint64(number)))}
	if a.hasDeadlines {
		c.deadlines.Random = rand.New(rand.NewPCG(a.seed, ^uint64(number)))
	}
	for !harness.IsClosed(a.stop) {
		a.mu.Lock()
		config := a.config
		a.mu.Unlock()
		first := c.random.IntN(len(config.Addresses))
		config.Addresses = slices.Concat(config.Addresses[first:], config.Addresses[:first])
		if c.random.IntN(2) == 0 { // for RunTx
			config.TxLock = driver.TxLockConcurrent
		}
		c.session = int(a.sessions.Add(1))
		c.name = fmt.Sprintf("client %d, session %d", number, c.session)
		connector, err := driver.NewConnector(config)
		if err != nil {
			a.t.Error(err)
			return
		}
		c.pool = sql.OpenDB(connector)
		if c.conn, err = connector.Open(context.Background()); err == nil {
			c.transactions()
			err = c.conn.Close()
		}
		if err = errors.Join(err, c.pool.Close()); err != nil {
			a.t.Logf("%s: %v", c.name, err)
		}
	}
}

// transactions executes the transactions of a session.
func (c *appender) transactions() {
	ways := []func(*appender, context.Context){(*appender).single, (*appender).atomic, (*appender).script, (*appender).failing,
		(*appender).interactive, (*appender).pooled, (*appender).snapshot}
	for range sessionLength {
		for c.paused.Load() {
			<-time.After(20 * time.Millisecond)
		}
		if harness.IsClosed(c.stop) {
			return
		}
		limit := harness.Patience
		if c.random.IntN(20) == 0 { // a short deadline
			limit = time.Duration(c.random.IntN(50)) * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		ways[c.random.IntN(len(ways))](c, ctx)
		cancel()
	}
}

// begin starts the record of a transaction of this client.
func (c *appender) begin(way string) *record {
	r := c.record(c.name + ", " + way)
	r.Session = c.session
	if c.hasDeadlines {
		r.Connection = c.name
	}
	return r
}

// oldest returns the oldest list of a form that is in use.
func (a *appenders) oldest(form int) int64 {
	f := listForms[form]
	return a.values[form].Load() / (f.lists * f.values) * f.lists
}

// step is an operation and its SQL.
type step struct {
	history.Operation
	sql string
}

// draw returns a random operation on a list.
func (c *appender) draw(appends, schema bool) step {
	form, share := 0, c.random.IntN(100)
	for share >= listForms[form].share {
		share -= listForms[form].share
		form++
	}
	if !schema && listForms[form].name == "columns" {
		form = 0
	}
	f := listForms[form]
	list := c.oldest(form) + c.random.Int64N(f.lists)
	s := step{Operation: history.Operation{Kind: history.Read, Key: fmt.Sprint(f.name, list)}}
	if appends && c.random.IntN(2) == 0 {
		s.Kind, s.Value = history.Append, c.values[form].Add(1)
		s.sql = f.appendStatements(list, s.Value)
	} else {
		s.sql = f.readStatement(list)
	}
	return s
}

// draws returns several random operations.
func (c *appender) draws(appends, schema bool) (steps []step) {
	for range 1 + c.random.IntN(4) {
		steps = append(steps, c.draw(appends, schema))
	}
	return steps
}
