package nodes_test

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"modernc.org/libc"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// at returns the value at an address of SQLite.
func at[T any](p uintptr) T { return **(**T)(unsafe.Pointer(&p)) }

// alteredAcosh differs from SQLite's acosh(), which no fingerprint before execution version 11 covers.
var alteredAcosh = func(tls *libc.TLS, ctx uintptr, _ int32, argv uintptr) {
	sqlite.Newest.ResultDouble(tls, ctx, math.Acosh(sqlite.Newest.ValueDouble(tls, at[uintptr](argv)))*(1+1e-14))
}

// otherArchitecture returns a library that rounds differently only in rare cases, as arm64 does beside amd64.
var otherArchitecture = sync.OnceValues(func() (*sqlite.Library, error) {
	if err := sqlite.Newest.SelfTest(); err != nil { // it installs the hooks, which the altered library shares
		return nil, err
	}
	table := sqlite.Newest.Table
	table.Config = func(*libc.TLS, int32, uintptr) int32 { return 0 }
	table.TestControl = table.Config
	table.OpenV2 = func(tls *libc.TLS, file, handle uintptr, flags int32, vfs uintptr) int32 {
		if rc := sqlite.Newest.OpenV2(tls, file, handle, flags, vfs); rc != 0 {
			return rc
		}
		const harmless = 0x200801 // SQLITE_INNOCUOUS, SQLITE_DETERMINISTIC and SQLITE_UTF8
		name, call := tls.Alloc(6), *(*uintptr)(unsafe.Pointer(&alteredAcosh))
		defer tls.Free(6)
		copy(libc.GoBytes(name, 6), "acosh\x00")
		return table.CreateFunctionV2(tls, at[uintptr](handle), name, 1, harmless, 0, call, 0, 0, 0)
	}
	return sqlite.NewLibrary(table)
})

// programs returns the execution versions up to newest, on this architecture and on another one.
func programs(t *testing.T, newest uint32) (own, other []db.ExecutionVersion) {
	library, err := otherArchitecture()
	if err != nil {
		t.Fatal(err)
	}
	return []db.ExecutionVersion{{Number: newest, Library: sqlite.Newest}}, []db.ExecutionVersion{{Number: newest, Library: library}}
}

// A cluster of two architectures keeps version 10 and all its members, says why, and switches when one remains.
func TestUpgradeOfMixedCluster(t *testing.T) {
	t.Parallel()
	oldOwn, oldOther := programs(t, 10)
	own, other := programs(t, 11)
	configure := func(node int, config *db.Config) {
		if config.Versions = oldOwn; node == 3 {
			config.Versions = oldOther
		}
	}
	withCluster(t, whole.Options{Configure: configure}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(a)")
		for i, program := range [][]db.ExecutionVersion{own, own, other} {
			c.replace(i, program)
			c.awaitVoters(3)
		}
		time.Sleep(5 * time.Second)
		const cause = "stays at execution version 10, because version 11 needs one architecture"
		for i, others := range []int{1, 1, 2} {
			mustRun(t, c.open(i), "insert into t values (1)")
			got := c.statusOf(i, "upgrade")
			if !strings.Contains(got, cause) || strings.Count(got, "node ") != others+1 {
				t.Errorf("node %d reports %q", i+1, got)
			}
		}
		refuses(t, c.open(0), cause, "upgrade")
		refuses(t, c.open(0), "replace the nodes of one architecture", "upgrade")
		c.awaitExecution(10, 0, 1, 2)

		c.addWith(func(config *db.Config) { config.Versions = own })
		mustControl(t, c.open(0), "remove", "n3")
		c.awaitExecution(11, 0, 1, 3)
		if got := c.statusOf(0, "upgrade"); got != "" {
			t.Errorf("after the upgrade, status reports %q", got)
		}
	})
}

// A cluster that has used version 11 from its beginning moves to another architecture through version 10.
func TestMoveToOtherArchitecture(t *testing.T) {
	t.Parallel()
	_, other := programs(t, 11)
	withCluster(t, whole.Options{Nodes: 1}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(a); create index i on t(acosh(a)); insert into t values (2)")
		mustControl(t, c.open(0), "upgrade", "back")
		c.addWith(func(config *db.Config) { config.Versions = other })
		c.awaitExecution(10, 1)
		mustControl(t, c.open(0), "promote", "n2")
		mustControl(t, c.open(1), "remove", "n1")
		c.Until("the removal at the new node", func() error {
			if members := c.nodes[1].Members(); len(members) > 1 {
				return fmt.Errorf("the members are %v", members)
			}
			return nil
		})
		mustControl(t, c.open(1), "upgrade")
		c.awaitExecution(11, 1)
		mustRun(t, c.open(1), "reindex; delete from t")
	})
}

// A learner of another architecture that was absent during the switch is refused, and returns after the way back.
func TestOtherArchitectureMissesSwitch(t *testing.T) {
	t.Parallel()
	_, other := programs(t, 11)
	withCluster(t, whole.Options{Nodes: 1}, func(t *testing.T, c *cluster) {
		mustControl(t, c.open(0), "upgrade", "back")
		foreignLearner := func(config *db.Config) { config.Learner, config.Versions = true, other }
		learner := c.addWith(foreignLearner)
		c.awaitExecution(10, 1)
		learner.stop()
		c.Until("the switch", func() error { _, err := control(t, c.open(0), "upgrade"); return err })
		mustRun(t, c.open(0), "create table t(a)")
		learner.restart(foreignLearner)
		time.Sleep(10 * time.Second)
		if status := learner.Status(); status.Raft.Leader != 0 {
			t.Errorf("the learner follows node %d", status.Raft.Leader)
		}
		if got := strings.Count(c.History.String(), "and join a new one on their platform"); got != 2 {
			t.Errorf("%d nodes name the way out", got)
		}
		mustControl(t, c.open(0), "upgrade", "back")
		c.Until("the table at the learner", func() error {
			_, err := learner.machine.Query(driver.LevelLocal, "select * from t")
			return err
		})
	})
}

// A node of another architecture can neither join a cluster nor open its data, and learns the way out.
func TestOtherArchitectureIsRefused(t *testing.T) {
	t.Parallel()
	_, other := programs(t, 11)
	check := func(what string, err error) {
		t.Helper()
		for _, says := range []string{"differently", "the same architecture", "`rsqld upgrade --back`"} {
			if !strings.Contains(fmt.Sprint(err), says) {
				t.Errorf("%s returns %v, want %q", what, err, says)
			}
		}
	}
	dir := t.TempDir()
	n := openNode(t, dir)
	mustRun(t, open(t, n, dir), "create table t(a)")
	_, err := tryOpen(t, db.Config{Data: t.TempDir(), Join: []string{n.Address()}, Token: "@" + n.JoinToken(), Versions: other})
	check("the join", err)
	closeNode(t, n)
	_, err = tryOpen(t, db.Config{Data: dir, Versions: other})
	check("the start", err)
	mustRun(t, open(t, openNode(t, dir), dir), "insert into t values (1)")
}
