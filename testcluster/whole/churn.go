package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// churnName is the name of the databases of Churn.
const churnName = "passing"

// churnKinds contains the kinds of the requests of Churn.
var churnKinds = []Kind{kindSingle, kindAtomic, kindTransaction, kindConcurrent, kindLatest}

// churn is the state of Churn. Each life of the database has its own client and Ledger.
type churn struct {
	cluster *Cluster
	random  *rand.Rand
	// admin uses default. program has the Connector of the clients of all lives, and no session.
	admin, program *Client
	// former is the client of the previous life, whose session is still open, or nil. dropped is the ID of that life.
	former  *Client
	dropped uint64
	// doubtful counts the creations with an unknown outcome that no database is attributed to. They may take effect at any time.
	doubtful int
}

// Churn creates a database, writes to it, sometimes restores it, drops it, and begins again with the same name until the test ends.
// The last one remains.
func (c *Cluster) Churn() {
	ch := &churn{cluster: c, random: generator(c.options.Seed, "churn"), admin: c.Client(), program: c.newClient(driver.Config{Database: churnName})}
	c.load.clients.Go(func() {
		for ch.live() {
		}
	})
}

// pause waits for a random time below most.
func (ch *churn) pause(most time.Duration) { time.Sleep(time.Duration(ch.random.Int64N(int64(most)))) }

// live runs one life, and reports whether another one follows.
func (ch *churn) live() bool {
	ch.pause(4 * time.Second)
	ch.program.seen.Store(0)
	client := ch.program.newSibling(ch.cluster.newLedger())
	if !ch.create(client) || !client.createTables() {
		return false
	}
	ch.dismissFormer()
	if ch.write(client); ch.random.IntN(2) == 0 && !ch.restore(client) {
		return false
	}
	ch.pause(4 * time.Second)
	return ch.check(client) && !ch.cluster.load.over.Load() && ch.drop(client)
}

// create creates the database and opens the session of its client, which must find it empty.
func (ch *churn) create(client *Client) bool {
	var acknowledged uint64
	created := client.insist("creating "+churnName, func(ctx context.Context) error {
		results, err := collect(ch.admin.conn.Control(ctx, "database", "create", churnName))
		switch {
		case err == nil:
			acknowledged = uint64(results[0].rows[0][1].(int64))
		case errors.Is(err, driver.ErrOutcomeUnknown):
			ch.doubtful++
		case errors.Is(err, driver.ErrUnique):
			if ch.doubtful--; ch.doubtful < 0 {
				client.violation("the database exists after the drop of %d, although it was not created: %v", ch.dropped, err)
			}
			return nil
		}
		return err
	})
	return created && client.insist("connecting", func(ctx context.Context) error {
		if err := client.connect(ctx); err != nil {
			return err
		}
		// A node that lags may open the session with the previous life. Then this read must fail.
		results, err := client.execute(ctx, driver.Request{SQL: "select name from sqlite_schema", Level: driver.LevelLinearizable})
		if err != nil {
			return errors.Join(err, client.conn.Close())
		}
		if id := client.conn.DatabaseID(); id <= ch.dropped || acknowledged != 0 && id != acknowledged || len(results[0].rows) > 0 {
			client.violation("the new database has the ID %d and the tables %v; %d was dropped and %d created", id, results[0].rows, ch.dropped, acknowledged)
		}
		return nil
	})
}

// formerRow is the name of the row that the session of a dropped database tries to insert.
const formerRow = "former"

// dismissFormer checks that the session of the previous life cannot write to this one, and closes it.
func (ch *churn) dismissFormer() {
	former := ch.former
	if former == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), attemptTime)
	defer cancel()
	if _, err := former.execute(ctx, driver.Request{SQL: insert(formerRow)}); err == nil {
		former.violation("a session of the dropped database %d can write", ch.dropped)
	}
	if err := former.conn.Close(); err != nil {
		ch.cluster.Errorf("closing the session of %s: %v", former.name, err)
	}
}

// write executes a few requests.
func (ch *churn) write(client *Client) {
	for range 1 + ch.random.IntN(4) {
		ch.pause(500 * time.Millisecond)
		_ = client.Do(churnKinds[ch.random.IntN(len(churnKinds))], attemptTime) // the ledger records failures
	}
}

// restore makes a backup and restores it between writes.
func (ch *churn) restore(client *Client) bool {
	// After an acknowledged write, no earlier one with an unknown outcome can still take effect.
	settle := func() bool {
		return client.insist("writing", func(context.Context) error { return client.Do(kindSingle, attemptTime) })
	}
	var backup *Backup
	if !settle() || !client.insist("making a backup", func(context.Context) (err error) { backup, err = client.Backup(); return err }) {
		return false
	}
	ch.write(client)
	between := func(int) { ch.pause(200 * time.Millisecond) }
	if !settle() || !client.insist("restoring", func(context.Context) error { return client.Restore(backup, between) }) {
		return false
	}
	ch.cluster.Tally.add(func(t *Counts) { t.Restores++ })
	ch.write(client)
	return true
}

// check compares the database with its ledger.
func (ch *churn) check(client *Client) bool {
	client.ledger.add([]*write{{client: client.name, kind: kindSingle, begun: time.Now(), names: []string{formerRow}, err: errNeverRun}})
	return client.insist("checking", func(ctx context.Context) error {
		results, err := client.execute(ctx, driver.Request{SQL: inventory, Level: driver.LevelLinearizable})
		if err == nil {
			client.ledger.checkInventory(ch.cluster.T, results)
		}
		return err
	})
}

// drop drops the database by its ID, so that a late attempt cannot drop the next one.
func (ch *churn) drop(client *Client) bool {
	ch.former, ch.dropped = client, client.conn.DatabaseID()
	doubtful := false
	return client.insist("dropping "+churnName, func(ctx context.Context) error {
		err := ch.admin.control(ctx, "database", "drop", churnName, fmt.Sprint("id=", ch.dropped))
		switch {
		case errors.Is(err, driver.ErrOutcomeUnknown):
			doubtful = true
			return err
		case err != nil && !errors.Is(err, driver.ErrNoDatabase):
			return err
		case err != nil && !doubtful:
			client.violation("the database %d is missing before its drop: %v", ch.dropped, err)
		}
		ch.cluster.Tally.add(func(t *Counts) { t.Drops++ })
		return nil
	})
}
