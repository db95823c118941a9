package nodes_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// work runs a transaction that begins with a statement and lasts for some time.
func work(t testing.TB, conn *driver.Conn, first string, length time.Duration) error {
	texts := []string{"begin immediate", first}
	for range length / (100 * time.Millisecond) {
		texts = append(texts, "insert into t values(1)")
	}
	for _, text := range append(texts, "commit") {
		if _, err := run(t, conn, driver.Request{SQL: text}); err != nil {
			return errors.Join(err, conn.Rollback(t.Context()))
		}
		if strings.HasPrefix(text, "insert") {
			time.Sleep(100 * time.Millisecond)
		}
	}
	return nil
}

// With sql.long_jobs off, sql.transaction_time ends the transaction of a bound administrator although nobody waits, also
// through a follower. It does not in a cluster with one database, and for an unbound user.
func TestTransactionTimeOfBoundUsers(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		follower := (c.leader() + 1) % 3
		root := c.open(follower)
		bound := func(name, database string) *driver.Conn {
			return openAs(t, c.nodes[follower], driver.Config{Token: only(t, root, "user", "add", name, "role=admin", "database="+database)})
		}
		check := func(who string, conn *driver.Conn, lifts string) {
			t.Helper()
			err := work(t, conn, "create table if not exists t(a)", 1200*time.Millisecond)
			if lifts == "" && err != nil || lifts != "" && !strings.Contains(fmt.Sprint(err), "`rsqld set "+lifts+"=on`") {
				t.Errorf("%s: %v, want the advice %q", who, err, lifts)
			}
		}
		mustControl(t, root, "set", "sql.transaction_time=1s")
		mustControl(t, root, "database", "create", "shop")
		ann, shop := bound("ann", "default"), bound("shop", "shop")
		mustControl(t, root, "set", "sql.long_jobs=off")
		check("an unbound user", root, "")
		check("a user of default", ann, "sql.long_jobs.default")
		check("a user of shop", shop, "sql.long_jobs.shop")
		expect(t, shop, driver.Request{SQL: "select count(*) from sqlite_schema where name = 't'"}, "[[0]]")
		if _, err := control(t, shop, "set", "sql.long_jobs.shop=on"); !isDenied(err) {
			t.Errorf("a bound administrator lifts its limits: %v", err)
		}
		mustControl(t, root, "set", "sql.long_jobs.shop=on")
		check("with the setting", shop, "")
		check("with the setting of another database", ann, "sql.long_jobs.default")
		mustControl(t, root, "set", "sql.long_jobs=", "sql.long_jobs.default=off", "sql.long_jobs.shop=off")
		mustControl(t, root, "database", "drop", "shop")
		check("in the only database", ann, "")
		mustControl(t, root, "database", "create", "shop")
		check("in a new database with the name", bound("shop", "shop"), "")
	})
}

// The long write of another database does not count for sql.transaction_time.
func TestTransactionTimeWithoutNeighbour(t *testing.T) {
	t.Parallel()
	withDrill(t, whole.Options{Nodes: 1}, func(d *drill) {
		mustControl(d, d.operator, "set", "sql.transaction_time=3s", "sql.long_jobs.blog=off")
		conn := d.session(d.blog)
		d.tasks.Go(func() {
			if err := work(d, conn, "select 1", 4*time.Second); err != nil {
				d.Errorf("4 s, of which the neighbour has taken 2: %v", err)
			}
		})
		time.Sleep(time.Second / 2)
		d.slowWrite(2, slowEntry)
		d.tasks.Wait()
		if err := work(d, conn, "select 1", 4*time.Second); !errors.Is(err, driver.ErrBusy) {
			d.Errorf("4 s without the neighbour: %v", err)
		}
	})
}

// With sql.long_jobs off, sql.reader_timeout ends the jobs of a bound administrator.
// Every read that is not quick exceeds the limit of this node.
func TestJobsOfBoundAdministrators(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, ReaderTimeout: time.Nanosecond})
	root := open(t, n, dir)
	mustControl(t, root, "database", "create", "shop")
	mustRun(t, openIn(t, n, dir, "shop"), "create table t as with recursive c(i) as (select 1 union all select i+1 from c where i < 5000) select i a from c")
	shop := openAs(t, n, driver.Config{Token: only(t, root, "user", "add", "shop", "role=admin", "database=shop")})
	mustControl(t, root, "set", "sql.long_jobs.shop=off")
	jobs := []driver.Request{{SQL: "pragma integrity_check"}, {SQL: "create table u as select * from t", Heavy: true}}
	for _, r := range jobs {
		expectError(t, shop, r, "`rsqld set sql.long_jobs.shop=on`")
	}
	mustControl(t, root, "set", "sql.long_jobs.shop=on")
	for _, r := range jobs {
		if _, err := run(t, shop, r); err != nil {
			t.Errorf("%s with the setting: %v", r.SQL, err)
		}
	}
}

// commandsForAll are commands that need the write locks of shop and of other databases.
var commandsForAll = [][]string{{"set", "databases.max=2000"}, {"database", "limit", "shop", "1000000000"}, {"transfer"}}

// While a command waits for the transaction of one database, the others write. The transaction commits.
func TestCommandWaitsForOneDatabase(t *testing.T) {
	t.Parallel()
	withDrill(t, whole.Options{}, func(d *drill) {
		mustRun(d, d.operator, "create table t(a)")
		for _, command := range commandsForAll {
			d.perform(drillStep{name: command[0], delay: 500 * time.Millisecond, run: func(d *drill) {
				shop, first := d.session(d.shop), open(d, d.node, d.dir(0))
				d.tasks.Go(func() {
					if err := work(d, shop, "select 1", 3*time.Second); err != nil {
						d.Errorf("%s: the transaction: %v", command[0], err)
					}
				})
				d.tasks.Go(func() {
					time.Sleep(time.Second)
					if err := d.within(drillDelay, first, driver.Request{SQL: "insert into t values(1)"}); err != nil {
						d.Errorf("%s: a write to default: %v", command[0], err)
					}
				})
				time.Sleep(drillDelay)
				mustControl(d, d.operator, command[0], command[1:]...)
			}})
		}
	})
}

// A command ends although a transaction is open at every moment. It rolls back none that is short, or has begun before it.
func TestCommandUnderSteadyLoad(t *testing.T) {
	t.Parallel()
	for _, length := range []time.Duration{300 * time.Millisecond, 3 * time.Second} {
		withDrill(t, whole.Options{Nodes: 1}, func(d *drill) {
			d.perform(drillStep{name: fmt.Sprint("transactions of ", length), delay: 2 * time.Second, run: func(d *drill) {
				asked := time.Now().Add(length + 50*time.Millisecond)
				for i, connector := range []*driver.Connector{d.shop, d.addTenant("wiki"), d.addTenant("news")} {
					conn := d.session(connector)
					d.tasks.Go(func() {
						for time.Sleep(time.Duration(i) * length / 3); d.ctx.Err() == nil; {
							mayEnd := length > time.Second && time.Now().After(asked)
							err := work(d, conn, "select 1", length)
							if err != nil && !(mayEnd && errors.Is(err, driver.ErrBusy) && strings.Contains(err.Error(), "a command for several")) {
								d.Errorf("%s: %v", d.step, err)
								return
							}
						}
					})
				}
				time.Sleep(time.Until(asked))
				mustControl(d, d.operator, "set", "databases.max=2000")
			}})
		})
	}
}
