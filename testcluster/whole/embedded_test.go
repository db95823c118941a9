package whole

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// embedded runs a query in the process of a node, and returns its number.
func embedded(ctx context.Context, n *Node, query string) (number int, err error) {
	pool := sql.OpenDB(n.db.Connector())
	err = pool.QueryRowContext(ctx, query).Scan(&number)
	return number, errors.Join(err, pool.Close())
}

// stopUnevenly stops three nodes. The table note has two rows, of which node 3 has missed one.
func (c *Cluster) stopUnevenly() {
	pool := sql.OpenDB(c.Node(3).db.Connector())
	_, err := pool.Exec("CREATE TABLE note(a); CREATE TABLE visit(a); INSERT INTO note VALUES (1)")
	c.must(errors.Join(err, pool.Close()))
	// At level local, a node without a leader refuses a statement whose table it lacks.
	c.Until("the tables at node 2", func() error {
		// The leader's status can be a tick old, so its index proves nothing.
		const query = "SELECT 1 FROM sqlite_schema WHERE name = 'visit'"
		_, err := embedded(driver.WithLevel(c.Context(), driver.LevelLocal), c.Node(2), query)
		return err
	})
	c.Node(3).Stop()
	_, err = embedded(c.Context(), c.Leader(), "INSERT INTO note VALUES (2) RETURNING a")
	c.must(err)
	c.Node(1).Stop()
	c.Node(2).Stop()
}

// The first statements wait for the cluster for longer than any timeout of a request, and see all acknowledged rows.
func TestEmbeddedRestartInAnyOrder(t *testing.T) {
	orders := [][]int{{1, 2, 3}, {3, 2, 1}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}}
	for _, order := range sized(orders[:2], orders) {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			t.Parallel()
			Start(t, Options{Nodes: 3}, func(c *Cluster) {
				c.stopUnevenly()
				var first sync.WaitGroup
				for i, number := range order {
					if i > 0 {
						time.Sleep(time.Minute)
					}
					n := c.Node(number)
					n.Start()
					for query, ctx := range map[string]context.Context{
						"SELECT count(*) FROM note":                c.Context(),
						"INSERT INTO visit VALUES (2) RETURNING a": driver.WithLevel(c.Context(), driver.LevelLocal),
					} {
						first.Go(func() {
							if got, err := embedded(ctx, n, query); got != 2 || err != nil {
								c.Errorf("%s at node %d: %d, %v", query, number, got, err)
							}
						})
					}
				}
				first.Wait()
				if !c.hasLogged("reads and writes wait until this node has caught up") {
					c.Error("no node has logged the wait")
				}
			})
		})
	}
}

func TestEmbeddedWithoutQuorum(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 3}, func(c *Cluster) {
		const count = "SELECT count(*) FROM note"
		c.stopUnevenly()
		n := c.Node(3)
		n.Start()
		ctx, cancel := context.WithTimeout(c.Context(), time.Second)
		defer cancel()
		if got, err := embedded(driver.WithLevel(ctx, driver.LevelLocal), n, count); got != 1 || err != nil {
			c.Errorf("at level local: %d, %v", got, err)
		}
		_, err := embedded(ctx, n, count)
		if !errors.Is(err, driver.ErrNoQuorum) || !errors.Is(err, context.DeadlineExceeded) {
			c.Errorf("at the default level: %v", err)
		}

		// An outage after the start delays no read at level session, not even the first one.
		c.Node(1).Start()
		time.Sleep(10 * time.Second)
		c.Node(1).Stop()
		if got, err := embedded(driver.WithLevel(c.Context(), driver.LevelSession), n, count); got != 2 || err != nil {
			c.Errorf("during a later outage: %d, %v", got, err)
		}
	})
}

func TestControlChangesMembers(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 3}, func(c *Cluster) {
		ctx, connector := c.Context(), c.Node(1).db.Connector()
		defer connector.Close()
		conn, err := connector.Open(ctx)
		c.must(err)
		defer conn.Close()
		admin := control.New(conn.Control)

		token, err := admin.JoinToken(ctx, control.JoinOptions{Learner: true, TTL: time.Minute})
		c.must(err)
		_, err = identity.ParseToken(token)
		c.must(err)
		if leader, err := admin.Transfer(ctx, "2"); err != nil || leader.ID != 2 || c.Leader() != c.Node(2) {
			c.Fatalf("after the transfer: %v, %v", leader, err)
		}
		for i, step := range []struct {
			change          func(context.Context, string) error
			voters, members int
		}{{admin.Demote, 2, 3}, {admin.Promote, 3, 3}, {admin.Remove, 2, 2}} {
			c.must(step.change(ctx, "3"))
			c.Eventually(fmt.Sprint("the effect of step ", i), func() bool {
				leader := c.Node(2).db
				return len(leader.Status().Raft.Configuration.Voters) == step.voters &&
					len(leader.Members()) == step.members
			})
		}
	})
}

// An idle session does not read the announcements of new leaders. Its node closes all the same.
func TestEmbeddedClosesWithIdleSession(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 3}, func(c *Cluster) {
		pool := sql.OpenDB(c.Node(1).db.Connector())
		defer pool.Close()
		c.must(pool.Ping())
		for range 10 {
			c.Transfer()
			time.Sleep(time.Second)
		}
		release := time.AfterFunc(time.Minute, func() { pool.Close() })
		if c.Node(1).Stop(); !release.Stop() {
			c.Error("the node has waited for the session")
		}
	})
}
