package whole

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

const countRows = "select count(*) from t"

// poolAt returns a pool without a Ledger that stays at a node, or runs in its process.
func (c *Cluster) poolAt(n *Node, config driver.Config, isEmbedded bool) *sql.DB {
	if !isEmbedded {
		config.Addresses, config.NoDiscovery = []string{n.Address()}, true
		return sql.OpenDB(c.Connector(config))
	}
	connector, err := n.DB().ConnectorWith(config)
	c.must(err)
	return sql.OpenDB(connector)
}

// remoteAndEmbedded runs a test with an empty table t, and a pool at a follower that has read it.
func remoteAndEmbedded(t *testing.T, test func(c *Cluster, follower *Node, pool *sql.DB)) {
	t.Parallel()
	for _, isEmbedded := range []bool{false, true} {
		t.Run(fmt.Sprint("embedded=", isEmbedded), func(t *testing.T) {
			Start(t, Options{Configure: keepPower}, func(c *Cluster) {
				c.must(c.Admin().Exec("create table t(a)"))
				follower := c.Follower()
				pool := c.poolAt(follower, driver.Config{}, isEmbedded)
				defer pool.Close()
				c.must(pool.QueryRow(countRows).Scan(new(int)))
				test(c, follower, pool)
			})
		})
	}
}

// A read that names no level waits for the write of another client. One that accepts older rows does not.
func TestDefaultReadSeesOtherClients(t *testing.T) {
	remoteAndEmbedded(t, func(c *Cluster, follower *Node, pool *sql.DB) {
		patient := c.poolAt(follower, driver.Config{MaxStaleness: time.Minute}, false)
		defer patient.Close()
		c.must(patient.QueryRow(countRows).Scan(new(int)))
		time.AfterFunc(held, follower.disk.hang())
		c.must(c.Client(c.Leader().number).Exec("insert into t values(1)"))
		var atSession, withStaleness, byDefault int
		c.must(pool.QueryRowContext(driver.WithLevel(c.Context(), driver.LevelSession), countRows).Scan(&atSession))
		c.must(patient.QueryRow(countRows).Scan(&withStaleness))
		c.must(pool.QueryRow(countRows).Scan(&byDefault))
		if atSession != 0 || withStaleness != 0 || byDefault != 1 {
			c.Errorf("%d rows at level session, %d with max_staleness and %d by default", atSession, withStaleness, byDefault)
		}
	})
}

// In a minority, a default read returns no older rows. Its error names the level that does.
func TestDefaultReadInMinority(t *testing.T) {
	remoteAndEmbedded(t, func(c *Cluster, follower *Node, pool *sql.DB) {
		c.Network.Cut(Apart(follower.number), 0)
		defer c.Network.Heal()
		err := pool.QueryRow(countRows).Scan(new(int))
		if !errors.Is(err, driver.ErrNoQuorum) || !strings.Contains(err.Error(), "level local") {
			c.Errorf("the read returns %v", err)
		}
		c.must(pool.QueryRowContext(driver.WithLevel(c.Context(), driver.LevelLocal), countRows).Scan(new(int)))
	})
}

// A short read whose round does not return ends with its context, and its session continues.
func TestWaitingReadEnds(t *testing.T) {
	remoteAndEmbedded(t, func(c *Cluster, follower *Node, pool *sql.DB) {
		conn, err := pool.Conn(c.Context())
		c.must(err)
		defer conn.Close()
		const soon = 25 * time.Millisecond // the node does not notice the silence so early
		for _, after := range []time.Duration{2 * time.Millisecond, 12 * time.Millisecond, 40 * time.Millisecond} {
			for _, isDeadline := range []bool{false, true} {
				c.Network.Cut(Apart(follower.number), 0)
				ctx, cancel := context.WithCancel(c.Context())
				if isDeadline {
					ctx, cancel = context.WithTimeout(ctx, after)
				} else {
					time.AfterFunc(after, cancel)
				}
				begun := time.Now()
				err := conn.QueryRowContext(ctx, countRows).Scan(new(int))
				cancel()
				latest := after + soon
				if isDeadline {
					latest = after + 2*time.Millisecond
				}
				if took := time.Since(begun); err == nil || took > latest {
					c.Errorf("a read that ends after %v (deadline: %t) returns %v after %v", after, isDeadline, err, took)
				}
				c.Network.Heal()
				time.Sleep(time.Second)
				c.must(conn.QueryRowContext(c.Context(), countRows).Scan(new(int)))
			}
		}
	})
}

// Neither an election nor a transfer fails a read.
func TestDefaultReadOutlastsLeaders(t *testing.T) {
	remoteAndEmbedded(t, func(c *Cluster, _ *Node, pool *sql.DB) {
		ctx, stop := context.WithCancel(c.Context())
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
				if err := pool.QueryRow(countRows).Scan(new(int)); err != nil {
					c.Error(err)
				}
			}
		}()
		c.Leader().Kill()
		time.Sleep(2 * time.Second)
		for _, n := range c.nodes {
			if !n.Up() {
				n.Start()
				c.catchUp(n)
			}
		}
		c.Transfer()
		time.Sleep(time.Second)
		stop()
		<-stopped
	})
}

// A default read leaves a follower that lags. One that names its level waits there.
func TestDefaultReadLeavesLaggingNode(t *testing.T) {
	t.Parallel()
	const lag = 900 * time.Millisecond
	Start(t, Options{Configure: keepPower}, func(c *Cluster) {
		leader, follower := c.Leader(), c.Follower()
		writer := c.Client(leader.number)
		c.must(writer.Exec("create table t(a)"))
		for i, level := range []driver.Level{"", driver.LevelLinearizable} {
			reader := c.ClientWith(driver.Config{Level: level}, follower.number, leader.number)
			c.readTime(reader)
			time.AfterFunc(lag, follower.disk.hang())
			c.must(writer.Exec("insert into t values(1)"))
			begun := time.Now()
			rows, err := reader.outcome(countRows)
			if hasLeft := time.Since(begun) < lag/2; rows != fmt.Sprint(i+1) || hasLeft != (level == "") {
				c.Errorf("a read at level %q finds %s rows after %v: %v", level, rows, time.Since(begun), err)
			}
			time.Sleep(10 * time.Second)
		}
	})
}

// The leader logs the rollback of an idle transaction, whose error many programs drop. The line has no SQL.
func TestIdleRollbackIsLogged(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		idle, waiting := c.Client(), c.Client()
		c.must(errors.Join(idle.Exec("create table t(a)"), idle.Exec("begin"), idle.Exec("insert into t values('secret')")))
		c.must(waiting.Exec("insert into t values(2)"))
		time.Sleep(time.Second)
		var lines []string
		for line := range strings.Lines(c.History.String()) {
			if strings.Contains(line, "an idle transaction was rolled back") {
				lines = append(lines, line)
			}
		}
		if len(lines) != 1 || !strings.Contains(lines[0], "database=default") || strings.Contains(lines[0], "insert") {
			c.Errorf("the log has %q", lines)
		}
	})
}
