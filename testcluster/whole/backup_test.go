package whole

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
)

// work executes requests of every kind with all clients.
func (c *Cluster) work(clients ...*Client) {
	c.Helper()
	for _, kind := range allKinds {
		for _, client := range clients {
			if err := client.Do(kind, patience); err != nil {
				c.Errorf("%s: %v", kind, err)
			}
		}
	}
}

// TestRestore proves that the cluster has the content of the backup after a restore, and that open sessions can
// continue to write, for all faults between two pieces of the file and before the entry that restores it.
func TestRestore(t *testing.T) {
	long(t)
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		client, other := c.Client(1, 2, 3), c.Client(2, 3, 1)
		c.work(client, other)
		for _, harm := range []struct {
			name string
			left int // remaining pieces
			do   func()
			end  func()
		}{
			{name: "no fault"},
			{"a node is down", 3, func() { c.Node(3).Kill() }, func() { c.Node(3).Start() }},
			{"the leader crashes between pieces", 3, func() { n := c.Leader(); n.Kill(); n.Start() }, nil},
			{"the leader crashes", 0, func() { n := c.Leader(); n.Kill(); n.Start() }, nil},
			{"power failure of all nodes between pieces", 2, c.blackout, nil},
			{"power failure of all nodes", 0, c.blackout, nil},
			{"the leader is disconnected", 0, func() { c.Network.Cut(Apart(c.Leader().number), 10) }, c.Network.Heal},
			{"a node joins between pieces", 3, func() { c.AddNode().Start() }, func() {
				c.Eventually("fourth voter", func() bool { return len(c.Leader().db.Status().Raft.Configuration.Voters) == 4 })
			}},
		} {
			backup, err := client.Backup()
			c.must(err)
			c.work(client, other)
			err = client.Restore(backup, func(left int) {
				if harm.do != nil && left == harm.left {
					c.History.Note("fault", "%s", harm.name)
					harm.do()
				}
			})
			if harm.end != nil {
				harm.end()
			}
			if err != nil { // nothing was replaced, or the outcome is unknown
				c.History.Note("fault", "%s: %v", harm.name, err)
				if strings.Contains(err.Error(), "damaged") {
					c.Errorf("%s: %v", harm.name, err)
				}
				c.Eventually("restore", func() bool { return client.Restore(backup, nil) == nil })
			}
			c.work(client, other)
		}
	})
}

// TestRestoreUnderFaults proves that a restore has the same effect on all nodes while random faults occur.
func TestRestoreUnderFaults(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		client := c.Client()
		for range sized(1, 3) {
			c.work(client)
			backup, err := client.Backup()
			c.must(err)
			c.work(client)
			restored := make(chan struct{})
			go func() {
				defer close(restored)
				for {
					err := client.Restore(backup, func(int) { time.Sleep(time.Second) })
					if err == nil {
						return
					}
					if strings.Contains(err.Error(), "damaged") {
						c.Error(err)
					}
					time.Sleep(time.Second)
				}
			}()
			c.Harm(10 * time.Second)
			<-restored
		}
		c.work(client)
	})
}

// uploads returns the number of incomplete files on the disks of all nodes.
func (c *Cluster) uploads() (count int) {
	for _, n := range c.running() {
		files, err := filepath.Glob(filepath.Join(n.Dir(), "db", "*", "main.sqlite"))
		c.must(err)
		count += len(files) - 1
	}
	return count
}

// TestUploads proves that a cluster accepts one file at a time, that an idle upload can be replaced by another one, and
// that it is removed from all nodes after some time.
func TestUploads(t *testing.T) {
	long(t)
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		client, other := c.Client(1), c.Client(2)
		first, err := client.Backup()
		c.must(err)
		c.work(client)
		second, err := client.Backup()
		c.must(err)
		refused := func(client *Client, b *Backup) {
			c.Helper()
			if _, err := client.Upload(b, 0); err == nil || !strings.Contains(err.Error(), "another restore is under way") {
				c.Errorf("a second file at the same time: %v", err)
			}
		}
		_, err = client.Upload(first, 0)
		c.must(err)
		refused(other, second)
		time.Sleep(uploadRest)
		next, err := other.Upload(second, 0)
		c.must(err)
		refused(client, first)
		if again, err := other.Upload(second, 0); err != nil || again != next {
			c.Errorf("a repeated piece: %d, %v; want %d", again, err, next)
		}
		c.Eventually("file on all nodes", func() bool { return c.uploads() == 3 }) // the answer requires only a quorum
		time.Sleep(9 * time.Minute)
		if got := c.uploads(); got != 3 {
			c.Errorf("%d nodes have the file after nine minutes", got)
		}
		time.Sleep(2 * time.Minute)
		if got := c.uploads(); got != 0 {
			c.Errorf("%d nodes still have the abandoned file", got)
		}
		c.must(client.Restore(first, nil))
		c.work(client, other)
	})
}

// uploadRest is the time after which another file may replace an idle upload.
const uploadRest = 11 * time.Second

// TestRestoreLargerThanLog proves that a restored file may be larger than the log. A node that was down in the meantime
// gets the incomplete or complete file in a snapshot.
func TestRestoreLargerThanLog(t *testing.T) {
	long(t)
	const limit = 1 << 20
	configure := func(_ int, config *db.Config) { config.LogMaxBytes, config.LogSegmentBytes = limit, 0 }
	Run(t, Options{Configure: configure}, func(c *Cluster) {
		client := c.Client()
		c.must(client.Exec(fmt.Sprintf("create table big(x); insert into big values(randomblob(%d))", 3*limit)))
		backup, err := client.Backup()
		c.must(err)
		for away, back := range map[int]int{5: 2, 3: 0} {
			n := c.Follower()
			c.must(client.Restore(backup, func(left int) {
				switch left {
				case away:
					n.Kill()
				case back:
					n.Start()
					c.Eventually("a snapshot", func() bool { return n.db.Status().Raft.Applied >= c.Leader().db.Status().Raft.Commit })
					if first := n.db.Status().Raft.First; first < 10 {
						c.Errorf("the log of the stopped node begins at %d: it got no snapshot", first)
					}
					if got := c.uploads(); got != 3 {
						c.Errorf("%d nodes have the file", got)
					}
				}
			}))
			c.work(client)
		}
	})
}
