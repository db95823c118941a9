package whole

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// TestEachSyncFails proves that no acknowledged row is lost, whichever sync of a workload loses its bytes. Node 1 is
// the only voter, so no peer can repair it. Node 2 is a learner that needs a snapshot. -short takes a sample.
func TestEachSyncFails(t *testing.T) {
	t.Parallel()
	stride := sized[int64](83, 1)
	for victim := 1; victim <= 2; victim++ {
		t.Run(fmt.Sprint("node ", victim), func(t *testing.T) {
			t.Parallel()
			sync := 1 + generator(*firstSeed, t.Name()).Int64N(stride)
			for ; failSync(t, victim, sync) && !t.Failed(); sync += stride {
			}
			if sync < 40 {
				t.Errorf("the test has ended at sync %d", sync)
			}
		})
	}
}

// failSync runs the workload, and reports whether it has reached the sync with a number.
func failSync(t *testing.T, victim int, sync int64) (isReached bool) {
	o := Options{Seed: *firstSeed, Nodes: 2, Learners: 1, Databases: []string{"a"}, Explain: *explain}
	o.Configure = func(_ int, config *db.Config) {
		config.LogSegmentBytes, config.LogKeepBytes, config.LogMaxBytes = 16<<10, 16<<10, db.MinLogMaxBytes
	}
	Run(t, o, func(c *Cluster) {
		s := &supervisor{Cluster: c, victim: c.Node(victim)}
		clients := []*Client{c.Client(1), c.ClientWith(driver.Config{Database: "a"}, 1)}
		s.victim.syncFault.left.Store(sync)
		defer func() { c.Logf("sync %d is that of %q", sync, s.failedFile()) }()
		s.workload(clients)
		s.victim.syncFault.left.Store(0)
		s.revive()

		file := s.failedFile()
		isReached = file != ""
		isLive := strings.HasSuffix(file, "wal") || strings.HasSuffix(file, databaseName) && !s.isUploadHit
		incidents, err := s.victim.Control("incident_list")
		c.must(err)
		if isLive && (!s.hasStopped || strings.Count(fmt.Sprint(incidents), "has stopped because") != 1) {
			c.Errorf("stopped: %t, incidents: %v", s.hasStopped, incidents)
		}
		if strings.HasSuffix(file, ".new") && s.hasStopped {
			c.Error("a file that was not in use has stopped the node")
		}
		s.victim.CutPower()
		s.victim.Start()
	})
	return isReached
}

// supervisor restarts a node that a failed sync has stopped.
type supervisor struct {
	*Cluster
	victim     *Node
	hasStopped bool
	// isUploadHit reports that the sync has failed during an upload, whose first part is simply written again.
	isUploadHit bool
}

func (s *supervisor) workload(clients []*Client) {
	write := func() {
		for _, client := range clients {
			kind := []Kind{kindSingle, kindScript, kindTransaction}[s.random.IntN(3)]
			s.do(func() error {
				// On a session that a restart has ended, a script would have an unknown outcome. Each step can end
				// with a restart, so the new session and the script are one step.
				if kind == kindScript {
					if err := client.Exec("select 1"); err != nil {
						return err
					}
				}
				return client.Do(kind, 5*time.Second)
			})
		}
	}
	restored, padded := clients[s.options.Seed%2], clients[1-s.options.Seed%2]
	write()

	var backup *Backup
	s.do(func() (err error) { backup, err = restored.Backup(); return err })
	write()
	before := s.failedFile()
	s.do(func() error { return restored.Restore(backup, nil) })
	time.Sleep(time.Second) // for the learner
	s.isUploadHit = s.failedFile() != before
	write()

	for _, costly := range []func(*Client){s.causeSnapshot, s.causeCheckpoint} {
		if !s.hasStopped { // afterwards they would only test a healthy node
			costly(padded)
		}
	}
	write()
	time.Sleep(11 * time.Second) // the position is stored
	s.revive()
	write()
	s.stop(s.victim) // each database has a last checkpoint
	s.start(s.victim)
	write()
}

func (s *supervisor) causeSnapshot(padded *Client) {
	learner := s.Node(2)
	s.stop(learner)
	s.exec(padded, "create table if not exists pad(id integer primary key, body)")
	for range 8 { // the log is compacted
		s.exec(padded, fmt.Sprintf("replace into pad values(1, '%s')", strings.Repeat("x", db.MinLogMaxBytes/4)))
		time.Sleep(time.Second)
	}
	s.revive()
	s.start(learner)
	s.Eventually("learner with all entries", func() bool {
		s.revive()
		return learner.db.Status().Raft.Applied >= s.Node(1).db.Status().Raft.Commit
	})
	if s.failedFile() == "" && !strings.Contains(s.History.String(), "snapshot installed") {
		s.Error("the learner has needed no snapshot")
	}
}

func (s *supervisor) causeCheckpoint(padded *Client) {
	for range 6 {
		s.exec(padded, "replace into pad values(1, randomblob(3 << 20))")
	}
}

func (s *supervisor) exec(client *Client, sql string) { s.do(func() error { return client.Exec(sql) }) }

func (s *supervisor) failedFile() string {
	if file := s.victim.syncFault.file.Load(); file != nil {
		return *file
	}
	return ""
}

// do repeats a step that the failed sync has interrupted. The failure of a new file of the log ends only the step.
func (s *supervisor) do(step func() error) {
	s.Helper()
	before := s.failedFile()
	err := step()
	// The spare segment is made in the background, so its failure can refuse a write of a later step.
	isPartHit := (s.failedFile() != before || errors.Is(err, driver.ErrDiskFull)) &&
		strings.HasSuffix(s.failedFile(), ".part")
	if (s.revive() || isPartHit) && err != nil {
		time.Sleep(2 * time.Second) // until the log has made another file
		err = step()
	}
	s.must(err)
}

// revive restarts the victim on the same files if it has stopped, and reports that.
func (s *supervisor) revive() bool {
	if s.quiet(); !s.victim.Up() || s.victim.db.Err() == nil {
		return false
	}
	s.excuse(s.victim.db.Err())
	s.stop(s.victim)
	s.start(s.victim)
	// Until then the learner has no quorum, and refuses the writes of the clients that have moved to it.
	s.Eventually("learner that follows the voter", func() bool {
		learner := s.Node(2)
		return !learner.Up() || learner.db.Status().Raft.Term == s.Leader().db.Status().Raft.Term
	})
	return true
}

func (s *supervisor) stop(n *Node) {
	s.excuse(n.db.Close(context.Background()))
	s.abort(n)
}

func (s *supervisor) start(n *Node) {
	if err := n.Open(); err != nil {
		s.excuse(err)
		n.Start()
	}
}

// excuse accepts the error that has ended a process if a sync has failed.
func (s *supervisor) excuse(err error) {
	if s.failedFile() == "" {
		s.must(err)
	}
	s.hasStopped = s.hasStopped || err != nil
}

// Only a sync shows that the disk has lost pages of SQLite's log. It follows a write, and an idle node makes none.
func TestWriteAheadLogIsSynced(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		n := c.Node(1)
		time.Sleep(time.Minute)
		left := n.syncFault.left.Load()
		time.Sleep(time.Minute)
		if syncs := left - n.syncFault.left.Load(); syncs != 0 {
			c.Errorf("an idle node has made %d syncs", syncs)
		}
		n.Exec("create table t(x)")
		time.Sleep(time.Second)
		n.syncFault.left.Store(1)
		time.Sleep(10 * time.Second)
		if err := n.db.Err(); !strings.Contains(fmt.Sprint(err), "main.sqlite-wal") {
			c.Errorf("the node reports %v", err)
		}
		n.Kill()
		n.Start()
		n.Exec("select * from t")
	})
}
