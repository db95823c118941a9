package nodes_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// The programs of the previous release and of this one.
var (
	oldProgram = []db.ExecutionVersion{{Number: 11, Library: sqlite.Newest}}
	newProgram = []db.ExecutionVersion{{Number: 12, Library: sqlite.Newest}}
)

// replace stops a node and starts it with another program.
func (c *cluster) replace(i int, program []db.ExecutionVersion) {
	c.Helper()
	c.nodes[i].stop()
	c.nodes[i].restart(func(config *db.Config) { config.Versions = program })
}

// statusOf returns a value of the verb status.
func (c *cluster) statusOf(i int, key string) string {
	c.Helper()
	for _, line := range mustControl(c, c.open(i), "status") {
		if value, found := strings.CutPrefix(line, "["+key+" "); found {
			return strings.TrimSuffix(value, "]")
		}
	}
	return ""
}

// awaitExecution waits until nodes use an execution version.
func (c *cluster) awaitExecution(version int, nodes ...int) {
	c.Helper()
	c.Until(fmt.Sprint("execution version ", version), func() error {
		for _, i := range nodes {
			if got := c.statusOf(i, "execution"); got != fmt.Sprint(version) {
				return fmt.Errorf("node %d uses version %s", i+1, got)
			}
		}
		return nil
	})
}

// Nodes are replaced one by one. All of them execute with the old version until the last one contains the new version. A
// node with the old program then stops applying, and continues with the new one. An administrator goes back and forward.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	configure := func(_ int, config *db.Config) { config.Versions = oldProgram }
	withCluster(t, whole.Options{Configure: configure}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(a)")
		for i := range 2 {
			c.replace(i, newProgram)
			c.awaitVoters(3)
			mustRun(t, c.open(i), "insert into t values (1)")
		}
		want := "upgrade: 2 of 3 nodes contain execution version 12; missing: "
		for i := range 3 {
			c.Until("the report of the upgrade", func() error {
				if got := c.statusOf(i, "upgrade"); !strings.HasPrefix(got, want) {
					return fmt.Errorf("node %d reports %q", i+1, got)
				}
				return nil
			})
		}
		if lines, err := control(t, c.open(0), "health"); err != nil || !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "["+want) }) {
			t.Errorf("health: %q, %v", lines, err)
		}
		if lines, err := control(t, c.open(2), "nodes"); err != nil || strings.Count(fmt.Sprint(lines), db.Version+"+12 ") != 2 || strings.Count(fmt.Sprint(lines), db.Version+"+11 ") != 1 {
			t.Errorf("nodes: %q, %v", lines, err)
		}
		refuses(t, c.open(0), "start the new program on n3 (node 3)", "upgrade")
		expectError(t, c.open(0), driver.Request{SQL: "select casefold(a) from t"}, "no such function")
		refuses(t, c.open(0), "restore a backup in a new cluster of that release", "upgrade", "back")
		c.awaitExecution(11, 0, 1, 2)
		c.replace(2, newProgram)
		c.awaitExecution(12, 0, 1, 2)
		if got := c.statusOf(0, "upgrade"); got != "" {
			t.Errorf("after the upgrade, status reports %q", got)
		}

		c.replace(2, oldProgram)
		c.Until("the old program to stop", func() error {
			if err := c.nodes[2].Status().Unfit; !strings.Contains(fmt.Sprint(err), "upgrade") {
				mustRun(t, c.open(0), "insert into t values (2)")
				return fmt.Errorf("the state of node 3 is %v", err)
			}
			return nil
		})
		c.Until("the log of the old program", func() error {
			if mine, last := c.nodes[2].Status().Raft, c.nodes[0].Status().Raft; mine.Last.Index < last.Commit {
				return fmt.Errorf("it has entries up to %d of %d", mine.Last.Index, last.Commit)
			}
			return nil
		})
		c.replace(2, newProgram)
		c.awaitExecution(12, 2)
		mustRun(t, c.open(2), "insert into t values (2)") // it has found the leader

		for _, step := range []struct {
			args    []string
			version int
		}{{[]string{"back"}, 11}, {nil, 12}} {
			if lines, err := control(t, c.open(1), "upgrade", step.args...); err != nil || len(lines) != 1 {
				t.Fatalf("upgrade %v: %q, %v", step.args, lines, err)
			}
			c.awaitExecution(step.version, 0, 1, 2)
			mustRun(t, c.open(2), "insert into t values (3)")
		}
		if got := c.statusOf(0, "setting.cluster.upgrade"); got != "manual" {
			t.Errorf("after going back, cluster.upgrade is %q", got)
		}
	})
}

// A node does not start on data of a program that computes other results, and names its own build.
func TestDataOfAnotherBuild(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, dir)
	mustRun(t, open(t, n, dir), "create table t(a)")
	closeNode(t, n)
	file, err := sqlite.Open(filepath.Join(dir, "db/1/main.sqlite"), sqlite.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(file.Exec("UPDATE _rsqld_meta SET fingerprint = zeroblob(32)"), file.Close()); err != nil {
		t.Fatal(err)
	}
	_, err = tryOpen(t, db.Config{Data: dir})
	if !strings.Contains(fmt.Sprint(err), runtime.GOOS+"/"+runtime.GOARCH) {
		t.Errorf("got %v", err)
	}
}

// After a downgrade, a new node with the old program needs no entry of the later version.
func TestJoinAfterDowngrade(t *testing.T) {
	t.Parallel()
	configure := func(_ int, config *db.Config) { config.Versions = oldProgram }
	withCluster(t, whole.Options{Nodes: 1, Configure: configure}, func(t *testing.T, c *cluster) {
		c.replace(0, newProgram)
		c.awaitExecution(12, 0)
		mustRun(t, c.open(0), "create table t(a)")
		mustControl(c, c.open(0), "upgrade", "back")
		time.Sleep(2 * time.Second)
		c.replace(0, oldProgram)
		joined := c.AddNode()
		joined.Start()
		c.Until("the table at the new node", func() error {
			_, err := joined.Query(driver.LevelLocal, "select * from t")
			return err
		})
	})
}

// A change of the execution version ends the hashing of a node. That is no reason for a verification to fail.
func TestVerifyDuringSwitch(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		admin, checker := c.open(leader), c.open(leader)
		mustRun(t, admin, "create table t as select value from generate_series(1, 50000)")
		for _, args := range [][]string{{"back"}, nil} {
			// This follower gets both entries at once, so it cannot finish its hash between them.
			c.Network.Cut(whole.Apart(c.Follower().Number()), 0)
			var verifying sync.WaitGroup
			verifying.Go(func() {
				lines, err := control(t, checker, "verify")
				if err != nil || strings.Count(fmt.Sprint(lines), "equal") != 3 {
					t.Errorf("verify beside upgrade %v: %q, %v", args, lines, err)
				}
			})
			time.Sleep(20 * time.Millisecond)
			mustControl(t, admin, "upgrade", args...)
			c.Network.Heal()
			verifying.Wait()
		}
	})
}
