package whole

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/driver"
)

// database is a database that exists until the end of a test.
type database struct {
	name   string
	ledger *Ledger
	// ready reports that it exists and has the tables of schema.
	ready atomic.Bool
}

func (c *Cluster) newLedger() *Ledger { return &Ledger{history: c.History, tally: c.Tally} }

// ledgerOf returns the ledger of one of Options.Databases, and that of default for any other name.
func (c *Cluster) ledgerOf(name string) *Ledger {
	for _, d := range c.databases {
		if d.name == name {
			return d.ledger
		}
	}
	return c.Ledger
}

// readyDatabases returns the databases that clients can use, beginning with default.
func (c *Cluster) readyDatabases() []*database {
	return slices.DeleteFunc(slices.Clone(c.databases), func(d *database) bool { return !d.ready.Load() })
}

// create creates the database, opens the session of its client, and creates the tables. It reports whether it has succeeded.
func (d *database) create(admin, client *Client) bool {
	created := admin.insist("creating "+d.name, func(ctx context.Context) error {
		if err := admin.control(ctx, "database", "create", d.name); !errors.Is(err, driver.ErrUnique) {
			return err
		}
		return nil // the answer to an earlier attempt was lost
	})
	if !created || !client.insist("connecting", client.connect) || !client.createTables() {
		return false
	}
	d.ready.Store(true)
	return true
}

// createTables executes schema, and reports whether it has succeeded.
func (c *Client) createTables() bool {
	return c.insist("creating the tables", func(ctx context.Context) error {
		_, err := c.execute(ctx, driver.Request{SQL: schema, Atomic: true})
		return err
	})
}

// namedDatabases returns the IDs of all databases except default.
func (c *Client) namedDatabases() (ids []int64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	results, err := collect(c.conn.Control(ctx, "databases"))
	if err != nil {
		return nil, err
	}
	for _, row := range results[0].rows[1:] {
		ids = append(ids, row[1].(int64))
	}
	return ids, nil
}
