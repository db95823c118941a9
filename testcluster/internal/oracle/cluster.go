package oracle

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster"
)

const nodes, databases = 3, 3

// electionTimeout is so long that a busy machine causes no election, which would end a transaction. A longer one would
// delay each restart, because the node waits for a heartbeat.
const electionTimeout = 2 * time.Second

// cluster is a cluster in this process. Each of its databases serves one script after the other.
type cluster struct {
	*testcluster.Cluster
	databases [databases]*database
	// steady is held for reading by each script that cannot bear a restart now, and for writing by a restart.
	steady sync.RWMutex
	// entrances has an element for each node, at its number.
	entrances [nodes + 1]entrance
}

// entrance is the HTTP API of one node.
type entrance struct {
	api    *httpapi.API
	server *httptest.Server
}

// startCluster starts a cluster in a directory.
func startCluster(ctx context.Context, dir string) (*cluster, error) {
	started, err := testcluster.Start(ctx, testcluster.Config{Nodes: nodes, Dir: dir, ElectionTimeout: electionTimeout})
	if err != nil {
		return nil, err
	}
	c := &cluster{Cluster: started}
	if err := c.prepare(ctx); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *cluster) prepare(ctx context.Context) error {
	for node := 1; node <= nodes; node++ {
		if err := c.serveHTTP(node); err != nil {
			return err
		}
	}
	for i, name := range [databases]string{"default", "second", "third"} {
		c.databases[i] = &database{cluster: c, name: name}
		if err := c.databases[i].create(ctx); err != nil {
			return err
		}
	}
	_, err := c.control(ctx, "set", fmt.Sprint("sql.max_value_bytes=", maxValue))
	return err
}

func (c *cluster) serveHTTP(node int) (err error) {
	e := &c.entrances[node]
	if e.api, err = httpapi.New(c.Node(node), httpapi.Options{}); err == nil {
		e.server = httptest.NewServer(e.api)
	}
	return err
}

func (e *entrance) stopHTTP() error {
	if e.server == nil {
		return nil
	}
	e.server.Close()
	e.server = nil
	return e.api.Close()
}

func (c *cluster) close() (err error) {
	for _, d := range c.databases {
		if d != nil {
			err = errors.Join(err, d.disconnect())
		}
	}
	for _, e := range c.entrances {
		err = errors.Join(err, e.stopHTTP())
	}
	return errors.Join(err, c.Close())
}

func (c *cluster) leads(node int) bool { return c.State(node).Role == "leader" }

// restart stops a node and starts it again. A follower is killed. The leader hands over first, which needs no election timeout.
func (c *cluster) restart(ctx context.Context, node int) error {
	err := c.entrances[node].stopHTTP()
	if c.leads(node) {
		err = errors.Join(err, c.Stop(ctx, node))
	} else {
		err = errors.Join(err, c.Kill(node))
	}
	if err = errors.Join(err, c.Restart(ctx, node)); err != nil {
		return fmt.Errorf("restarting node %d: %w", node, err)
	}
	return c.serveHTTP(node)
}

// killLeader kills the leader and starts it again.
func (c *cluster) killLeader(ctx context.Context) error {
	node, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(c.entrances[node].stopHTTP(), c.Kill(node), c.Restart(ctx, node)); err != nil {
		return fmt.Errorf("killing node %d: %w", node, err)
	}
	if _, err := c.Leader(ctx); err != nil {
		return err
	}
	return c.serveHTTP(node)
}

// control executes an administrative command and returns its rows.
func (c *cluster) control(ctx context.Context, verb string, args ...string) (rows [][]any, err error) {
	err = c.databases[0].session(ctx, 1, func(d driverDoor) error {
		results, err := d.conn.Control(ctx, verb, args...)
		if err != nil {
			return err
		}
		all, err := receive(results)
		for _, r := range all {
			rows = append(rows, r.rows...)
		}
		return err
	})
	return rows, err
}
