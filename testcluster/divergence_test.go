package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// journal collects the log lines of all nodes.
type journal struct {
	t  *testing.T
	mu sync.Mutex // guards lines
	// lines contains the lines in the order of writing.
	lines []string
}

func (j *journal) Write(line []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, string(line))
	return j.t.Output().Write(line)
}

// says reports whether a line contains text.
func (j *journal) says(text string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.lines, func(line string) bool { return strings.Contains(line, text) })
}

// diverged returns the names of the nodes that have detected their divergence.
func (j *journal) diverged() (nodes []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, line := range j.lines {
		if _, attributes, is := strings.Cut(line, "this node has diverged"); is {
			_, name, _ := strings.Cut(attributes, " name=")
			nodes = append(nodes, strings.Fields(name)[0])
		}
	}
	return nodes
}

// diverge starts a cluster in which one node has different rows, which no node has detected yet. This node is a learner
// if there is one, or else a voter that is not the leader.
func diverge(t *testing.T, nodes, learners int) (c *testcluster.Cluster, logged *journal, leader, other int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*harness.Patience)
	defer cancel()
	logged = &journal{t: t}
	c = harness.StartWith(t, 2*harness.Patience, testcluster.Config{Nodes: nodes, Learners: learners}, logged)
	leader = harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, leader, "create table t(id integer primary key, b)")
	harness.MustAsk(t, ctx, c, leader, "insert into t(b) values('a'), ('b'), ('c')")
	if other = leader%nodes + 1; learners > 0 {
		other = nodes + learners
	}
	harness.Eventually(t, "the node to have the rows", func(ctx context.Context) error {
		return harness.Want(ctx, c, other, "select count(*) from t", "3")
	})
	harness.Must(t, c.Stop(ctx, other))
	harness.Tamper(t, harness.DataDir(c, other), "delete from t where b = 'b'")
	harness.Must(t, c.Restart(ctx, other))
	harness.Eventually(t, "the node to follow", func(ctx context.Context) error {
		return harness.Want(ctx, c, other, "select count(*) from t", "2")
	})
	return c, logged, leader, other
}

// quarantined waits until a node is quarantined, and returns the reason.
func quarantined(t *testing.T, c *testcluster.Cluster, i int) (why string) {
	t.Helper()
	harness.Eventually(t, "the node to stop", func(context.Context) error {
		_, err := os.Stat(filepath.Join(harness.DataDir(c, i), "quarantine"))
		return err
	})
	if unfit := c.Node(i).Status().Unfit; unfit != nil {
		return unfit.Error()
	}
	return ""
}

// A follower or learner with different rows is quarantined as soon as a statement has a different result on it. It then
// gets the content of the majority. No other node is quarantined, and clients of the others are not affected.
func TestDivergedFollowerHeals(t *testing.T) {
	t.Parallel()
	for name, learners := range map[string]int{"voter": 0, "learner": 1} {
		t.Run(name, func(t *testing.T) {
			c, logged, leader, other := diverge(t, 3, learners)
			stop := make(chan struct{})
			written := writeBeside(c, leader, stop)
			harness.Eventually(t, "the node to detect its divergence", func(context.Context) error {
				if len(logged.diverged()) == 0 {
					return errors.New("no node has diverged")
				}
				return nil
			})
			harness.Eventually(t, "the node to have the content of the others", func(ctx context.Context) error {
				return harness.Want(ctx, c, other, "select count(*) from t", "3")
			})
			close(stop)
			if err := <-written; err != nil {
				t.Errorf("a write on another node failed: %v", err)
			}
			for i := 1; i <= c.Size(); i++ {
				harness.SameContent(t, c, leader, i)
			}
			harness.Eventually(t, "the node to be ready", func(context.Context) error {
				if _, err := os.Stat(filepath.Join(harness.DataDir(c, other), "quarantine")); err == nil {
					return errors.New("the quarantine file exists")
				}
				return c.Node(other).Status().Unfit
			})
			if stopped := logged.diverged(); len(stopped) != 1 || stopped[0] != fmt.Sprintf("n%d", other) {
				t.Errorf("%v were quarantined, but node %d has diverged", stopped, other)
			}
		})
	}
}

// writeBeside executes writes on a node until stop is closed, and then sends the first error. The result of each
// statement depends on the number of rows in t.
func writeBeside(c *testcluster.Cluster, node int, stop <-chan struct{}) <-chan error {
	done := make(chan error, 1)
	go func() {
		done <- harness.WithConn(context.Background(), harness.NodeConfig(c, node), func(conn *driver.Conn) error {
			for i := 0; !harness.IsClosed(stop); i++ {
				ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
				_, err := harness.Query(ctx, conn, driver.LevelSession, "update t set b = ?", i)
				cancel()
				if err != nil {
					return err
				}
			}
			return nil
		})
	}()
	return done
}

// A leader that differs from the majority is quarantined too, and another node becomes the leader.
func TestDivergedLeaderStops(t *testing.T) {
	c, logged, leader, other := diverge(t, 3, 0)
	ctx := harness.Timeout(t, 2*harness.Patience)
	third := 6 - leader - other
	harness.Eventually(t, "the other node to be the leader", func(ctx context.Context) error {
		if now, err := c.Leader(ctx); err != nil || now == other {
			return err
		}
		_, err := harness.ControlAt(ctx, harness.NodeConfig(c, leader), "transfer", fmt.Sprint(c.Node(other).ID()))
		return errors.Join(err, errors.New("it is not the leader yet"))
	})
	harness.MustAsk(t, ctx, c, third, "update t set b = 'x'")
	harness.Eventually(t, "another leader, and the rows of the majority on all nodes", func(ctx context.Context) error {
		if _, err := harness.Ask(ctx, c, third, driver.LevelSession, "update t set b = 'again'"); err != nil {
			return err
		}
		for i := 1; i <= 3; i++ {
			if err := harness.Want(ctx, c, i, "select count(*) from t", "3"); err != nil {
				return err
			}
		}
		return nil
	})
	harness.SameContent(t, c, third, 1, 2, 3)
	if stopped := logged.diverged(); len(stopped) != 1 || stopped[0] != fmt.Sprintf("n%d", other) {
		t.Errorf("%v were quarantined, but node %d has diverged", stopped, other)
	}
}

// If two voters differ, neither has a majority. Both are quarantined with an error that tells this, also after a
// restart.
func TestTwoThatDifferStop(t *testing.T) {
	c, _, leader, other := diverge(t, 2, 0)
	ctx := harness.Timeout(t, 2*harness.Patience)
	harness.MustAsk(t, ctx, c, leader, "update t set b = 'x'")
	for _, i := range []int{leader, other} {
		quarantined(t, c, i)
		harness.Eventually(t, "the node to return the reason", func(ctx context.Context) error {
			_, err := harness.Ask(ctx, c, i, driver.LevelLocal, "select count(*) from t")
			if err == nil || !strings.Contains(err.Error(), "it is unknown which node is right") {
				return fmt.Errorf("the error is %w", err)
			}
			return nil
		})
	}
	harness.Must(t, errors.Join(c.Kill(other), c.Restart(ctx, other)))
	if unfit := c.Node(other).Status().Unfit; unfit == nil || !strings.Contains(unfit.Error(), "quarantined") {
		t.Errorf("after a restart: %v", unfit)
	}
}

// A node with an unreadable quarantine file starts, serves no requests, returns the reason, and gets its database from
// the others.
func TestUnreadableQuarantineHeals(t *testing.T) {
	t.Parallel()
	c, logged, leader, other := diverge(t, 3, 0)
	ctx := harness.Timeout(t, 2*harness.Patience)
	harness.Must(t, c.Kill(other))
	note := filepath.Join(harness.DataDir(c, other), "quarantine")
	harness.Must(t, os.WriteFile(note, []byte(`{"index":`), 0o600))
	if err := c.Restart(ctx, other); err != nil {
		t.Fatalf("the node does not start: %v", err)
	}
	harness.Eventually(t, "the node to have the content of the others", func(ctx context.Context) error {
		if _, err := os.Stat(note); err == nil {
			return errors.New("the quarantine file exists")
		}
		return errors.Join(c.Node(other).Status().Unfit, harness.Want(ctx, c, other, "select count(*) from t", "3"))
	})
	harness.SameContent(t, c, leader, 1, 2, 3)
	if !logged.says("cannot be read") || len(logged.diverged()) > 0 {
		t.Errorf("the unreadable file is not the only cause of a quarantine; diverged nodes: %v", logged.diverged())
	}
}

// A verification ends although one member is quarantined and another is disconnected, and returns the reason for each
// missing hash.
func TestVerifySaysWhoHasNoHash(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, 5)
	ctx := harness.Timeout(t, 2*harness.Patience)
	leader := harness.AwaitLeader(t, ctx, c)
	harness.MustAsk(t, ctx, c, leader, "create table t(a)")
	apart, away := leader%5+1, (leader+1)%5+1
	harness.Must(t, c.Kill(apart))
	// Without the chain of a majority, no other node may send a snapshot.
	harness.Must(t, os.WriteFile(filepath.Join(harness.DataDir(c, apart), "quarantine"), []byte(`{"index":1,"mine":"0a"}`), 0o600))
	harness.Must(t, c.Restart(ctx, apart))
	harness.Must(t, c.Partition([]int{away}, harness.Without(c, away)))
	harness.Eventually(t, "a verification with both reasons", func(ctx context.Context) error {
		rows, err := harness.ControlAt(ctx, harness.NodeConfig(c, leader), "verify")
		if err != nil {
			return err
		}
		equal := 0
		for i, row := range rows {
			state, hash := fmt.Sprint(row[6]), row[3]
			switch i + 1 {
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
}
