package whole

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/deadline"
)

// schema creates the tables that clients write to. Nothing is ever deleted from them.
const schema = "create table if not exists t(id integer primary key, name text not null);" + listSchema

// Client is an application with one session. The Ledger records its requests. Its methods must be called from one
// goroutine.
type Client struct {
	cluster   *Cluster
	ledger    *Ledger
	name      string
	connector *driver.Connector
	conn      *driver.Conn
	tap       *Tap
	requests  int
	// newest is the level of reads that must see every acknowledged write. It is empty, and so the default of the
	// driver, unless the configuration has changed that.
	newest driver.Level
	// thinks reports that the client is sometimes idle in a transaction for a long time.
	thinks bool
	// deadlines is zero unless the client belongs to Cluster.Load.
	deadlines deadline.Source
	// oneLeader reports that the leader and its clock do not change while the client works.
	oneLeader bool
	// last is the name of a row that the client knows to exist, or "".
	last string
	// drops contains the statements that drop the tables which requests of the kind Rebuild may have left.
	drops string
	// seen is the largest number of rows that a session of the connector has seen.
	seen *atomic.Int64
}

// Client opens a session that prefers the given nodes in this order. The default is all nodes.
func (c *Cluster) Client(nodes ...int) *Client { return c.ClientWith(driver.Config{}, nodes...) }

// ClientWith is Client with a configuration. It replaces Addresses, Dial and the credential.
func (c *Cluster) ClientWith(config driver.Config, nodes ...int) *Client {
	client := c.newClient(config, nodes...)
	client.open()
	return client
}

// newClient is ClientWith, but the client has no session yet.
func (c *Cluster) newClient(config driver.Config, nodes ...int) *Client {
	if len(nodes) == 0 {
		for _, n := range c.nodes {
			nodes = append(nodes, n.number)
		}
	}
	tap := &Tap{sent: make(map[string]uint64), tally: c.Tally}
	program := Client{cluster: c, connector: c.connector(tap, config, nodes...), tap: tap, seen: new(atomic.Int64)}
	if config.ReadLevel() != driver.LevelLinearizable {
		program.newest = driver.LevelLinearizable
	}
	return program.newSibling(c.ledgerOf(config.Database))
}

// Sibling opens another session of the same Connector.
func (c *Client) Sibling() *Client {
	s := c.newSibling(c.ledger)
	s.open()
	return s
}

// newSibling returns a client of the same Connector that has no session yet.
func (c *Client) newSibling(ledger *Ledger) *Client {
	s := &Client{cluster: c.cluster, ledger: ledger, name: c.cluster.Ledger.newClient(), connector: c.connector, tap: c.tap, seen: c.seen}
	s.newest = c.newest
	ledger.addSession(s)
	return s
}

// Admin opens a session for administration, without injected faults and checks.
func (c *Cluster) Admin() *Client { return c.ClientWith(driver.Config{Level: driver.LevelStrong}) }

func (c *Client) open() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := c.connect(ctx); err != nil {
		c.cluster.Errorf("opening the session of %s: %v", c.name, err)
	}
}

// connect opens the session. The creation of its database must have been acknowledged.
func (c *Client) connect(ctx context.Context) (err error) {
	if c.conn, err = c.connector.Open(ctx); errors.Is(err, driver.ErrNoDatabase) {
		c.violation("a database that was created is missing: %v", err)
	}
	return err
}

// violation reports a wrong result of the client's latest step.
func (c *Client) violation(format string, args ...any) {
	c.ledger.wrong(c.cluster.T, c.name, time.Now(), fmt.Sprintf(format, args...))
}

// Tap returns the Tap that interrupts the client's streams.
func (c *Client) Tap() *Tap { return c.tap }

// Conn returns the client's session, for requests that the Ledger does not record.
func (c *Client) Conn() *driver.Conn { return c.conn }

// Close closes the client and the Connector that it shares with its siblings.
func (c *Client) Close() {
	if err := errors.Join(c.conn.Close(), c.connector.Close()); err != nil {
		c.cluster.Errorf("closing the session of %s: %v", c.name, err)
	}
}

// recycle returns the session to a pool and takes it again, as database/sql does between two requests. It may then move.
func (c *Client) recycle() {
	from := c.conn.Node()
	c.conn.IsValid()
	if err := c.conn.ResetSession(context.Background()); err != nil {
		c.cluster.Errorf("resetting the session of %s: %v", c.name, err)
	}
	if to := c.conn.Node(); to != from {
		c.cluster.History.Note(c.name, "moves from node %d to node %d", from, to)
		c.cluster.Tally.add(func(t *Counts) { t.Moves++ })
	}
}

// result is the result of a statement.
type result struct {
	rows [][]any
	done driver.Done
}

// execute executes a request and returns the results of the completed statements.
func (c *Client) execute(ctx context.Context, r driver.Request) (list []result, err error) {
	call := c.deadlines.Call
	if c.conn.Transaction() == driver.TxOpen {
		call = c.deadlines.Statement
	}
	err = call(ctx, func(ctx context.Context) error {
		if err != nil {
			c.cluster.History.Note(c.name, "repeats a statement after: %v", err)
		}
		list, err = collect(c.conn.Execute(ctx, r))
		return err
	})
	return list, err
}

func (c *Client) commit(ctx context.Context) error { return c.deadlines.Call(ctx, c.conn.Commit) }

// collect reads all results.
func collect(results *driver.Results, err error) (list []result, _ error) {
	if err != nil {
		return nil, err
	}
	for results.NextResult() {
		var one result
		for results.Next() {
			one.rows = append(one.rows, append([]any(nil), results.Row()...))
		}
		if results.Err() != nil {
			break
		}
		one.done = results.Done()
		list = append(list, one)
	}
	return list, errors.Join(results.Err(), results.Close())
}

// Exec executes text, which must succeed within a minute.
func (c *Client) Exec(text string) error {
	_, err := c.Query(text)
	return err
}

// Query returns the rows of the last statement of text, which must succeed within a minute.
func (c *Client) Query(text string) ([][]any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	results, err := c.execute(ctx, driver.Request{SQL: text})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", text, err)
	}
	if len(results) == 0 {
		return nil, nil
	}
	return results[len(results)-1].rows, nil
}

// Control executes a control verb, which must succeed within a minute.
func (c *Client) Control(verb string, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return c.control(ctx, verb, args...)
}

func (c *Client) control(ctx context.Context, verb string, args ...string) error {
	_, err := collect(c.conn.Control(ctx, verb, args...))
	return err
}

// Do executes a request of a kind and records the result in the Ledger. It returns the error of the request.
func (c *Client) Do(kind Kind, within time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	c.requests++
	name := fmt.Sprintf("%s_%d", c.name, c.requests)
	r := &request{Client: c, kind: kind, name: name, begun: time.Now(), random: generator(c.cluster.options.Seed, name)}
	c.cluster.History.Note(c.name, "%s %s begins at node %d", kind, r.name, c.conn.Node())
	err := kinds[kind](r, ctx)
	c.cluster.History.Note(c.name, "%s %s ends: %v", kind, r.name, err)
	c.ledger.add(r.writes)
	c.judge(r, err)
	return err
}

// judge checks the error of a request. All requests are valid, so an error that claims the opposite is a violation.
func (c *Client) judge(r *request, err error) {
	unknown := errors.Is(err, driver.ErrOutcomeUnknown)
	c.cluster.Tally.add(func(t *Counts) {
		t.Requests++
		switch {
		case unknown:
			t.Unknown++
		case err != nil:
			t.Refused++
		}
		if isConflict(err) {
			t.Conflicts++
		}
	})
	var failed *driver.Error
	if !errors.As(err, &failed) {
		return
	}
	switch failed.Class {
	case driver.ClassSQL, driver.ClassProtocol, driver.ClassDenied, driver.ClassTooLarge, driver.ClassNoDatabase:
		r.wrong("a valid request returns %v", err)
	}
}

// isConflict reports whether an error is the conflict of a concurrent transaction.
func isConflict(err error) bool {
	failed, is := errors.AsType[*driver.Error](err)
	return is && errors.Is(err, driver.ErrConflict) && failed.Retry == driver.RetryTransaction
}
