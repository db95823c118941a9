package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"
)

// A contender is an application in one variant on one system. It has a database of its own, so that it starts cold and
// the state of the tables is due to it alone. Its connections last for all rounds, as those of an application do.
type contender struct {
	system   system
	variant  variant
	row      row
	database string

	direct     *sql.DB      // for the tables and their check
	proxy      net.Listener // nil without a round trip
	pool       *sql.DB      // of the terminals
	deck       deck
	tally      *tally
	executions executions
}

func newContender(s system, v variant, r row, database string) *contender {
	return &contender{system: s, variant: v, row: r, database: database, tally: newTally(),
		deck: deck{all: applications[r.workload].operations}}
}

func (c *contender) String() string { return c.system.name() + ", " + c.variant.title }

// prepare creates the database and opens the connections. The caller calls close, also after an error.
func (c *contender) prepare() (err error) {
	if c.direct, err = c.system.createDatabase(c.database, c.variant); err != nil {
		return fmt.Errorf("creating the database: %w", err)
	}
	// ORMs declare their keys so.
	key := c.system.serialKey() + " AUTOINCREMENT"
	if c.variant.postgres {
		key = c.system.serialKey()
	}
	if err := errors.Join(execute(c.direct, applications[c.row.workload].tables(key)), c.analyze()); err != nil {
		return fmt.Errorf("creating the tables: %w", err)
	}
	address := c.system.address()
	if c.row.roundTrip > 0 {
		if c.proxy, err = delay(address, c.row.roundTrip); err != nil {
			return err
		}
		address = c.proxy.Addr().String()
	}
	if c.pool, err = sql.Open(c.variant.driver, c.system.dsn(address, c.database, c.variant.keys)); err != nil {
		return err
	}
	c.pool.SetMaxOpenConns(c.row.clients)
	c.pool.SetMaxIdleConns(c.row.clients)
	for range c.row.clients {
		conn, err := c.pool.Conn(context.Background())
		if err != nil {
			return fmt.Errorf("connecting: %w", err)
		}
		defer conn.Close() // returns it to the pool once all are open
	}
	return nil
}

// analyze gives PostgreSQL the statistics that its autovacuum would gather later.
func (c *contender) analyze() error {
	if !c.variant.postgres {
		return nil
	}
	return execute(c.direct, []string{"ANALYZE"})
}

// measure runs the application for a duration.
func (c *contender) measure(duration time.Duration) (sample, error) {
	before, err := executionsOf(c.system)
	if err != nil {
		return sample{}, err
	}
	deadline := time.Now().Add(duration + patience)
	s, err := metered(c.system, func(client int, random *rand.Rand) error {
		return c.deck.draw(random)(&terminal{client, random, c.pool, c.variant.postgres, deadline, c.tally})
	}, c.row.clients, duration)
	after, uncounted := executionsOf(c.system)
	c.executions.add(before, after)
	return s, errors.Join(err, uncounted, c.system.check())
}

// verify checks the conditions of the application, and returns the number of lost updates if the variant permits them.
func (c *contender) verify() (lost int, err error) {
	if err := c.analyze(); err != nil {
		return 0, err
	}
	ask := func(query string) (int64, error) { return number(c.direct, query) }
	return verify(ask, applications[c.row.workload].conditions(c.tally.acknowledged), c.variant.losesUpdates)
}

func (c *contender) close() (err error) {
	for _, db := range []*sql.DB{c.pool, c.direct} {
		if db != nil {
			err = errors.Join(err, db.Close())
		}
	}
	if c.proxy != nil {
		err = errors.Join(err, c.proxy.Close())
	}
	return err
}
