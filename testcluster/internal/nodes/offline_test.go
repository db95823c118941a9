package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// surveys reads the copies of stopped nodes.
func surveys(t *testing.T, dirs ...string) (copies []offline.Copy) {
	t.Helper()
	for _, dir := range dirs {
		c, err := offline.Survey(dir)
		if err != nil {
			t.Fatal(err)
		}
		copies = append(copies, c)
	}
	return copies
}

// One of three nodes survives. After its recovery it is the only voter and has all its entries, including uncommitted
// ones. The nodes with the old disks are refused permanently with an error that contains the remedy, and new nodes join
// in the new epoch.
func TestRecover(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(x)")
		mustRun(t, c.open(0), "insert into t values('acknowledged')")
		leader := c.leader()
		others := []int{(leader + 1) % 3, (leader + 2) % 3}
		if _, err := offline.Survey(c.dir(leader)); !errors.Is(err, db.ErrInUse) {
			t.Errorf("a running node was surveyed: %v", err)
		}
		conn := c.open(leader)
		for _, i := range others {
			c.nodes[i].kill()
		}
		// The published status may be older than the last acknowledgement by one tick.
		awaitRaft(t, c.nodes[leader], "waiting until the leader has committed all entries", func(s raft.Status) bool { return s.Last.Index == s.Commit })
		ctx, cancel := context.WithCancel(t.Context())
		written := make(chan error, 1)
		go func() {
			results, err := conn.Execute(ctx, driver.Request{SQL: "insert into t values('uncommitted')"})
			if err == nil {
				_, err = drain(results)
			}
			written <- err
		}()
		awaitRaft(t, c.nodes[leader], "waiting for an entry that cannot be committed", func(s raft.Status) bool { return s.Last.Index > s.Commit })
		cancel()
		if err := <-written; err == nil {
			t.Fatal("one of three nodes acknowledged a write")
		}
		c.nodes[leader].stop()

		copies := surveys(t, c.dir(0), c.dir(1), c.dir(2))
		best, err := offline.Choose(copies)
		if err != nil || best.Dir != c.dir(leader) || best.Rows != nil {
			t.Fatalf("the most advanced copy is %s with the database of %v, %v; want that of node %d", best.Dir, best.Rows, err, leader)
		}
		if v := best.Voters(copies[leader : leader+1]); len(v.Present) != 1 || len(v.Absent) != 2 || v.Majority || v.Complete {
			t.Errorf("the voters according to one copy: %+v", v)
		}
		if v := best.Voters(copies); len(v.Present) != 3 || !v.Majority || !v.Able || !v.Complete {
			t.Errorf("the voters according to three copies: %+v", v)
		}
		done, err := offline.Recover(best)
		if err != nil || done.Epoch.Number != 1 || done.Kept != best.Last.Index {
			t.Fatalf("recovering: %+v, %v", done, err)
		}
		if _, err := offline.Recover(best); err == nil || !strings.Contains(err.Error(), "has changed") {
			t.Errorf("recovering from an outdated survey: %v", err)
		}

		survivor := c.nodes[leader]
		survivor.restart(nil)
		awaitRaft(t, survivor, "waiting until the survivor is the leader", func(s raft.Status) bool {
			return s.Role == raft.Leader && s.Applied >= s.Last.Index && len(s.Configuration.Voters) == 1
		})
		expect(t, open(t, survivor, c.dir(0)), driver.Request{SQL: "select group_concat(x) from t"}, "[[acknowledged,uncommitted]]")
		mustRun(t, open(t, survivor, c.dir(0)), "insert into t values('after')")
		if members, err := control(t, open(t, survivor, c.dir(0)), "nodes"); err != nil || len(members) != 1 {
			t.Errorf("the members are %v, %v", members, err)
		}
		c.testLeftBehind(t, survivor, others)
		c.testGrown(t, done)
	})
}

// testLeftBehind starts the nodes with the old disks, which together have a majority of the old configuration.
func (c *cluster) testLeftBehind(t *testing.T, survivor *member, others []int) {
	t.Helper()
	term := survivor.Status().Raft.Term
	var old []*member
	var logs []*lines
	for _, i := range others {
		log := new(lines)
		c.nodes[i].restart(func(config *db.Config) { config.Logger = log.logger() })
		old, logs = append(old, c.nodes[i]), append(logs, log)
	}
	for k, log := range logs {
		c.Until("the refusal", func() error {
			const says = "was left behind when the cluster was recovered without it"
			if log.count(says) == 0 || log.count("delete its data directory and join as a new node") == 0 {
				return fmt.Errorf("node %d has not logged that it %s", old[k].ID(), says)
			}
			return nil
		})
	}
	for _, n := range old {
		n.stop()
	}
	mustRun(t, open(t, survivor, c.dir(0)), "insert into t values('undisturbed')")
	if after := survivor.Status().Raft; after.Term != term || after.Role != raft.Leader {
		t.Errorf("the survivor was the leader in term %d and is %v in term %d", term, after.Role, after.Term)
	}
}

// testGrown adds a node to the recovered cluster. The node gets the new epoch when it joins.
func (c *cluster) testGrown(t *testing.T, done offline.Recovered) {
	t.Helper()
	fresh := c.add(false)
	awaitRaft(t, fresh, "waiting for the new voter", func(s raft.Status) bool {
		return len(s.Configuration.Voters) == 2 && s.Configuration.Voter(fresh.ID())
	})
	expect(t, open(t, fresh, c.dir(0)), driver.Request{SQL: "select count(*) from t", Level: driver.LevelLinearizable}, "[[4]]")
	fresh.stop()
	if got := surveys(t, fresh.machine.Dir())[0]; got.Epoch != done.Epoch || slices.Contains(got.Configuration.Configuration.Removed, fresh.ID()) ||
		len(got.Configuration.Configuration.Removed) != 2 {
		t.Errorf("the new node has epoch %v and the configuration %+v; want epoch %v", got.Epoch, got.Configuration, done.Epoch)
	}
}

// An entry that no node can execute stops a cluster. A recovery that skips the entry keeps the writes before and after it,
// also on nodes that join later, and tells a client that repeats the skipped request that it was not executed.
func TestRecoverSkip(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir})
	mustRun(t, open(t, n, dir), "create table t(x); insert into t values('before')")
	closeNode(t, n)
	databases, earlier := filepath.Join(dir, "db"), t.TempDir()
	noError(t, os.CopyFS(earlier, os.DirFS(databases)))
	// A new address would be published by an entry, which could come between the two writes.
	n = openWith(t, db.Config{Data: dir, Listen: n.Address()})
	poison := greeted(t, n, dir)
	poison.execute(&sqlpb.Execute{Seq: 1}, "insert into t values('poison')")
	poison.answer().well(t, isNone)
	skipped := raft.Index(indexOf(t, open(t, n, dir), driver.Request{SQL: "insert into t values('after')"})) - 1
	closeNode(t, n)
	// The directory becomes that of a node that has both entries, and could execute neither.
	noError(t, errors.Join(os.RemoveAll(databases), os.CopyFS(databases, os.DirFS(earlier))))

	c, err := offline.Choose(surveys(t, dir))
	if err != nil || c.Applied.Index >= skipped || c.Last.Index != skipped+1 {
		t.Fatalf("the log ends at %v, of which %v are applied, %v; want to skip %d", c.Last, c.Applied, err, skipped)
	}
	for index, says := range map[raft.Index]string{c.Applied.Index: "has executed entry", c.Last.Index + 1: "has no entry"} {
		if err := c.Skips(index); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("skipping entry %d: %v", index, err)
		}
	}
	c.Skip = skipped
	if _, err := offline.Recover(c); err != nil {
		t.Fatal(err)
	}
	survivor := openWith(t, db.Config{Data: dir, ElectionTimeout: steadyElections})
	second := openWith(t, db.Config{Data: t.TempDir(), ElectionTimeout: steadyElections,
		Join: []string{survivor.Address()}, Token: "@" + filepath.Join(dir, "join-token")})
	for _, n := range []*db.Node{survivor, second} {
		expect(t, open(t, n, dir), driver.Request{SQL: "select group_concat(x) from t", Level: driver.LevelStrong}, "[[before,after]]")
	}
	again := greetedAs(t, survivor, credential(t, dir, identity.RoleAdmin), &sqlpb.Hello{Version: 1, Session: poison.session})
	again.execute(&sqlpb.Execute{Seq: 1, Repeated: true}, "insert into t values('poison')")
	if a := again.answer(); a.err == nil || !strings.Contains(a.err.Message, "was not committed") {
		t.Errorf("the repeated request returns %+v", a)
	}
}

// The recovery uses the most advanced log even if the database beside it is unusable. The database of a node that
// stopped earlier replaces it, and the missing entries are applied to it.
func TestRecoverWithRowsOfAnother(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		conn, behind := c.open(leader), (leader+1)%3
		mustRun(t, conn, "create table t(x)")
		mustRun(t, conn, "insert into t values('on all')")
		c.nodes[behind].stop()
		mustRun(t, conn, "insert into t values('on two')")
		for _, i := range []int{(leader + 2) % 3, leader} {
			c.nodes[i].kill()
		}
		images := []string{c.nodes[behind].machine.Image(), c.nodes[leader].machine.Image()}
		for name, spoil := range map[string]func(dir, file string) error{
			"a quarantined database": func(dir, _ string) error {
				return os.WriteFile(filepath.Join(dir, "quarantine"), []byte(`{"index":1,"mine":"1","others":"2"}`), 0o600)
			},
			"no database": func(_, file string) error { return os.WriteFile(file, []byte("It was overwritten."), 0o600) },
			"a damaged page": func(_, file string) error {
				content, err := os.ReadFile(file)
				if err != nil {
					return err
				}
				copy(content[len(content)-4096:], "It was overwritten.") // contains the newest table
				return os.WriteFile(file, content, 0o600)
			},
		} {
			t.Log("with", name)
			var dirs []string
			for _, image := range images {
				dirs = append(dirs, filepath.Join(t.TempDir(), "data"))
				noError(t, os.CopyFS(dirs[len(dirs)-1], os.DirFS(image)))
			}
			file := filepath.Join(dirs[1], "db", "1", "main.sqlite")
			conn, err := sqlite.Open(file, sqlite.Options{})
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(conn.Exec("update t set x = 'wrong'"), conn.Close(), spoil(dirs[1], file)); err != nil {
				t.Fatal(err)
			}
			best, err := offline.Choose(surveys(t, dirs...))
			if err != nil || best.Dir != dirs[1] || best.Rows == nil || best.Rows.Dir != dirs[0] {
				t.Fatalf("%s is chosen with the database of %+v, %v; want %s with that of the other copy", best.Dir, best.Rows, err, dirs[1])
			}
			if _, err := offline.Recover(best); err != nil {
				t.Fatal(err)
			}
			n := c.nodes[leader]
			n.machine.Revert(dirs[1])
			n.restart(nil)
			expect(t, open(t, n, c.dir(0)), driver.Request{SQL: "select group_concat(x) from t", Level: driver.LevelLinearizable}, "[[on all,on two]]")
			n.stop()
		}
	})
}

// Two copies that were recovered independently are different clusters: their nodes do not communicate, and Choose
// refuses to select one of them.
func TestRecoveredApart(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), "create table t(x)")
		for _, n := range c.nodes {
			n.stop()
		}
		for _, copied := range surveys(t, c.dir(0), c.dir(1)) {
			if _, err := offline.Recover(offline.Choice{Copy: copied}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := offline.Choose(surveys(t, c.dir(0), c.dir(1))); err == nil || !strings.Contains(err.Error(), "recovered apart") {
			t.Errorf("one of two independently recovered copies was chosen: %v", err)
		}
		if best, err := offline.Choose(surveys(t, c.dir(2), c.dir(1))); err != nil || best.Dir != c.dir(1) {
			t.Errorf("from an old and a recovered copy, %s is chosen: %v", best.Dir, err)
		}
		for i := range 2 {
			n := c.nodes[i]
			n.restart(nil)
			awaitRaft(t, n, "waiting until the node is the leader", func(s raft.Status) bool {
				return s.Role == raft.Leader && len(s.Configuration.Voters) == 1
			})
			mustRun(t, open(t, n, c.dir(0)), fmt.Sprintf("insert into t values(%d)", i))
			expect(t, open(t, n, c.dir(0)), driver.Request{SQL: "select count(*) from t"}, "[[1]]")
		}
	})
}

// The recovery creates a credential if the directory has none. It cannot do so in the directory of a learner, which has
// no authority's key.
func TestRecoverWithoutCredential(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		learner := c.add(true)
		mustRun(t, open(t, learner, c.dir(0)), "create table t(x)")
		for _, n := range c.nodes {
			n.stop()
		}
		copies := surveys(t, c.dir(3), c.dir(2))
		if copies[0].HasKey || copies[0].Part() != "learner" || !copies[1].HasKey || copies[1].Part() != "voter" {
			t.Errorf("the copies are %+v", copies)
		}
		for i, copied := range copies {
			done, err := offline.Recover(offline.Choice{Copy: copied})
			if err != nil {
				t.Fatal(err)
			}
			_, missing := os.Stat(filepath.Join(copied.Dir, "admin.pem"))
			if voter := i == 1; (done.Credential != "") != voter || (missing == nil) != voter {
				t.Errorf("%s has the credential %q, %v", copied.Dir, done.Credential, missing)
			}
		}
		n := c.nodes[2]
		n.restart(nil)
		awaitFounded(t, n)
		expect(t, open(t, n, c.dir(2)), driver.Request{SQL: "select count(*) from t"}, "[[0]]")
		n.stop()
		learner.restart(nil)
		awaitFounded(t, learner)
	})
}
