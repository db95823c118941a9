package nodes_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Three joined nodes form one database: each node reads what another one writes, at every level and with every role,
// and followers relay requests that only the leader can execute.
func TestCluster(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name string
		run  func(c *cluster, t *testing.T, follower int)
		// computes reports that the test acts while a statement computes.
		computes bool
	}{
		{name: "session reads follow from node to node", run: (*cluster).testSession},
		{name: "every level", run: (*cluster).testLevels},
		{name: "cancel a relayed read", run: (*cluster).testCancelRelayed, computes: true},
		{name: "large relayed result", run: (*cluster).testLargeRelayed},
		{name: "roles", run: (*cluster).testRoles},
		{name: "errors", run: (*cluster).testErrors},
		{name: "partly executed", run: (*cluster).testPartly},
		{name: "sent again", run: func(c *cluster, t *testing.T, i int) { sentAgain(t, c.nodes[i], c.dir(0)) }},
		{name: "control", run: (*cluster).testControl},
		{name: "temporary objects", run: (*cluster).testTemporary},
		{name: "describe", run: (*cluster).testDescribe},
		{name: "lost rights", run: (*cluster).testLostRights, computes: true},
		{name: "transfer", run: (*cluster).testTransfer, computes: true},
		{name: "another address", run: (*cluster).testAddress},
		{name: "leader closes", run: (*cluster).testLeaderCloses},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			withCluster(t, whole.Options{RealTime: test.computes}, func(t *testing.T, c *cluster) {
				follower := (c.leader() + 1) % 3
				mustRun(t, c.open(follower), "create table t(x)")
				test.run(c, t, follower)
			})
		})
	}
}

func (c *cluster) testRoles(t *testing.T, follower int) {
	n := c.nodes[follower]
	testRoles(t, openRole(t, n, c.dir(0), identity.RoleRead), openRole(t, n, c.dir(0), identity.RoleWrite))
}

func (c *cluster) testSession(t *testing.T, _ int) {
	conns := make([]*driver.Conn, 3)
	for i := range conns {
		conns[i] = c.open(i)
	}
	for i := range 30 {
		// The test passes the index from one node to the next, as a Connector does.
		index := indexOf(t, conns[i%3], driver.Request{SQL: "insert into t values(?)", Args: []any{i}})
		if index == 0 {
			t.Fatal("the write has no index")
		}
		r := c.raw((i + 1) % 3)
		r.execute(&sqlpb.Execute{MinIndex: index, Level: sqlpb.Level_LEVEL_SESSION}, "select max(x) from t")
		if a := r.answer(); fmt.Sprint(a.rows) != fmt.Sprintf("[[%d]]", i) || a.dones[0].Index < index {
			t.Fatalf("after row %d another node returns %v, %v, %v", i, a.rows, a.dones, a.err)
		}
		r.Close()
	}
}

func (c *cluster) testLevels(t *testing.T, _ int) {
	before := mustRun(t, c.open(0), "insert into t values('levels') returning (select count(*) from t)")
	for i := range 3 {
		for _, level := range []driver.Level{driver.LevelLinearizable, driver.LevelStrong} {
			expect(t, c.open(i), driver.Request{SQL: "select count(*) from t", Level: level}, fmt.Sprint(before))
		}
		for _, staleness := range []time.Duration{0, patience} {
			conn := openAs(t, c.nodes[i], driver.Config{Credential: filepath.Join(c.dir(0), "admin.pem"), MaxStaleness: staleness})
			if _, err := run(t, conn, driver.Request{SQL: "select count(*) from t", Level: driver.LevelLocal}); err != nil {
				t.Errorf("a local read at node %d with max_staleness %v: %v", i+1, staleness, err)
			}
		}
	}
}

func (c *cluster) testCancelRelayed(t *testing.T, follower int) {
	r := c.raw(follower)
	for range 5 {
		id := r.execute(&sqlpb.Execute{Level: sqlpb.Level_LEVEL_STRONG}, endless)
		awaitRunning(r)
		begun := time.Now()
		r.cancel(id)
		a := r.answer()
		if a.err.GetClass() != sqlpb.Class_CLASS_CANCELLED || a.err.Message != "interrupted: cancelled by the client; nothing was changed" {
			t.Fatalf("the error is %v", a.err)
		}
		t.Logf("cancelled after %v", time.Since(begun))
		r.execute(&sqlpb.Execute{Level: sqlpb.Level_LEVEL_STRONG}, "select 'alive'")
		if a := r.answer(); fmt.Sprint(a.rows) != "[[alive]]" {
			t.Fatalf("the next request answers %v, %v", a.rows, a.err)
		}
	}
	r.execute(&sqlpb.Execute{Level: sqlpb.Level_LEVEL_STRONG, TimeoutMs: 50}, endless)
	if a := r.answer(); a.err.GetClass() != sqlpb.Class_CLASS_CANCELLED || !strings.HasPrefix(a.err.Message, "interrupted: the deadline passed") {
		t.Errorf("a deadline at the follower ends with %v", a.err)
	}
	r.execute(&sqlpb.Execute{Level: sqlpb.Level_LEVEL_STRONG}, endless)
	awaitRunning(r)
	r.Close()
	c.Until("the end of the query on the leader", func() error {
		if list := fmt.Sprint(mustControl(t, c.open(c.leader()), "sessions")); strings.Contains(list, endless) {
			return fmt.Errorf("the sessions are %s", list)
		}
		return nil
	})
}

func (c *cluster) testLargeRelayed(t *testing.T, follower int) {
	r := c.raw(follower)
	r.execute(&sqlpb.Execute{Level: sqlpb.Level_LEVEL_STRONG},
		"with recursive c(x) as (select 1 union all select x + 1 from c) select x, 'a text of some length' from c limit 100000")
	a := r.answer()
	if a.err != nil || len(a.rows) != 100000 || fmt.Sprint(a.rows[99999]) != "[100000 a text of some length]" {
		t.Errorf("got %d rows, %v", len(a.rows), a.err)
	}
}

// testErrors proves that a statement that a follower cannot prepare is sent to the leader, and that its error arrives
// unchanged.
func (c *cluster) testErrors(t *testing.T, follower int) {
	r := c.raw(follower)
	r.execute(&sqlpb.Execute{Seq: 1}, "select 1", "insert into t values(1); select nope from t")
	e := r.answer().err
	if e.GetStatement() != 1 || e.Class != sqlpb.Class_CLASS_SQL || !strings.HasPrefix(e.Sql[e.Offset:], "nope") {
		t.Errorf("the error is %v", e)
	}
	for _, level := range []sqlpb.Level{sqlpb.Level_LEVEL_LOCAL, sqlpb.Level_LEVEL_SESSION, sqlpb.Level_LEVEL_STRONG} {
		r.execute(&sqlpb.Execute{Seq: 5, Level: level, ReadOnly: true}, "selec 1")
		if e := r.answer().err; e.GetClass() != sqlpb.Class_CLASS_SQL || !strings.Contains(e.Message, "syntax error") {
			t.Errorf("a syntax error at %v ends with %v", level, e)
		}
	}
}

// testPartly proves that a relayed request that fails after its first statement is not repeated.
func (c *cluster) testPartly(t *testing.T, follower int) {
	r := c.raw(follower)
	r.execute(c.tooFresh(1), "insert into t values('once')", "select 1")
	a := r.answer()
	if a.err.GetRetry() != sqlpb.Retry_RETRY_NEVER || len(a.dones) != 1 {
		t.Errorf("the error is %v after %v", a.err, a.dones)
	}
	expect(t, c.open(follower), driver.Request{SQL: "select count(*) from t where x = 'once'", Level: driver.LevelStrong}, "[[1]]")
}

func (c *cluster) testControl(t *testing.T, follower int) {
	conn := c.open(follower)
	rows, err := control(t, conn, "nodes")
	if err != nil || len(rows) != 3 || strings.Contains(fmt.Sprint(rows), "unreachable") {
		t.Errorf("nodes answers %v, %v", rows, err)
	}
	if rows, err := control(t, conn, "token", "learner"); err != nil || len(rows) != 1 || !strings.HasPrefix(rows[0], "[rsqld1-") {
		t.Errorf("token answers %v, %v", rows, err)
	}
	refuses(t, conn, "is a voter already", "promote", "n1")
	refuses(t, conn, "there is no node", "remove", "n9")
	refuses(t, conn, "is not a command", "dance", "n1")
	refuses(t, conn, "takes 1 to 1 arguments, not 0", "promote")
}

// The description of a statement in a transaction includes the transaction's changes of the schema, on each node.
func (c *cluster) testDescribe(t *testing.T, _ int) {
	for i := range c.nodes {
		conn := c.open(i)
		mustRun(t, conn, "begin")
		mustRun(t, conn, "create table described(a integer)")
		for text, want := range map[string]string{
			"select a from described where a = :b":     "{[b] [{a INTEGER}] true false}",
			"insert into described values(?)":          "{[] [] false false}",
			"pragma defer_foreign_keys = on":           "{[] [] false false}",
			"savepoint a":                              "{[] [] true false}",
			"begin immediate":                          "{[] [] false false}",
			"explain query plan select 1 from missing": "no such table: missing",
		} {
			d, err := conn.Describe(t.Context(), text)
			if got := fmt.Sprint(d); got != want && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("node %d describes %q as %v, %v", i+1, text, got, err)
			}
		}
		mustRun(t, conn, "insert into described values(1)")
		mustRun(t, conn, "rollback")
	}
}

// A user who loses rights also loses the open transaction at once, on each node. It executes an endless statement, so no
// limit for idle transactions ends it.
func (c *cluster) testLostRights(t *testing.T, _ int) {
	for i, change := range [][]string{{"remove", "shop"}, {"revoke", "shop"}, {"set", "shop", "disabled=true"}} {
		admin := c.open((i + 1) % 3)
		control(t, admin, "user", "remove", "shop") // of the iteration before, if it exists
		shop := openAs(t, c.nodes[i], driver.Config{Token: only(t, admin, "user", "add", "shop")})
		mustRun(t, shop, "begin immediate")
		ended := make(chan error, 1)
		go func() {
			_, err := run(t, shop, driver.Request{SQL: "with recursive c(x) as (select 1 union all select x + 1 from c) select count(*) from c"})
			ended <- err
		}()
		c.Until("the statement to run", func() error {
			if rows, err := control(t, admin, "sessions"); err != nil || !strings.Contains(fmt.Sprint(rows), "running in a transaction") {
				return fmt.Errorf("sessions %v, %v", rows, err)
			}
			return nil
		})
		if _, err := control(t, admin, "user", change...); err != nil {
			t.Errorf("user %v at node %d: %v", change, i+1, err)
		}
		if err := <-ended; err == nil {
			t.Errorf("after user %v, the statement at node %d returned a result", change, i+1)
		}
		mustRun(t, admin, "insert into t values('no transaction is open')")
	}
}

// testTransfer proves that a transfer changes the leader once and to the given node, that clients are notified, and
// that a client that does not read delays no notification of others.
func (c *cluster) testTransfer(t *testing.T, _ int) {
	leader := c.leader()
	target, other := (leader+1)%3, (leader+2)%3
	deaf := c.raw(other)
	deaf.execute(&sqlpb.Execute{}, "with recursive c(x) as (select 1 union all select x + 1 from c) select hex(zeroblob(10000)) from c")
	listener := c.raw(other)
	for attempt := range 2 { // the target of the second one is the leader
		rows, err := control(t, c.open(other), "transfer", c.nodes[target].Name())
		if err != nil || len(rows) != 1 || !strings.Contains(rows[0], c.nodes[target].Name()) {
			t.Fatalf("transfer %d answers %v, %v", attempt+1, rows, err)
		}
		if now := c.leader(); now != target {
			t.Errorf("node %d leads, not %d", now+1, target+1)
		}
	}
	watch := time.AfterFunc(patience, func() { listener.Close() })
	defer watch.Stop()
	for {
		var frame sqlpb.ServerFrame
		if err := listener.Recv(&frame); err != nil {
			t.Fatalf("waiting for the notification of the new leader: %v", err)
		}
		if moved := frame.GetMoved(); moved.GetLeader() == uint64(c.nodes[target].ID()) && len(moved.Members) == 3 {
			break
		}
	}
	deaf.Close()
	if rows, err := control(t, c.open(other), "transfer"); err != nil || len(rows) != 1 {
		t.Errorf("transfer without a target answers %v, %v", rows, err)
	}
	if now := c.leader(); now == target {
		t.Errorf("node %d is still the leader", now+1)
	}
}

// testAddress proves that a node that restarts with another address publishes it, and that the other members connect to
// it. The nodes include the leader and the founder.
func (c *cluster) testAddress(t *testing.T, _ int) {
	for i := range c.nodes {
		old := c.nodes[i].Address()
		c.nodes[i].stop()
		c.nodes[i].machine.Move()
		c.nodes[i].restart(nil)
		if c.nodes[i].Address() == old {
			t.Fatalf("the node has the old address %s", old)
		}
		c.Until("the new address on all nodes", func() error {
			for j := range c.nodes {
				rows, err := control(t, c.open(j), "nodes")
				if err != nil {
					return err
				}
				if all := fmt.Sprint(rows); !strings.Contains(all, c.nodes[i].Address()) || strings.Contains(all, "unreachable") {
					return fmt.Errorf("node %d knows %v", j+1, all)
				}
			}
			return nil
		})
		mustRun(t, c.open(i), "insert into t values(?)", i)
	}
	c.awaitVoters(3)
	// A node that joins now replays entries with addresses that are no longer valid.
	learner := c.addWith(func(config *db.Config) { config.Learner, config.Join = true, []string{c.nodes[2].Address()} })
	expect(t, open(t, learner, c.dir(0)), driver.Request{SQL: "select count(*) > 0 from t", Level: driver.LevelLinearizable}, "[[1]]")
	rows, err := control(t, open(t, learner, c.dir(0)), "nodes")
	if err != nil || len(rows) != 4 {
		t.Errorf("on the new learner, nodes returns %v, %v", rows, err)
	}
}

// testLeaderCloses proves that a follower accepts writes while the leader shuts down. Each write is executed exactly
// once or fails with certainty.
func (c *cluster) testLeaderCloses(t *testing.T, _ int) {
	leader := c.leader()
	conn := c.open((leader + 1) % 3)
	mustRun(t, conn, "create table w(k integer primary key)")
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		c.nodes[leader].stop()
	}()
	done := false
	for k := 1; !done; k++ {
		select {
		case <-closed:
			done = true
		default:
		}
		if _, err := run(t, conn, driver.Request{SQL: "insert into w values(?)", Args: []any{k}}); err != nil {
			t.Fatalf("write %d: %v", k, err)
		}
	}
	mustRun(t, conn, "insert into w values(0)")
}

// A session on a node without a quorum soon gets errors for writes, and can still read the node's data.
func TestNoQuorum(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(x)")
		c.Until("the table on all nodes", func() error {
			for i := range c.nodes {
				if _, err := run(t, c.open(i), driver.Request{SQL: "select * from t", Level: driver.LevelLocal}); err != nil {
					return err
				}
			}
			return nil
		})
		leader := c.leader()
		for i := range c.nodes {
			if i != leader {
				c.nodes[i].kill()
			}
		}
		r := c.raw(leader)
		r.execute(&sqlpb.Execute{Seq: 1, TimeoutMs: 5000}, "insert into t values(1)")
		if e := r.answer().err; e.GetClass() != sqlpb.Class_CLASS_OUTCOME_UNKNOWN && e.GetClass() != sqlpb.Class_CLASS_NO_QUORUM {
			t.Errorf("the write ends with %v", e)
		}
		c.Eventually("end of the connections with both peers", func() bool {
			return strings.Count(c.History.String(), "no packets were received") == 2
		})
		for _, x := range []*sqlpb.Execute{
			{Seq: 2}, {Level: sqlpb.Level_LEVEL_LINEARIZABLE}, {Level: sqlpb.Level_LEVEL_STRONG},
		} {
			sql := "select * from t"
			if x.Seq != 0 {
				sql = "insert into t values(2)"
			}
			r.execute(x, sql)
			if e := r.answer().err; e.GetClass() != sqlpb.Class_CLASS_NO_QUORUM || e.Retry != sqlpb.Retry_RETRY_SAME ||
				e.Message != "no quorum: this node can reach 1 of 3 voters; reads at level local still work" {
				t.Errorf("%s at %v ends with %v", sql, x.Level, e)
			}
		}
		r.execute(&sqlpb.Execute{Seq: 2, Level: sqlpb.Level_LEVEL_STRONG}, "pragma foreign_keys=off")
		if a := r.answer(); a.err != nil || a.dones[0].SessionValues == nil || a.dones[0].SessionValues.ForeignKeys {
			t.Errorf("a pragma that changes only the session returns %v, %v", a.err, a.dones)
		}
		r.execute(&sqlpb.Execute{Level: sqlpb.Level_LEVEL_LOCAL}, "select count(*) from t")
		if a := r.answer(); a.err != nil {
			t.Errorf("a local read ends with %v", a.err)
		}
		r.execute(&sqlpb.Execute{Level: sqlpb.Level_LEVEL_LOCAL, Seq: 3}, "selec 1")
		if e := r.answer().err; e.GetClass() != sqlpb.Class_CLASS_SQL {
			t.Errorf("a syntax error at level local returns %v", e)
		}
		c.Until("staleness", func() error {
			r.execute(&sqlpb.Execute{Level: sqlpb.Level_LEVEL_LOCAL, MaxStalenessMs: 100}, "select count(*) from t")
			if e := r.answer().err; e.GetClass() != sqlpb.Class_CLASS_STALE {
				return fmt.Errorf("a local read with max_staleness ends with %v", e)
			}
			return nil
		})
	})
}
