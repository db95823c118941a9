package oracle

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/rsqld/rsqld/db/driver"
)

// codeConflict is the code of the conflict of a concurrent transaction.
const codeConflict = "517"

// interleavingTally counts what interleavings have covered.
type interleavingTally struct {
	// pipelined and concurrent count the committed transactions.
	pipelined, concurrent int
	conflicts, kills      int
	// polled counts the rows that readers have polled.
	polled int
}

// attempt is a transaction with the answers that its client has received.
type attempt struct {
	transaction
	// answers has an element for each request up to the end of the transaction.
	answers []answer
}

// ending returns the failure that has ended the transaction, or nil if it has committed.
func (a *attempt) ending() *failure { return a.answers[len(a.answers)-1].failure() }

// interleaver runs an interleaving on a database.
type interleaver struct {
	interleaving
	database *database
	model    *model
	// attempts has an element for each transaction of each client.
	attempts [interleavedClients][]attempt
	// halfway is closed when the first client has run half of its transactions.
	halfway chan struct{}
	// polled contains the rows that poll has read.
	polled [][]any
}

// interleave runs the interleavings of a round on empty databases, and replays each on its model. It returns the first
// *difference, or the other errors that have ended the run. A kill hits the clients of all of them.
func (c *cluster) interleave(ctx context.Context, round []interleaving, t *interleavingTally) (err error) {
	var starts []script
	for _, v := range round {
		starts = append(starts, v.start)
	}
	if _, err := c.configure(ctx, starts); err != nil {
		return err
	}
	var all []*interleaver
	for _, v := range round {
		in := &interleaver{interleaving: v, database: c.databases[v.start.database], halfway: make(chan struct{})}
		if in.model, err = openModel(commonTables + "; pragma foreign_keys=1"); err != nil {
			return err
		}
		defer func() { err = errors.Join(in.model.close(), err) }()
		if err := in.createSchema(ctx); err != nil {
			return err
		}
		if err := in.chooseKind(ctx); err != nil {
			return err
		}
		all = append(all, in)
	}
	if err := errors.Join(atOnce(len(all), func(i int) error { return all[i].run(ctx) })...); err != nil {
		return err
	}
	for _, in := range all {
		if err := in.compare(ctx, t); err != nil {
			return fmt.Errorf("database %s: %w", in.database.name, err)
		}
	}
	return nil
}

// createSchema executes the start of the interleaving in the database and in the model.
func (in *interleaver) createSchema(ctx context.Context) error {
	door, err := in.database.open(ctx, viaDriver, in.start.node)
	if err != nil {
		return err
	}
	for _, r := range in.start.schema {
		_, sent := door.send(ctx, r)
		err = errors.Join(err, sent)
		in.model.run(r)
	}
	return errors.Join(err, door.close(ctx))
}

// chooseKind sets sql.transactions for the database, and waits until all nodes have applied that.
func (in *interleaver) chooseKind(ctx context.Context) error {
	kind := "exclusive"
	if in.bySetting {
		kind = "always-concurrent"
	}
	_, err := in.database.control(ctx, "set", "sql.transactions."+in.database.name+"="+kind)
	for node := 1; node <= nodes && err == nil; node++ {
		_, err = in.database.read(ctx, node, single("select 1"))
	}
	return err
}

// compare compares the answers of the clients and the rows of all replicas with the model.
func (in *interleaver) compare(ctx context.Context, t *interleavingTally) error {
	if in.kill {
		t.kills++
	}
	if err := in.replay(ctx, t); err != nil {
		return err
	}
	t.polled += len(in.polled)
	if err := in.checkPolled(); err != nil {
		return err
	}
	run := &comparison{options: in.start.options, database: in.database, model: in.model, tally: newTally(), others: &noise{}}
	return run.compareReplicas(ctx)
}

// run runs all clients, and kills the leader if the interleaving asks for that.
func (in *interleaver) run(ctx context.Context) error {
	var group, reader sync.WaitGroup
	var errs [interleavedClients + 2]error
	stop := make(chan struct{})
	if in.bySetting {
		reader.Go(func() { errs[interleavedClients+1] = in.poll(ctx, stop) })
	}
	for client, transactions := range in.clients {
		group.Go(func() { errs[client] = in.runClient(ctx, client, transactions) })
	}
	if <-in.halfway; in.kill {
		errs[interleavedClients] = in.database.killLeader(ctx)
	}
	group.Wait()
	close(stop)
	reader.Wait()
	return errors.Join(errs[:]...)
}

func (in *interleaver) runClient(ctx context.Context, client int, transactions []transaction) error {
	reached := func() {}
	if client == 0 {
		reached = sync.OnceFunc(func() { close(in.halfway) })
	}
	defer reached()
	conn, err := in.database.connectors[client%nodes+1].Open(ctx)
	if err != nil {
		return err
	}
	d := driverDoor{conn}
	for number, t := range transactions {
		if number == len(transactions)/2 {
			reached()
		}
		a, err := t.try(ctx, d)
		if err != nil {
			return errors.Join(err, d.close(ctx))
		}
		in.attempts[client] = append(in.attempts[client], a)
	}
	return d.close(ctx)
}

// try sends the requests of a transaction until it has ended.
func (t transaction) try(ctx context.Context, d driverDoor) (a attempt, err error) {
	a.transaction = t
	for _, r := range t {
		got, err := d.send(ctx, r)
		if err != nil {
			return a, err
		}
		a.answers = append(a.answers, got)
		if f := got.failure(); f != nil && (f.transient || d.conn.Transaction() != driver.TxOpen) {
			break
		}
	}
	if d.inTransaction() {
		_, err = d.send(ctx, single("rollback")) // it may fail if the leader is lost
	}
	return a, err
}

// replay executes the committed transactions on the model in the order of their commits, and compares the answers.
func (in *interleaver) replay(ctx context.Context, t *interleavingTally) error {
	turns, err := in.database.read(ctx, 1, single("select client, number from turn order by n"))
	if err != nil || turns.failure() != nil {
		return errors.Join(err, fmt.Errorf("reading the order of the commits: %v", turns))
	}
	stored := make(map[*attempt]bool)
	for turn, row := range turns[0].rows {
		a := &in.attempts[row[0].(int64)][row[1].(int64)]
		if f := a.ending(); stored[a] || f != nil && f.effect != unknown {
			return &difference{"commit", fmt.Sprintf("%v is stored although it was stored before or has failed: %v", a.transaction, a.answers)}
		}
		stored[a] = true
		if err := a.replay(in.model, !in.bySetting); err != nil {
			return fmt.Errorf("commit %d, %v: %w", turn, a.transaction, err)
		}
		t.count(in.isConcurrent(a.transaction))
	}
	for client := range in.attempts {
		for number := range in.attempts[client] {
			switch a := &in.attempts[client][number]; {
			case a.ending() == nil && !stored[a]:
				return &difference{"commit", fmt.Sprintf("%v was acknowledged but is not stored", a.transaction)}
			case a.ending() == nil || a.ending().code != codeConflict:
			case !in.isConcurrent(a.transaction):
				return &difference{"conflict", fmt.Sprintf("%v is not concurrent: %v", a.transaction, a.answers)}
			default:
				t.conflicts++
			}
		}
	}
	return nil
}

// replay executes a committed transaction on the model, which chooses the IDs itself unless they may have gaps.
func (a *attempt) replay(m *model, mayHaveGaps bool) error {
	for i, r := range a.transaction {
		got := a.answers[i]
		if f := got.failure(); f != nil && f.effect == unknown {
			got = answer{{}} // a COMMIT that has taken effect
		} else if mayHaveGaps && f == nil && r.has(insertAuto) {
			if err := a.checkID(m, i, got[0].rows[0][0].(int64)); err != nil {
				return err
			}
			r.statements = []statement{{insertAutoAs, []any{r.statements[0].args[0], got[0].rows[0][0]}}}
		}
		if err := compareAnswers("answer", r, got, m.run(r)); err != nil {
			return err
		}
	}
	return nil
}

// count adds a committed transaction.
func (t *interleavingTally) count(isConcurrent bool) {
	if isConcurrent {
		t.concurrent++
	} else {
		t.pipelined++
	}
}
