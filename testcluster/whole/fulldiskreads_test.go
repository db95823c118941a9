package whole

import (
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// restartWithFullDisks runs a test with a pool, after all nodes have restarted with one row and without disk space.
func restartWithFullDisks(t *testing.T, nodes int, test func(*Cluster, *sql.DB)) {
	t.Parallel()
	Start(t, Options{Nodes: nodes, Configure: keepPower}, func(c *Cluster) {
		c.must(c.Admin().Exec("create table t(a); insert into t values(1)"))
		for _, n := range c.nodes {
			c.catchUp(n)
		}
		time.Sleep(time.Second)
		for _, n := range c.nodes {
			n.Kill()
		}
		for _, n := range c.nodes {
			// The node starts, and its disk is full before it has synced the first entry of a term.
			n.Configure(func(config *db.Config) {
				db.MachineOf(config).LogFiles.(*disk).syncTime.Store(int64(100 * time.Millisecond))
			})
			n.Start()
		}
		for _, n := range c.nodes {
			n.disk.set(true, false)
		}
		time.Sleep(5 * time.Second)
		pool := c.poolAt(c.Node(1), driver.Config{}, false)
		defer pool.Close()
		test(c, pool)
	})
}

// The only member needs no leader for its reads.
func TestOnlyMemberReadsWithFullDisk(t *testing.T) {
	restartWithFullDisks(t, 1, func(c *Cluster, pool *sql.DB) {
		var alone, inTransaction int
		c.must(pool.QueryRow(countRows).Scan(&alone))
		tx, err := pool.BeginTx(c.Context(), &sql.TxOptions{ReadOnly: true})
		c.must(err)
		c.must(errors.Join(tx.QueryRow(countRows).Scan(&inTransaction), tx.Commit()))
		if alone != 1 || inTransaction != 1 {
			c.Errorf("a read finds %d rows, and a transaction %d", alone, inTransaction)
		}
	})
}

// Several voters need a leader, and their error names the level that does not.
func TestFullVotersNameLocal(t *testing.T) {
	restartWithFullDisks(t, 3, func(c *Cluster, pool *sql.DB) {
		err := pool.QueryRow(countRows).Scan(new(int))
		if !errors.Is(err, driver.ErrDiskFull) || !strings.Contains(err.Error(), "level local") {
			c.Errorf("the read returns %v", err)
		}
		c.must(pool.QueryRowContext(driver.WithLevel(c.Context(), driver.LevelLocal), countRows).Scan(new(int)))
	})
}
