package whole

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/raft"
)

func (n *Node) applied() raft.Index { return n.db.Status().Raft.Applied }

// firstChange returns the first change of a row that the feed of a database has from an index on.
func (c *Cluster) firstChange(n *Node, database string, from raft.Index) (driver.Change, error) {
	ctx, cancel := context.WithTimeout(c.Context(), patience)
	defer cancel()
	connector := c.Connector(driver.Config{Addresses: []string{n.Address()}, NoDiscovery: true, Database: database})
	for change, err := range connector.Changes(ctx, uint64(from)) {
		if err != nil || change.Operation != driver.OperationPosition {
			return change, err
		}
	}
	return driver.Change{}, errors.New("the feed has ended")
}

// loseMajority returns the survivor of three nodes, stopped, and the last index of the others, which it lacks. Each of
// the databases, of which the first is default, has a table with the row "kept", and records its changes.
func (c *Cluster) loseMajority(databases ...string) (survivor *Node, lost raft.Index) {
	c.must(c.Admin().Control("set", "changes.keep=1h"))
	for _, name := range databases[1:] {
		c.must(c.Admin().Control("database", "create", name))
	}
	execAll := func(sql string) {
		for _, name := range databases {
			c.must(c.ClientWith(driver.Config{Database: name}, c.Leader().number).Exec(sql))
		}
	}
	execAll("create table jumped(a)")
	execAll("insert into jumped values('kept')")
	time.Sleep(time.Second)
	survivor = c.Follower()
	survivor.Kill()
	execAll("insert into jumped values('lost')")
	lost = c.Leader().applied()
	for _, n := range c.running() {
		n.Retire()
	}
	return survivor, lost
}

// checkJumped checks that each database has its rows, that its feed refuses a former position although the new history
// is longer, and that a new position works.
func (c *Cluster) checkJumped(n *Node, former raft.Index, databases ...string) {
	c.Helper()
	c.awaitReady()
	for _, name := range databases {
		client, next := c.ClientWith(driver.Config{Database: name}, n.number), n.applied()+1
		for range 10 {
			c.must(client.Exec(`insert into jumped select 'new'
				where (select group_concat(a) from jumped where a != 'new') = 'kept'`))
		}
		if change, err := c.firstChange(n, name, former+1); !errors.Is(err, driver.ErrGone) {
			c.Errorf("%s continues after the former index %d with %+v, %v", name, former, change, err)
		}
		if change, err := c.firstChange(n, name, next); err != nil || change.Operation != driver.OperationInsert {
			c.Errorf("%s continues at the new index %d with %+v, %v", name, next, change, err)
		}
	}
	if index := n.applied(); index <= former || index >= 1<<53 {
		c.Errorf("the index is %d after the former index %d", index, former)
	}
}

// No position of the former history is valid after a recovery, also at a node that joins, and after a second recovery
// from that node or from the first copy.
func TestRecoveryJumps(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		survivor, lost := c.loseMajority("default", "shop")
		firstCopy := survivor.Image()
		survivor.recoverAlone()
		survivor.Start()
		c.checkJumped(survivor, lost, "default", "shop")

		c.must(c.Admin().Control("database", "create", "later"))
		c.must(c.ClientWith(driver.Config{Database: "later"}).Exec("create table jumped as select 'kept' a"))
		joined := c.AddNode()
		joined.Start()
		c.awaitReady()
		time.Sleep(10 * time.Second)
		c.checkJumped(joined, lost, "default", "shop", "later")
		c.must(c.Admin().Control("verify"))
		c.awaitNoWarning()

		joined.Stop()
		survivor.Stop()
		survivor.Revert(firstCopy)
		joined.recoverAlone()
		joined.Start()
		c.checkJumped(joined, lost, "default", "shop", "later")
		lost = joined.applied()
		joined.Retire()

		time.Sleep(2 * time.Hour) // the second recovery was the least jump above the first
		survivor.recoverAlone()
		survivor.Start()
		c.checkJumped(survivor, lost, "default", "shop")
	})
}

// A client that has seen a write which the recovery lacks gets an error from each node, and not just the older rows.
func TestRecoveryTellsClients(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		survivor, lost := c.loseMajority("default")
		survivor.recoverAlone()
		survivor.Start()
		c.awaitReady()
		kept, later := survivor.applied(), c.AddNode()
		later.Start()
		c.awaitReady()
		for _, n := range []*Node{survivor, later} {
			for _, level := range []driver.Level{driver.LevelSession, ""} {
				for seen, want := range map[raft.Index]error{1: nil, lost: driver.ErrGone, kept: nil} {
					connector := c.Connector(driver.Config{Addresses: []string{n.Address()}, Level: level})
					conn, err := connector.Open(c.Context())
					c.must(err)
					conn.SetMinIndex(uint64(seen))
					read := driver.Request{SQL: "select * from jumped"}
					if _, err := collect(conn.Execute(c.Context(), read)); !errors.Is(err, want) {
						c.Errorf("a read at %v at the level %q after the index %d: %v, want %v", n, level, seen, err, want)
					}
					// The connector now knows the new history. The error lasts until the program names another index.
					if _, err := collect(conn.Execute(c.Context(), read)); !errors.Is(err, want) {
						c.Errorf("a second read at %v at the level %q after the index %d: %v", n, level, seen, err)
					}
					conn.SetMinIndex(conn.Index())
					if _, err := collect(conn.Execute(c.Context(), read)); err != nil {
						c.Errorf("a read at %v at the level %q with the new index: %v", n, level, err)
					}
					c.must(conn.Close())
				}
			}
		}
	})
}

// The first start discards the log, so it waits for a database that the recovery has seen intact. A file that returns
// gets the entries that it lacks, and another recovery gives up one that does not.
func TestJumpNeedsAllDatabases(t *testing.T) {
	for _, how := range []Damage{Deleted, Truncated, Foreign} {
		t.Run(string(how), func(t *testing.T) {
			t.Parallel()
			Start(t, Options{}, func(c *Cluster) {
				c.must(c.Admin().Control("database", "create", "other"))
				c.must(c.Admin().Control("database", "create", "away"))
				away, other := c.Leader().DatabaseID("away"), c.Leader().DatabaseID("other")
				client := c.ClientWith(driver.Config{Database: "away"})
				c.must(client.Exec("create table jumped(a)"))
				time.Sleep(time.Second)
				survivor := c.Follower()
				survivor.Stop()
				older := survivor.Image()
				survivor.Start()
				c.must(client.Exec("insert into jumped values('kept')"))
				time.Sleep(2 * time.Second)
				survivor.Stop()
				for _, n := range c.running() {
					n.Retire()
				}
				survivor.recoverAlone()
				survivor.Damage(how, away, other, "")
				if err := survivor.Open(); err == nil || !strings.Contains(err.Error(), `needs the database "away"`) {
					c.Fatalf("the start without a database returns %v", err)
				}
				refused := survivor.Image()

				survivor.recoverAlone()
				survivor.Start()
				c.must(c.Admin().Control("database", "drop", "away"))
				survivor.Stop()

				survivor.Revert(refused)
				c.must(os.MkdirAll(filepath.Join(filepath.Dir(c.directoryOf(survivor.Dir(), other)), fmt.Sprint(away)), 0o700))
				survivor.Damage(Older, away, other, older)
				survivor.Start()
				rows, err := c.ClientWith(driver.Config{Database: "away"}, survivor.number).Query("select a from jumped")
				if err != nil || fmt.Sprint(rows) != "[[kept]]" {
					c.Errorf("the database that has returned has %v, %v", rows, err)
				}
			})
		})
	}
}

// After a crash or a power failure at any operation of the jump, a start completes it, also after another recovery.
func TestJumpCrashes(t *testing.T) {
	for _, test := range []struct{ power, again bool }{{false, false}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			t.Parallel()
			Start(t, Options{}, func(c *Cluster) {
				survivor, lost := c.loseMajority("default", "shop")
				survivor.recoverAlone()
				recovered := survivor.Image()
				crashes := 0
				for operations := 1; survivor.crashInJump(operations, test.power); operations += 1 + operations/8 {
					crashes++
					if test.again {
						survivor.recoverUnlessJumping()
					}
					survivor.Start()
					c.checkJumped(survivor, lost, "default", "shop")
					survivor.Stop()
					survivor.Revert(recovered)
				}
				if crashes < 10 {
					c.Errorf("only %d crashes were within the jump", crashes)
				}
			})
		})
	}
}

// recoverUnlessJumping is recoverAlone, but accepts the advice to start a node whose jump is incomplete.
func (n *Node) recoverUnlessJumping() {
	found, err := offline.Survey(n.Dir())
	n.cluster.must(err)
	if found.Unusable == nil {
		n.recoverAlone()
	} else if !strings.Contains(found.Unusable.Error(), "start the node again") {
		n.cluster.Error(found.Unusable)
	}
}

// crashInJump starts the node, and lets it crash before an operation on a file. It reports whether the jump was still
// pending then.
func (n *Node) crashInJump(operations int, power bool) bool {
	c, dead := n.cluster, make(chan error, 1)
	n.Configure(func(*db.Config) {
		n.disk.left, n.disk.death = operations, func() { dead <- n.fall(power) }
	})
	n.Start()
	n.Configure(func(*db.Config) {})
	n.Exec("insert into jumped values('new')")
	n.bury(<-dead)
	self, err := datadir.ReadNode(filepath.Join(n.Dir(), "node.json"))
	c.must(err)
	return !self.Jump.IsZero()
}

// The archive keeps the moments of both histories, and reports abandoned writes also after a repeated recovery.
func TestArchiveAcrossJump(t *testing.T) {
	withArchive(t, 3, func(c *Cluster, dir string) {
		survivor := c.Follower()
		survivor.Stop()
		c.archiveWrites(2)
		lost := c.Leader().applied()
		for _, n := range c.running() {
			n.Retire()
		}
		survivor.recoverAlone()
		survivor.recoverAlone()
		survivor.Start()
		time.Sleep(2 * time.Minute) // the former epoch must be silent for so long
		c.archiveWrites(2)
		c.acknowledge(c.awaitIncidents("abandoned_writes"))
		histories, err := archive.Read(c.Context(), archive.Directory(dir))
		c.must(err)
		for _, index := range []raft.Index{lost, survivor.applied() - 1} {
			target := archive.Target{Index: index}
			history, err := archive.Find(histories, target)
			c.must(err)
			restorer := archive.Restorer{
				Store: archive.Directory(dir), Program: db.ArchiveProgram(nil), Dir: c.TempDir(),
			}
			set, err := restorer.RestoreSet(c.Context(), history, target)
			c.must(err)
			if set.Applied() != index || len(history.Gaps()) != 0 {
				c.Errorf("index %d is restored as %d, with the gaps %v", index, set.Applied(), history.Gaps())
			}
			c.must(set.Close())
		}
	})
}
