package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

const countRows = "select count(*) from t"

// diverged returns the nodes that have detected their divergence, once for each time.
func diverged(c *whole.Cluster) (nodes []string) {
	for _, found := range regexp.MustCompile(`(node \d+) .*this node has diverged`).FindAllStringSubmatch(c.History.String(), -1) {
		nodes = append(nodes, found[1])
	}
	return nodes
}

// onlyDiverged checks that one node has detected a divergence, and no other.
func onlyDiverged(c *whole.Cluster, n *whole.Node) {
	c.Helper()
	if stopped := diverged(c); !slices.Equal(stopped, []string{n.String()}) {
		c.Errorf("%v were quarantined, but %v has diverged", stopped, n)
	}
}

// diverge gives a node different rows, which no node detects yet.
func diverge(c *whole.Cluster, n *whole.Node) {
	c.Helper()
	c.Leader().Exec("create table t(id integer primary key, b)")
	c.Leader().Exec("insert into t(b) values('a'), ('b'), ('c')")
	awaitValue(c, countRows, "3", n)
	n.Stop()
	harness.Tamper(c.T, n.Dir(), "delete from t where b = 'b'")
	n.Start()
	awaitValue(c, countRows, "2", n)
}

func quarantineFile(n *whole.Node) string { return filepath.Join(n.Dir(), "quarantine") }

// awaitHealed waits until a node is ready and has the rows of the others.
func awaitHealed(c *whole.Cluster, n *whole.Node) {
	c.Helper()
	c.Until("the node to be ready", func() error {
		if _, err := os.Stat(quarantineFile(n)); err == nil {
			return errors.New("the quarantine file exists")
		}
		return errors.Join(n.DB().Status().Unfit, has(n, countRows, "3"))
	})
}

// A follower or learner with different rows is quarantined as soon as a statement has a different result on it. It then
// gets the content of the majority. No other node is quarantined, and clients of the others are not affected.
func TestDivergedFollowerHeals(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]whole.Options{"voter": {Nodes: 3}, "learner": {Nodes: 4, Learners: 1}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, o, func(t *testing.T, c *whole.Cluster) {
				other := c.Node(o.Nodes)
				diverge(c, other)
				stop := make(chan struct{})
				written := writeBeside(sessionAt(c, c.Leader()), stop)
				c.Eventually("divergence", func() bool { return len(diverged(c)) > 0 })
				awaitValue(c, countRows, "3", other)
				close(stop)
				if err := <-written; err != nil {
					t.Errorf("a write on another node failed: %v", err)
				}
				sameContent(c)
				awaitHealed(c, other)
				onlyDiverged(c, other)
			})
		})
	}
}

// writeBeside executes writes in a session until stop is closed, and then sends the first error. The result of each
// statement depends on the number of rows in t.
func writeBeside(conn *driver.Conn, stop <-chan struct{}) <-chan error {
	done := make(chan error, 1)
	go func() {
		var err error
		for i := 0; err == nil && !harness.IsClosed(stop); i++ {
			_, err = harness.Query(context.Background(), conn, driver.LevelSession, "update t set b = ?", i)
			time.Sleep(5 * time.Millisecond)
		}
		done <- err
	}()
	return done
}

// A leader that differs from the majority is quarantined too, and another node becomes the leader.
func TestDivergedLeaderStops(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		leader, other := c.Leader(), c.Follower()
		third := without(c, leader, other)[0]
		diverge(c, other)
		c.Until("the transfer", func() error { return transfer(leader, other) })
		third.Exec("update t set b = 'x'")
		c.Until("another leader, and the rows of the majority on all nodes", func() error {
			_, err := third.Query(driver.LevelSession, "update t set b = 'again'")
			for _, n := range c.Nodes() {
				err = errors.Join(err, has(n, countRows, "3"))
			}
			return err
		})
		sameContent(c)
		onlyDiverged(c, other)
	})
}

// A node with an unreadable quarantine file starts, serves no requests, returns the reason, and gets its database from
// the others.
func TestUnreadableQuarantineHeals(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		other := c.Follower()
		diverge(c, other)
		other.Kill()
		harness.Must(t, os.WriteFile(quarantineFile(other), []byte(`{"index":`), 0o600))
		other.Start()
		awaitHealed(c, other)
		sameContent(c)
		if !strings.Contains(c.History.String(), "cannot be read") || len(diverged(c)) > 0 {
			t.Errorf("the unreadable file is not the only cause of a quarantine; diverged nodes: %v", diverged(c))
		}
	})
}

// A verification ends although one member is quarantined and another is disconnected, and returns the reason for each
// missing hash.
func TestVerifySaysWhoHasNoHash(t *testing.T) {
	simulate(t, whole.Options{Nodes: 5}, func(t *testing.T, c *whole.Cluster) {
		leader := c.Leader()
		leader.Exec("create table t(a)")
		apart, away := without(c, leader)[0], without(c, leader)[1]
		apart.Kill()
		// Without the chain of a majority, no other node may send a snapshot.
		harness.Must(t, os.WriteFile(quarantineFile(apart), []byte(`{"index":1,"mine":"0a"}`), 0o600))
		apart.Start()
		c.Network.Cut(whole.Apart(away.Number()), 0)
		c.Until("a verification with both reasons", func() error {
			rows, err := leader.Control("verify")
			if err != nil {
				return err
			}
			equal := 0
			for i, row := range rows {
				state, hash := fmt.Sprint(row[6]), row[3]
				switch c.Node(i + 1) {
				case apart:
					if hash != nil || !strings.Contains(state, "quarantined") {
						return fmt.Errorf("the quarantined node: %v", row)
					}
				case away:
					if hash != nil || !strings.Contains(state, "not connected") {
						return fmt.Errorf("the disconnected node: %v", row)
					}
				default:
					if state != "equal" || hash == nil {
						return fmt.Errorf("%v", row)
					}
					equal++
				}
			}
			if equal != 3 {
				return fmt.Errorf("%v", rows)
			}
			return nil
		})
	})
}
