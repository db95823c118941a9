package nodes_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

const (
	poisonedWrite = "insert into t values('poison')"
	failureText   = "the nodes cannot execute the request"
)

var firstSeed = flag.Uint64("seed", 1, "the first seed of TestVerdictsUnderFaults")

// poison lets restores and the entries that contain its name fail.
type poison struct {
	step   string
	panics bool
	// nodes contains the numbers of the nodes that fail. nil means all.
	nodes []int
	// hold, if not nil, delays the failure until it is closed.
	hold chan struct{}
}

func (p *poison) strike(node int, step string, entry raft.Entry) error {
	if p == nil || step != p.step || p.nodes != nil && !slices.Contains(p.nodes, node) {
		return nil
	}
	if !isRestore(entry) && !bytes.Contains(entry.Data, []byte("poison")) {
		return nil
	}
	if p.hold != nil {
		<-p.hold
	}
	if p.panics {
		panic("injected")
	}
	return errors.New("injected")
}

func isRestore(entry raft.Entry) bool {
	command, err := harness.Decode("rsqld.command.v1.Command", entry.Data)
	return err == nil && command["restore"] != nil
}

// poisoned is a cluster with an archive, in which a database has the table t. Without a poison, its nodes are those of
// a later release that has no such fault.
type poisoned struct {
	*cluster
	poison   atomic.Pointer[poison]
	database string
	store    archive.Store
}

func withPoisoned(t *testing.T, o whole.Options, database string, test func(*poisoned)) {
	t.Run(database, func(t *testing.T) {
		t.Parallel()
		c, configure := &poisoned{database: database, store: archive.Directory(t.TempDir())}, o.Configure
		o.Configure = func(node int, config *db.Config) {
			config.Archive = c.store
			injectFault(config, func(s string, e raft.Entry) error { return c.poison.Load().strike(node, s, e) })
			if configure != nil {
				configure(node, config)
			}
		}
		withCluster(t, o, func(t *testing.T, started *cluster) {
			c.cluster = started
			if database != driver.DefaultDatabase {
				noError(t, c.Admin().Control("database", "create", database))
			}
			mustRun(t, c.session(), "create table t(a)")
			archivedUpTo(t, c.store, c.applied())
			test(c)
		})
	})
}

func inEachDatabase(t *testing.T, o whole.Options, test func(*poisoned)) {
	t.Parallel()
	for i, database := range []string{driver.DefaultDatabase, "shop"} {
		if !testing.Short() || i == len(t.Name())%2 { // with -short, the name of the test selects one
			withPoisoned(t, o, database, test)
		}
	}
}

func (c *poisoned) session(nodes ...int) *driver.Conn {
	return c.ClientWith(driver.Config{Database: c.database}, nodes...).Conn()
}

func (c *poisoned) applied() raft.Index { return c.Leader().DB().Status().Raft.Applied }

// wantRows waits until t has some values on each running node, and no node has a warning about an entry.
func (c *poisoned) wantRows(want string) {
	c.Helper()
	for _, n := range c.Nodes() {
		if !n.Up() {
			continue
		}
		connector := c.Connector(driver.Config{Addresses: []string{n.Address()}, NoDiscovery: true, Database: c.database})
		c.Until(fmt.Sprintf("the rows %s at %v", want, n), func() error {
			conn, err := connector.Open(c.Context())
			if err != nil {
				return err
			}
			got, err := run(c, conn, driver.Request{SQL: "select group_concat(a) from t", Level: driver.LevelLinearizable})
			if err == nil && got[0] != "["+want+"]" {
				c.Fatalf("%v has the rows %v, want %s", n, got, want)
			}
			return errors.Join(err, conn.Close())
		})
	}
	if survey := c.survey(); strings.Contains(survey, "waits at entry") {
		c.Errorf("the status is %s", survey)
	}
}

func (c *poisoned) survey() string {
	c.Helper()
	rows, err := c.Leader().Control("survey")
	noError(c, err)
	return fmt.Sprint(rows)
}

// wantArchived restores an entry with a program that could execute the poisoned ones.
func (c *poisoned) wantArchived(index raft.Index, want string) {
	c.Helper()
	history := archivedUpTo(c.T, c.store, c.applied())
	file := restoredDatabase(c.T, c.store, history, c.TempDir(), archive.Target{Index: index}, c.database)
	if got := queryFile(c, file, "select coalesce(group_concat(a), '') from t")[0]; got != want {
		c.Errorf("the archive has the rows %q at entry %d, want %q", got, index, want)
	}
}

// An entry that fails on all nodes costs only its request, whichever step fails and however.
func TestEntryFailsEverywhere(t *testing.T) {
	inEachDatabase(t, whole.Options{Nodes: 4, Learners: 1}, func(c *poisoned) {
		conn, term := c.session(2), c.Leader().DB().Status().Raft.Term
		for i, step := range slices.Concat(applySteps, applySteps) {
			c.poison.Store(&poison{step: step, panics: i >= len(applySteps)})
			expectError(c, conn, driver.Request{SQL: poisonedWrite}, failureText)
			expectError(c, conn, driver.Request{SQL: "begin;" + poisonedWrite + "; commit"}, "injected")
			mustRun(c, conn, "begin; insert into t values(?); commit", i)
			time.Sleep(time.Second) // the learner has the same poison
		}
		c.wantRows("0,1,2,3,4,5,6,7,8,9")
		c.wantArchived(c.applied(), "0,1,2,3,4,5,6,7,8,9")
		if c.Leader().DB().Status().Raft.Term != term || strings.Contains(c.History.String(), "requested a snapshot") {
			c.Errorf("the failures have caused an election or a snapshot:\n%v", c.History)
		}
	})
}

// If any voter executes an entry, the write succeeds and the others heal, even if they are the majority.
func TestEntryFailsSomewhere(t *testing.T) {
	long(t)
	inEachDatabase(t, whole.Options{}, func(c *poisoned) {
		var rows []string
		for i, step := range slices.Concat(applySteps, applySteps) {
			leader, follower := c.Leader().Number(), c.Follower().Number()
			cases := [][]int{{follower}, {leader}, {leader, follower}, {follower, 6 - leader - follower}}
			for _, nodes := range cases {
				c.poison.Store(&poison{step: step, panics: i >= len(applySteps), nodes: nodes})
				mustRun(c, c.session(leader, follower, 6-leader-follower), poisonedWrite)
				rows = append(rows, "poison")
				c.wantRows(strings.Join(rows, ","))
				time.Sleep(2 * time.Second) // the healer notices its success
			}
		}
	})
}

// A restore and a command about the cluster fail like a write.
func TestCommandFails(t *testing.T) {
	inEachDatabase(t, whole.Options{}, func(c *poisoned) {
		conn, file := c.session(), prepare(c, sqliteFile(c, "create table t(a)", "insert into t values('restored')"))
		for _, panics := range []bool{false, true} {
			c.poison.Store(&poison{step: "store", panics: panics})
			refuses(c, conn, failureText, "database", "create", "poison")
			file.upload(c, conn)
			refuses(c, conn, failureText, "restore", file.args...)
			mustRun(c, conn, "insert into t values(1)")
		}
		c.wantRows("1,1")
		c.poison.Store(nil)
		file.upload(c, conn)
		mustControl(c, conn, "restore", file.args...)
		mustControl(c, conn, "database", "create", "poison")
		c.wantRows("restored")
	})
}

// The failure stays the result for nodes that could execute the entry: after a power failure, after an absence, and on
// a new one. It needs no new execution version.
func TestVerdictLasts(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		o := whole.Options{Nodes: nodes, Configure: func(_ int, config *db.Config) {
			config.Versions = []db.ExecutionVersion{{Number: 11, Library: sqlite.Newest}}
		}}
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			inEachDatabase(t, o, func(c *poisoned) {
				if nodes > 1 {
					c.Node(3).Kill()
				}
				c.poison.Store(&poison{step: "record"})
				before, failed := c.Node(1).Image(), c.applied()+1
				request := driver.Request{SQL: poisonedWrite}
				if nodes == 1 { // so large that a replay does not have the verdict in the same batch
					request = driver.Request{SQL: poisonedWrite + ", (length(?))", Args: []any{make([]byte, 4<<20)}}
				}
				if _, err := run(c, c.session(1), request); !strings.Contains(fmt.Sprint(err), fmt.Sprintf("(entry %d)", failed)) {
					c.Fatalf("the write returns %v", err)
				}
				for _, n := range c.Nodes()[:min(nodes, 2)] {
					n.CutPower()
				}
				files := filepath.Join(c.Node(1).Dir(), "db") // as if no commit since then had reached the disk
				noError(c, errors.Join(os.RemoveAll(files), os.CopyFS(files, os.DirFS(filepath.Join(before, "db")))))
				c.poison.Store(nil)
				for _, n := range c.Nodes() {
					n.Start()
				}
				c.add(true)
				mustRun(c, c.session(), "insert into t values(1)")
				c.wantRows("1")
				c.wantArchived(failed, "")
				c.wantArchived(c.applied(), "1")
			})
		})
	}
}

// A learner has no say. If it executes an entry that fails on the voters, it heals.
func TestLearnerIsOverruled(t *testing.T) {
	inEachDatabase(t, whole.Options{Nodes: 2, Learners: 1}, func(c *poisoned) {
		p := &poison{step: "decode", nodes: []int{1}, hold: make(chan struct{})}
		c.poison.Store(p)
		time.AfterFunc(200*time.Millisecond, func() { close(p.hold) })
		expectError(c, c.session(1), driver.Request{SQL: poisonedWrite}, failureText)
		mustRun(c, c.session(1), "insert into t values(1)")
		c.wantRows("1")
		if history := c.History.String(); !strings.Contains(history, "which has failed in the cluster") {
			c.Errorf("the verdict has not found the learner's success:\n%s", history)
		}
	})
}

// loseExecutor lets only the leader execute a write, and cuts it off after its acknowledgement. It dies after a
// time. The others must wait, even after a restart. loseExecutor returns the entry.
func (c *poisoned) loseExecutor(after time.Duration) raft.Index {
	c.poison.Store(&poison{step: "store", nodes: []int{2, 3}})
	conn := c.session(1)
	mustRun(c, conn, poisonedWrite)
	c.Network.Cut(whole.Apart(1), 0)
	defer c.Network.Heal()
	time.Sleep(after)
	c.Node(1).Kill()
	for _, restarted := range [][]*whole.Node{nil, c.Nodes()[1:]} {
		for _, n := range restarted {
			n.Stop()
			n.Start()
		}
		time.Sleep(15 * time.Second)
		survey := c.survey()
		if !strings.Contains(survey, fmt.Sprint("waits at entry ", conn.Index())) ||
			!strings.Contains(survey, "start or repair n1") {
			c.Fatalf("the status is %s", survey)
		}
	}
	return raft.Index(conn.Index())
}

func TestAcknowledgedWriteNeverFails(t *testing.T) {
	inEachDatabase(t, whole.Options{}, func(c *poisoned) {
		executed := c.loseExecutor(0)
		c.Node(1).Start()
		c.wantRows("poison")
		c.awaitSnapshotFrom(executed)
	})
}

func (c *poisoned) awaitSnapshotFrom(index raft.Index) {
	c.Helper()
	c.Eventually("a snapshot in the archive", func() bool {
		snapshots := archivedUpTo(c.T, c.store, index).Snapshots
		return snapshots[len(snapshots)-1].Index >= index
	})
}

// The archive has the success of a write that fails when its only executor is removed.
func TestArchivedWriteIsGivenUp(t *testing.T) {
	t.Parallel()
	withPoisoned(t, whole.Options{}, "shop", func(c *poisoned) {
		failed := c.loseExecutor(3 * time.Second)
		mustControl(c, c.Admin().Conn(), "remove", "n1")
		c.wantRows("<nil>")
		c.awaitSnapshotFrom(failed)
		c.wantArchived(c.applied(), "")
	})
}

// A recovery keeps a write that only the directory with the shorter log has executed.
func TestRecoveryKeepsExecutedWrite(t *testing.T) {
	inEachDatabase(t, whole.Options{}, func(c *poisoned) {
		c.loseExecutor(0)
		c.Node(2).Stop()
		best, err := offline.Choose(surveys(c.T, c.dir(0), c.dir(1)))
		if err != nil || best.Node != 2 || best.Rows == nil || best.Rows.Node != 1 {
			c.Errorf("node %d is chosen with the rows of %v: %v", best.Node, best.Rows, err)
		}
	})
}

// While a database waits, the others continue, and nothing takes away what it needs. The remedy of the status ends the
// wait.
func TestOnlyOneDatabaseWaits(t *testing.T) {
	long(t)
	t.Parallel()
	shortLog := func(_ int, config *db.Config) {
		config.LogSegmentBytes, config.LogKeepBytes, config.LogKeepTime = 16<<10, 16<<10, time.Second
		config.LogMaxBytes = 32 << 20
	}
	withPoisoned(t, whole.Options{Configure: shortLog}, "shop", func(c *poisoned) {
		fill := func() {
			for range 10 {
				c.Leader().Exec("create table if not exists u(a); insert into u values(?)", make([]byte, 10<<10))
			}
			time.Sleep(2 * time.Minute) // followers look at the archive before they compact
		}
		idleSince := c.applied()
		fill()
		if first := c.Node(2).DB().Status().Raft.First; first <= idleSince+1 {
			c.Fatalf("the log begins at %d, and still reaches the file's end %d", first, idleSince)
		}
		failed := c.loseExecutor(0)
		fill()
		admin := c.Admin().Conn()
		refuses(c, admin, "whose settings cannot change", "set", "sql.max_rows=777")
		var err error
		for i := 0; i < 30 && err == nil; i++ {
			_, err = run(c, admin, driver.Request{SQL: "delete from u where a = ?", Args: []any{make([]byte, 1<<20)}})
		}
		if !strings.Contains(fmt.Sprint(err), "half of --log-max-bytes") {
			c.Fatalf("writes that fill the log end with %v", err)
		}
		c.add(false) // its snapshot passes the entry
		c.Until("the new voter as the leader", func() error { return c.Admin().Control("transfer", "n4") })
		c.Until("the removal", func() error { return c.Admin().Control("remove", "n1") })
		c.wantRows("<nil>")
		mustRun(c, c.session(), "insert into t values(1)")
		mustControl(c, admin, "set", "sql.max_rows=777")
		c.wantArchived(failed, "")
		c.wantArchived(c.applied(), "1")
	})
}

// Failing entries among other writes and power failures leave all promises of the simulator intact.
func TestVerdictsUnderFaults(t *testing.T) {
	t.Parallel()
	seeds, rounds := uint64(2), 6
	if testing.Short() {
		seeds, rounds = 1, 2
	}
	for seed := *firstSeed; seed < *firstSeed+seeds; seed++ {
		p := &poison{step: applySteps[seed%uint64(len(applySteps))], panics: seed%2 == 0}
		o := whole.Options{Seed: seed, Databases: []string{"shop"}, Configure: func(node int, config *db.Config) {
			injectFault(config, func(s string, e raft.Entry) error { return p.strike(node, s, e) })
		}}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			whole.Run(t, o, func(c *whole.Cluster) {
				c.Load()
				for round := range rounds {
					conn := c.ClientWith(driver.Config{Database: []string{"default", "shop"}[round%2]}).Conn()
					victim, done := c.Node(1+int(seed+uint64(round))%3), make(chan error)
					go func() {
						_, err := run(c, conn, driver.Request{SQL: "create table poison(a)"})
						done <- err
					}()
					time.Sleep(time.Duration(seed*7+uint64(round)*3) % 25 * time.Millisecond)
					victim.CutPower()
					time.Sleep(time.Duration(round%3) * 1500 * time.Millisecond)
					victim.Start()
					if err := <-done; err == nil {
						c.Error("the write has succeeded")
					}
				}
			})
		})
	}
}
