package whole

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// standIn is the configuration of the drop-in replacements.
var standIn = driver.Config{Level: driver.LevelLinearizable, TxLock: "standin", RepeatTransactions: true}

// setTransactions changes sql.transactions, and waits until all nodes have applied that.
func (c *Cluster) setTransactions(value string) {
	c.must(c.Admin().Control("set", "sql.transactions="+value))
	for _, n := range c.running() {
		_, err := n.Query(driver.LevelLinearizable, "select 1")
		c.must(err)
	}
}

// TestKindOfTransaction proves for each value of sql.transactions which transactions let another connection of their
// program write.
func TestKindOfTransaction(t *testing.T) {
	t.Parallel()
	const never, always, both = "", "always-concurrent", "concurrent always-concurrent"
	tests := []struct {
		begin  string
		config driver.Config
		isOld  bool
		// overlaps contains the values with which the transaction is concurrent.
		overlaps string
	}{
		{begin: "begin", overlaps: both},
		{begin: "savepoint s", overlaps: both},
		{begin: "begin immediate", overlaps: always},
		{begin: "begin exclusive", overlaps: never},
		{begin: "begin", config: driver.Config{TxLock: driver.TxLockImmediate}, overlaps: always},
		{begin: "begin", config: driver.Config{TxLock: driver.TxLockExclusive}, overlaps: never},
		{begin: "begin immediate", config: driver.Config{TxLock: driver.TxLockExclusive}, overlaps: never},
		{begin: "begin", config: driver.Config{TxLock: driver.TxLockLazy}, overlaps: never},
		{begin: "begin", config: standIn, overlaps: always},
		{begin: "begin immediate", config: standIn, overlaps: always},
		{begin: "begin exclusive", config: standIn, overlaps: never},
		{begin: "begin", isOld: true, overlaps: both},
		{begin: "begin", config: standIn, isOld: true, overlaps: never},
		{begin: "begin immediate", isOld: true, overlaps: never},
	}
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Leader().Exec("create table own(a); create table other(a)")
		for _, value := range []string{"exclusive", "concurrent", "always-concurrent"} {
			c.setTransactions(value)
			for _, n := range []*Node{c.Leader(), c.Follower()} {
				for _, test := range tests {
					client := c.ClientWith(test.config, n.number)
					if test.isOld {
						client.tap.Age()
					}
					want := strings.Contains(" "+test.overlaps+" ", " "+value+" ")
					if got := c.overlaps(client, test.begin); got != want {
						c.Errorf("%s at %v: %q with txlock=%s (old driver: %t) overlaps: %t",
							value, n, test.begin, test.config.TxLock, test.isOld, got)
					}
					client.Close()
				}
			}
		}
	})
}

// overlaps reports whether a transaction of a client lets another one of the same connector commit.
func (c *Cluster) overlaps(client *Client, begin string) bool {
	other := client.Sibling()
	defer other.Close()
	c.must(errors.Join(client.Exec(begin), client.Exec("insert into own values(1)")))
	committed := make(chan error, 1)
	go func() {
		_, err := other.within(c.Context(), other.conn.Commit, begin, "insert into other values(1)")
		committed <- err
	}()
	time.Sleep(2 * held)
	overlaps := len(committed) > 0
	c.must(errors.Join(client.Exec("commit"), <-committed))
	return overlaps
}

// TestAlwaysProvisional proves that always-concurrent skips replays at the level linearizable, and that ROLLBACK then
// reports the conflict.
func TestAlwaysProvisional(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Leader().Exec("create table counter(n); insert into counter values(0); create table note(a)")
		for _, test := range []struct {
			value       string
			level       driver.Level
			provisional bool
		}{
			{"concurrent", driver.LevelLinearizable, false},
			{"always-concurrent", driver.LevelLinearizable, true},
			{"always-concurrent", driver.LevelStrong, false},
		} {
			c.setTransactions(test.value)
			for _, n := range []*Node{c.Leader(), c.Follower()} {
				client := c.ClientWith(driver.Config{Level: test.level}, n.number)
				c.must(errors.Join(client.Exec("begin"), client.Exec("update counter set n = n + 1 returning n")))
				c.Leader().Exec("begin exclusive; update counter set n = n + 1; commit")
				atWrite, atEnd := client.Exec("insert into note values(1)"), client.Exec("rollback")
				if isConflict(atWrite) == test.provisional || isConflict(atEnd) != test.provisional {
					c.Errorf("%v at %v: the write returns %v, and ROLLBACK %v", test, n, atWrite, atEnd)
				}
			}
		}
	})
}

// TestRunTxEndsIfAlwaysConcurrent proves that the setting does not apply to the last attempt of RunTx.
func TestRunTxEndsIfAlwaysConcurrent(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Leader().Exec("create table counter(n); insert into counter values(0)")
		c.setTransactions("always-concurrent")
		pool, attempts := sql.OpenDB(c.Connector(driver.Config{})), 0
		stop := c.Crowd(1, func(_ int, client *Client) { c.must(client.Exec("update counter set n = n + 1")) })
		err := driver.RunTx(c.Context(), pool, nil, func(tx *sql.Tx) error {
			attempts++
			_, err := tx.Exec("update counter set n = n + 1 returning n")
			time.Sleep(time.Second)
			return err
		})
		stop()
		if err != nil || attempts != driver.RunTxConflicts+1 {
			c.Errorf("RunTx returns %v after %d attempts", err, attempts)
		}
		c.must(pool.Close())
	})
}

// TestOverlappingImmediatesSurviveFailover proves that the driver does not take BEGIN IMMEDIATE for a mutex under
// always-concurrent.
func TestOverlappingImmediatesSurviveFailover(t *testing.T) {
	t.Parallel()
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		c.Leader().Exec("create table note(id integer primary key)")
		c.setTransactions("always-concurrent")
		first := c.ClientWith(standIn, c.Follower().number)
		clients := []*Client{first, first.Sibling()}
		for i, client := range clients {
			c.must(client.Exec("begin immediate"))
			c.must(client.Exec(fmt.Sprintf("insert into note values(%d)", i)))
		}
		c.Leader().Kill()
		for _, client := range clients {
			c.must(client.Exec("commit"))
		}
	})
}

// TestMigrationsIfAlwaysConcurrent runs the statements of migration tools while others write to their table.
func TestMigrationsIfAlwaysConcurrent(t *testing.T) {
	t.Parallel()
	const version, record = "select max(id) from version", "insert into version values(null)"
	rebuild := []string{"create table fresh(id integer primary key, a, b)",
		"insert into fresh(id, a) select id, a from item", "drop table item", "alter table fresh rename to item"}
	migrations := map[string][][]string{
		"gorm":           {{"begin", "select sql from sqlite_master where name = 'item'"}, rebuild},
		"goose":          {{"begin", "alter table item add column c", "update item set c = a", record}},
		"golang-migrate": {{"begin", "create index by_a on item(a); update item set b = 1; drop index by_a"}},
		"Knex": {{"begin immediate", version, record, "pragma defer_foreign_keys=on", "pragma table_info(item)"},
			rebuild, {"pragma foreign_key_check", "pragma user_version = 1"}},
		"rows first": {{"begin exclusive", "update item set b = 2", "select count(*) from item"}, rebuild},
	}
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Leader().Exec("create table item(id integer primary key, a, b); create table version(id integer primary key)")
		c.setTransactions("always-concurrent")
		var written [3]int
		stop := c.Crowd(len(written), func(number int, client *Client) {
			_, err := client.within(c.Context(), client.conn.Commit, "begin immediate", "insert into item(a) values(1)")
			if err == nil {
				written[number]++
			} else if !isConflict(err) { // with a change of the schema
				c.Error(err)
			}
		})
		client := c.ClientWith(standIn, c.Follower().number)
		for name, parts := range migrations {
			var statements []string
			for _, part := range parts {
				statements = append(statements, part...)
			}
			if _, err := client.within(c.Context(), client.conn.Commit, statements...); err != nil {
				c.Errorf("%s: %v", name, err)
			}
		}
		stop()
		want := int64(written[0] + written[1] + written[2])
		if rows, err := client.Query("select count(*) from item"); err != nil || want == 0 || rows[0][0] != want {
			c.Errorf("got %v rows (%v), want %d", rows, err, want)
		}
	})
}
