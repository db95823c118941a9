package whole

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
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
