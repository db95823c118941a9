package oracle

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster"
)

const nodes = 3

// electionTimeout is so long that a busy machine causes no election, which would end a transaction. A longer one would
// delay each restart, because the node waits for a heartbeat.
const electionTimeout = 2 * time.Second

// cluster is a cluster in this process that serves one script after the other.
type cluster struct {
	*testcluster.Cluster
	token string // of a user who may write
	// entrances has an element for each node, at its number.
	entrances [nodes + 1]entrance
}

// entrance leads to one node.
type entrance struct {
	// connector opens sessions at this node. They move to another one if it stops.
	connector *driver.Connector
	api       *httpapi.API
	server    *httptest.Server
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

func (c *cluster) prepare(ctx context.Context) (err error) {
	for node := 1; node <= nodes; node++ {
		addresses := []string{c.Address(node), c.Address(node%nodes + 1)}
		if c.entrances[node].connector, err = driver.NewConnector(driver.Config{Addresses: addresses, Credential: c.Credential()}); err != nil {
			return err
		}
		if err := c.serveHTTP(node); err != nil {
			return err
		}
	}
	if _, err := c.control(ctx, "set", fmt.Sprint("sql.max_value_bytes=", maxValue)); err != nil {
		return err
	}
	user, err := c.control(ctx, "user", "add", "oracle")
	if err != nil {
		return err
	}
	c.token = user[0][0].(string)
	return nil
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
	for _, e := range c.entrances {
		if e.connector != nil {
			err = errors.Join(err, e.connector.Close(), e.stopHTTP())
		}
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

// session calls f with a session in the process of a node.
func (c *cluster) session(ctx context.Context, node int, f func(driverDoor) error) error {
	connector := c.Node(node).Connector()
	conn, err := connector.Open(ctx)
	if err == nil {
		err = f(driverDoor{conn})
	}
	return errors.Join(err, connector.Close())
}

// control executes an administrative command and returns its rows.
func (c *cluster) control(ctx context.Context, verb string, args ...string) (rows [][]any, err error) {
	err = c.session(ctx, 1, func(d driverDoor) error {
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

// read executes queries on the replica of a node, when it contains all acknowledged writes.
func (c *cluster) read(ctx context.Context, node int, queries request) (a answer, err error) {
	err = c.session(ctx, node, func(d driverDoor) error {
		if err = d.conn.SetLevel(driver.LevelLinearizable); err == nil {
			a, err = d.send(ctx, queries)
		}
		return err
	})
	return a, err
}

// reset drops all objects of users, executes a text, and returns the log index of this write.
func (c *cluster) reset(ctx context.Context, node int, setup string) (index uint64, err error) {
	objects, err := c.read(ctx, node, single("select 'drop ' || type || ' ' || name "+scriptObjects+" and type in ('table', 'view')"))
	if err != nil || objects.failure() != nil {
		return 0, errors.Join(err, fmt.Errorf("listing the tables: %v", objects))
	}
	texts := []string{"pragma foreign_keys=0", "pragma user_version=0"}
	for _, row := range objects[0].rows {
		texts = append(texts, row[0].(string))
	}
	err = c.session(ctx, node, func(d driverDoor) error {
		if _, err := must(ctx, d, newRequest(atomic, append(texts, setup)...)); err != nil {
			return err
		}
		index = d.conn.Index()
		_, err := must(ctx, d, single("select count(*) from sqlite_schema")) // waits until the node has applied the write
		return err
	})
	return index, err
}
