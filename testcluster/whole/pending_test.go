package whole

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The tests of this file keep the commit of a transaction pending, and observe what other clients learn about it.

const (
	// itemSchema creates the table of pending rows, and one for the writes of the transactions behind them.
	itemSchema = "create table item(name text primary key) without rowid; create table other(a)"
	// insertItem inserts the pending row, and countItems counts it.
	insertItem, countItems = "insert into item values('pending')", "select count(*) from item"
	// writeOther is a write whose result does not depend on the pending row.
	writeOther = "insert into other values(1)"
	// held is the time for which a pending entry that is not lost stays pending. It is shorter than an election timeout.
	held = 100 * time.Millisecond
	// reach is enough time for a request to reach a node, and for its answer.
	reach = 3 * time.Millisecond
)

// fate is what happens to a pending entry.
type fate string

const (
	late fate = "late" // it is committed after the time held
	lost fate = "lost" // its leader is replaced
)

// pending is a transaction that has inserted an item and waits for its commit.
type pending struct {
	*Cluster
	fate   fate
	leader *Node
	client *Client
	// since is the time at which the commit was sent.
	since time.Time
	// committed receives the result of the commit, and over is closed when the fault has ended.
	committed chan error
	over      chan struct{}
}

// preparePending empties the tables and returns a pending transaction that has not begun.
func (c *Cluster) preparePending(f fate) *pending {
	// An entry is lost only if the other two nodes can elect a leader, so the last one that was cut off must be back.
	for _, n := range c.running() {
		c.Eventually("return of a node", func() bool { return n.db.Status().Raft.Leader == c.Leader().db.ID() })
	}
	leader := c.Leader()
	p := &pending{Cluster: c, fate: f, leader: leader, client: c.Client(leader.number), committed: make(chan error, 1), over: make(chan struct{})}
	c.must(p.client.Exec("delete from item; delete from other"))
	c.must(p.client.Do(kindTransaction, patience)) // the first transaction of a term waits for a quorum
	return p
}

// begin runs the transaction, and returns when its entry is pending.
func (p *pending) begin() {
	p.must(p.client.Exec(pipelined))
	p.must(p.client.Exec(insertItem))
	if p.fate == late {
		for _, n := range p.running() {
			if n != p.leader { // it still confirms the leader
				time.AfterFunc(held, n.disk.hang())
			}
		}
		time.AfterFunc(held, func() { close(p.over) })
	} else {
		p.Network.Cut(Apart(p.leader.number), 0)
		time.AfterFunc(time.Second, func() {
			p.awaitSuccessor()
			p.Network.Heal()
			close(p.over)
		})
	}
	p.since = time.Now()
	go func() {
		err := p.client.Exec("commit")
		if !p.applied() {
			p.Errorf("the commit returns %v while its entry is pending", err)
		}
		p.committed <- err
	}()
	time.Sleep(reach)
}

// awaitSuccessor returns when another node leads. Only then is the entry lost. The link between the other two can still
// be waiting for a retransmission after the previous cut, and their election with it.
func (p *pending) awaitSuccessor() {
	succeeds := func(n *Node) bool { return n != p.leader && n.db.Status().Raft.Leader == n.db.ID() }
	for !slices.ContainsFunc(p.running(), succeeds) {
		if time.Since(p.since) > patience {
			p.Errorf("no other node has become the leader")
			return
		}
		time.Sleep(reach)
	}
}

// applied reports whether the entry can have been applied by now.
func (p *pending) applied() bool { return time.Since(p.since) >= held }

// end waits for the commit, and compares its result and the table with the fate.
func (p *pending) end(what string) {
	p.Helper()
	err := <-p.committed
	<-p.over
	time.Sleep(held)
	rows, failed := collect(p.client.conn.Execute(p.Context(), driver.Request{SQL: countItems, Level: driver.LevelLinearizable}))
	p.must(failed)
	if there := rows[0].rows[0][0] == int64(1); there != (p.fate == late) || there != (err == nil) || err != nil && !mayRepeat(err) {
		p.Errorf("%s: the commit of an entry that is %s returns %v, and its row exists: %t", what, p.fate, err, there)
	}
	p.client.Close()
}

// mayRepeat reports whether an error says that nothing was done, and that the statement or the transaction may be repeated.
func mayRepeat(err error) bool {
	failed, is := errors.AsType[*driver.Error](err)
	return is && failed.Class != driver.ClassSQL && (failed.Retry == driver.RetryTransaction || failed.Retry == driver.RetrySame)
}

// outcome executes a statement, and describes the result on which a program would act. The error is one that asks for a
// repetition.
func (c *Client) outcome(text string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	results, err := c.execute(ctx, driver.Request{SQL: text})
	switch failed, is := errors.AsType[*driver.Error](err); {
	case mayRepeat(err):
		return "", err
	case errors.Is(err, driver.ErrUnique):
		return "not unique", nil
	case is:
		return failed.Message, nil
	case err != nil:
		return err.Error(), nil
	case len(results[0].rows) > 0:
		return fmt.Sprint(results[0].rows[0][0]), nil
	}
	return fmt.Sprintf("%d changed", results[0].done.RowsAffected), nil
}

// leave ends the client and its transaction.
func (c *Client) leave() {
	if c.conn.Transaction() != driver.TxNone {
		if err := c.Exec("rollback"); err != nil && !mayRepeat(err) {
			c.cluster.Errorf("%s: %v", c.name, err)
		}
	}
	c.Close()
}

// finalResult is a statement on whose result a program may act, although no commit of a write has succeeded.
type finalResult struct {
	name   string
	config driver.Config
	old    bool // the driver is one of an earlier release
	// provisional contains the statements before it. They have seen the pending row.
	provisional []string
	statement   string
	// with and without are its results with and without the pending row. without is empty if the statement must then fail.
	with, without string
}

// sawItem is a write and a read that has seen the pending row.
var sawItem = []string{writeOther, countItems}

var finalResults = []finalResult{
	{name: "commit", provisional: sawItem, statement: "commit", with: "0 changed"},
	{name: "empty commit", statement: countItems + "; commit", with: "1", without: "0"},
	{name: "rollback", provisional: sawItem, statement: "rollback", with: "0 changed"},
	{name: "later error", provisional: sawItem, statement: insertItem, with: "not unique"},
	{name: "later error of compilation", provisional: sawItem, statement: "select * from missing", with: "no such table: missing"},
	{name: "later write without a change", provisional: sawItem, statement: "insert or ignore into item values('pending')", with: "0 changed"},
	{name: "first read", statement: countItems, with: "1", without: "0"},
	{name: "first error", statement: insertItem, with: "not unique", without: "1 changed"},
	{name: "first write without a change", statement: "insert or ignore into item values('pending')", with: "0 changed", without: "1 changed"},
	{name: "linearizable", config: driver.Config{Level: driver.LevelLinearizable}, statement: copyCount, with: "1", without: "0"},
	{name: "strong", config: driver.Config{Level: driver.LevelStrong}, statement: copyCount, with: "1", without: "0"},
	{name: "old driver", old: true, statement: copyCount, with: "1", without: "0"},
}

// copyCount is a write that returns the number of items.
const copyCount = "insert into other select count(*) from item returning a"

// TestFinalResults proves that a transaction behind a pending entry gets a result on which a program can act only after this
// entry is applied, and never one that depends on an entry that is lost.
func TestFinalResults(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.must(c.Admin().Exec(itemSchema))
		for i, test := range finalResults {
			for _, begin := range sized([]string{begins[i%len(begins)]}, begins) {
				for _, f := range []fate{late, lost} {
					test.run(c.preparePending(f), begin)
				}
			}
		}
	})
}

func (test finalResult) run(p *pending, begin string) {
	what := fmt.Sprintf("%s after %q, entry %s", test.name, begin, p.fate)
	client := p.ClientWith(test.config, p.leader.number)
	if test.old {
		client.tap.Age()
	}
	p.begin()
	defer p.end(what)
	defer client.leave()
	p.must(client.Exec(begin))
	for _, text := range test.provisional {
		if got, err := client.outcome(text); err != nil || p.applied() || text == countItems && got != "1" {
			p.Errorf("%s: %s returns %q, %v after %v, want a provisional result at once", what, text, got, err, time.Since(p.since))
			return
		}
	}
	got, err := client.outcome(test.statement)
	switch {
	case p.fate == late && (got != test.with || !p.applied()):
		p.Errorf("%s: %q, %v after %v, want %q after the entry is applied", what, got, err, time.Since(p.since), test.with)
	case begin == pipelined && errors.Is(err, driver.ErrConflict):
		p.Errorf("%s: an exclusive transaction has a conflict: %v", what, err)
	case p.fate == lost && err == nil && got != test.without:
		p.Errorf("%s: %q, want %q or an error that asks for a repetition", what, got, test.without)
	}
}

// TestFirstReadIsCurrent proves that a leader that was replaced and does not know it yet answers no read, error or write
// without a change of a transaction. The leader has no pending entry.
func TestFirstReadIsCurrent(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.must(c.Admin().Exec(itemSchema + ";" + insertItem))
		for _, begin := range begins {
			for _, text := range []string{countItems, insertItem, "delete from other"} {
				leader := c.Leader()
				client := c.Client(leader.number)
				c.must(client.Exec(insert("first of the term")))
				c.must(client.Exec(begin))
				c.Network.Cut(Apart(leader.number), 0)
				ctx, cancel := context.WithTimeout(c.Context(), held)
				if results, err := client.execute(ctx, driver.Request{SQL: text}); err == nil || errors.Is(err, driver.ErrUnique) {
					c.Errorf("%s; %s: a leader without a quorum answers %v, %v", begin, text, results, err)
				}
				cancel()
				c.Network.Heal()
				client.leave()
				time.Sleep(time.Second)
			}
		}
	})
}

// TestRunTxRepeatsAfterLostEntry proves that RunTx does not return an error that its function has derived from a lost row.
func TestRunTxRepeatsAfterLostEntry(t *testing.T) {
	t.Parallel()
	errTaken := errors.New("the name is taken")
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.must(c.Admin().Exec(itemSchema))
		for f, want := range map[fate]error{late: errTaken, lost: nil} {
			p := c.preparePending(f)
			pool := sql.OpenDB(c.Client(p.leader.number).connector)
			c.must(pool.Ping())
			p.begin()
			var seen []int
			err := driver.RunTx(c.Context(), pool, nil, func(tx *sql.Tx) error {
				var items int
				if err := tx.QueryRow(copyCount).Scan(&items); err != nil {
					return err
				}
				if seen = append(seen, items); items > 0 {
					return errTaken
				}
				return nil
			})
			if !errors.Is(err, want) || len(seen) == 0 || seen[0] != 1 || !p.applied() {
				c.Errorf("entry %s: RunTx returns %v after %v and has seen %v, want %v", f, err, time.Since(p.since), seen, want)
			}
			c.must(pool.Close())
			p.end("RunTx")
		}
	})
}

// TestRepeatedCommitOfPendingEntry proves that a commit that is repeated on a new stream is not answered from the pending entry.
func TestRepeatedCommitOfPendingEntry(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.must(c.Admin().Exec(itemSchema))
		for _, f := range []fate{late, lost} {
			p := c.preparePending(f)
			next, retries := c.Client(p.leader.number), c.Tally.Counts().Retries
			p.begin()
			c.must(next.Exec(concurrent))
			c.must(next.Exec(writeOther)) // the leader has now executed the pending entry
			p.client.tap.Break()
			if time.Sleep(held - 4*reach); c.Tally.Counts().Retries == retries {
				c.Errorf("entry %s: the commit was not repeated while it is pending", f)
			}
			next.leave()
			p.end("a repeated commit")
		}
	})
}

// TestOpenTransactionDelaysNoCommit proves that a commit is answered while the next transaction is idle, and that this
// transaction then commits too.
func TestOpenTransactionDelaysNoCommit(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.must(c.Admin().Exec(itemSchema))
		for _, begin := range begins {
			p := c.preparePending(late)
			next := c.Client(p.leader.number)
			p.begin()
			c.must(next.Exec(begin))
			c.must(next.Exec(copyCount))
			time.Sleep(held + reach - time.Since(p.since))
			if len(p.committed) == 0 {
				c.Errorf("%s: the commit before the transaction has no answer %v after its acknowledgements", begin, reach)
			}
			time.Sleep(4 * time.Second)
			c.must(next.Exec("commit"))
			if got, err := next.outcome("select group_concat(a) from other"); got != "1" {
				c.Errorf("%s: the transaction has stored %q, %v", begin, got, err)
			}
			p.end(begin)
		}
	})
}

// TestPendingRowsStayHidden proves that neither a pending entry nor the transaction behind it reaches readers, read-only
// transactions, users who may only read, the change feed, the files of the database or an index that a client learns.
func TestPendingRowsStayHidden(t *testing.T) {
	t.Parallel()
	const countAll = "select (select count(*) from item) + (select count(*) from other)"
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		admin := c.Admin()
		c.must(errors.Join(admin.Exec(itemSchema), admin.Control("set", "changes.keep=1h")))
		for i, setting := range []string{"sql.transactions=", "sql.transactions=concurrent"} {
			c.must(admin.Control("set", setting))
			reader := c.user(c.Leader(), admin, fmt.Sprint("reader", i), "read")
			p := c.preparePending(lost)
			committed := p.client.conn.Index()
			local, snapshot, next, ahead, follower := c.Client(p.leader.number), c.Client(p.leader.number), c.Client(p.leader.number),
				c.Client(p.leader.number), c.Client(p.leader.number)
			for _, client := range []*Client{local, snapshot, reader, ahead} { // the leader is cut off from its quorum
				c.must(client.conn.SetLevel(driver.LevelSession))
			}
			p.begin()
			c.must(next.Exec(pipelined))
			results, err := next.execute(c.Context(), driver.Request{SQL: copyCount})
			c.must(err)
			if results[0].rows[0][0] != int64(1) || results[0].done.Index > committed || next.conn.Index() > committed {
				c.Errorf("%s: a provisional result is %+v, and the last committed index %d", setting, results[0], committed)
			}
			c.must(errors.Join(snapshot.conn.BeginTransaction(c.Context(), driver.TxOptions{ReadOnly: true}), reader.Exec(pipelined)))
			for name, client := range map[string]*Client{"a read": local, "a read-only transaction": snapshot, "a user who may only read": reader} {
				if got, err := client.outcome(countAll); got != "0" || p.applied() {
					c.Errorf("%s: %s returns %q, %v after %v, want 0 at once", setting, name, got, err, time.Since(p.since))
				}
				client.leave()
			}
			if got := p.leader.storedValue(countAll); got != "0" {
				c.Errorf("%s: the files of the database contain %s rows", setting, got)
			}
			ctx, cancel := context.WithTimeout(c.Context(), held)
			ahead.conn.SetMinIndex(committed + 1)
			if results, err := ahead.execute(ctx, driver.Request{SQL: countAll}); err == nil {
				c.Errorf("%s: a read at the index of the pending entry returns %+v", setting, results)
			}
			cancel()
			ctx, cancel = context.WithTimeout(c.Context(), held)
			for change, err := range follower.conn.Changes(ctx, committed+1) {
				if err == nil && (change.Table != "" || change.Index > committed) {
					c.Errorf("%s: the change feed contains %+v", setting, change)
				}
			}
			cancel()
			next.leave()
			p.end(setting)
		}
	})
}

// user adds a user with a role, and opens a session of this user at a node.
func (c *Cluster) user(n *Node, admin *Client, name, role string) *Client {
	added, err := collect(admin.conn.Control(c.Context(), "user", "add", name, "role="+role))
	c.must(err)
	c.catchUp(n)
	connector, err := n.db.ClientConnector(&net.TCPAddr{IP: clientHost, Port: clientPorts}, driver.Config{Token: fmt.Sprint(added[0].rows[0][0])})
	c.must(err)
	c.connectors = append(c.connectors, connector)
	client := &Client{cluster: c, ledger: c.Ledger, name: c.Ledger.newClient(), connector: connector}
	client.open()
	return client
}

// storedValue returns the result of a query on a copy of the files from which the node makes snapshots and backups.
func (n *Node) storedValue(text string) string {
	c := n.cluster
	image := n.Image()
	files, err := filepath.Glob(filepath.Join(image, "db", "*", "main.sqlite"))
	c.must(err)
	conn, err := sqlite.Open(files[0], sqlite.Options{})
	c.must(err)
	rows, err := query(conn, text)
	conn.Close()
	c.must(errors.Join(err, os.RemoveAll(image)))
	return rows[0]
}
