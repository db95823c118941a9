package whole

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
)

// logBytes returns the size of all files of the node's log.
func (n *Node) logBytes() (sum int64) {
	files, err := filepath.Glob(filepath.Join(n.Dir(), "wal", "*"))
	n.cluster.must(err)
	for _, name := range files {
		if info, err := os.Stat(name); err == nil { // the file may have been removed
			sum += info.Size()
		}
	}
	return sum
}

// The log stays within --log-max-bytes during writes, while a node is stopped, while it gets a snapshot, and after
// that.
func TestLogLimit(t *testing.T) {
	const limit = 1 << 20
	configure := func(_ int, config *db.Config) { config.LogMaxBytes, config.LogSegmentBytes = limit, 0 }
	Run(t, Options{Configure: configure}, func(c *Cluster) {
		away, client := c.Follower(), c.Client()
		defer client.Close()
		text := fmt.Sprintf("insert into t(name) values('%s')", strings.Repeat("x", 20_000))
		write := func(rows int) {
			for range rows {
				c.must(client.Exec(text))
				for _, n := range c.nodes {
					if bytes := n.logBytes(); bytes > limit {
						c.Fatalf("the log of %v has %d bytes", n, bytes)
					}
				}
			}
		}
		write(5)
		away.Kill()
		write(60)
		away.Start()
		write(20)
		c.Eventually("equal progress", func() bool {
			time.Sleep(10 * time.Millisecond)
			return away.db.Status().Raft.Applied >= c.Leader().db.Status().Raft.Commit
		})
		if away.db.Status().Raft.First < 40 {
			c.Error("the stopped node got no snapshot")
		}
	})
}

// All nodes keep the log for a member that is away, so it needs no snapshot even from another leader. They give that
// space up when their disks are short, and when the member is back.
func TestLogWaitsForAbsentMember(t *testing.T) {
	const diskSize, keep = 32 << 20, 2 << 20 // the limit is a quarter of the disk, and keep a quarter of that
	var free atomic.Int64
	configure := func(_ int, config *db.Config) {
		config.LogSegmentBytes = 0
		db.MachineOf(config).DiskSpace = func() (int64, int64, error) { return free.Load(), diskSize, nil }
	}
	free.Store(diskSize)
	Run(t, Options{Configure: configure}, func(c *Cluster) {
		admin := c.Admin()
		c.must(admin.Exec("create table large as select zeroblob(1500000) as a union all select ''"))
		missEntries := func() *Node {
			away := c.Follower()
			away.Kill()
			for range 45 {
				c.must(admin.Exec("update large set a = '" + strings.Repeat("x", 100_000) + "' where rowid = 2"))
			}
			time.Sleep(time.Minute)
			return away
		}
		wantShortLogs := func(when string) {
			for _, n := range c.running() {
				if bytes := n.logBytes(); bytes > keep*7/4 {
					c.Errorf("%s, the log of %v has %d bytes", when, n, bytes)
				}
			}
		}

		away, first := missEntries(), c.Leader()
		for _, n := range c.running() {
			if n != first {
				_, err := first.Control("transfer", fmt.Sprint("n", n.Number()))
				c.must(err)
			}
		}
		away.Start()
		time.Sleep(time.Minute)
		for _, n := range c.running() {
			if s := n.db.Status(); s.Snapshots.Chunks != 0 || s.Raft.Applied != s.Raft.Commit {
				c.Errorf("%v has sent a snapshot, or lags: %+v", n, s)
			}
		}
		wantShortLogs("after the return")

		away = missEntries()
		free.Store(diskSize / 8)
		time.Sleep(5 * time.Second)
		wantShortLogs("on a short disk")
		free.Store(diskSize)
		away.Start()
	})
}
