package testcluster_test

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// load creates a database of several MiB and returns its size.
func load(c *whole.Cluster, rows int) (size int64) {
	c.Helper()
	c.Leader().Exec("create table t(id integer primary key, b)")
	c.Leader().Exec(`insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < ?)
		select i, randomblob(4000) from n`, rows)
	return c.Leader().DB().Status().DBBytes
}

// outgrow executes writes without an effect until the logs of all running nodes begin after an index.
func outgrow(c *whole.Cluster, upTo raft.Index) {
	c.Helper()
	fill(c, upTo, "insert into t(b) select 1 where length('"+strings.Repeat("text ", 16<<10)+"') < 0")
}

// sent returns the number of bytes of snapshots that a node has sent.
func sent(n *whole.Node) int64 { return n.DB().Status().Snapshots.Content }

// awaitInstalled waits until a node has applied all committed entries and has the leader's content. No part of a snapshot
// may remain on its disk.
func awaitInstalled(c *whole.Cluster, n *whole.Node) {
	c.Helper()
	commit := status(c.Leader()).Commit
	c.Eventually("node that has caught up", func() bool { return status(n).Applied >= commit })
	sameContent(c)
	noFiles(c, n, "incoming-*")
}

// noFiles checks that a node has no files of snapshots that match a pattern.
func noFiles(c *whole.Cluster, n *whole.Node, pattern string) {
	c.Helper()
	if names, err := filepath.Glob(filepath.Join(n.Dir(), "snapshots", pattern)); err != nil || len(names) != 0 {
		c.Errorf("%v: remaining files %v", err, names)
	}
}

const arrived = `msg="a snapshot has arrived"`

// ofLastSnapshot returns a field of the log line about the last snapshot that has arrived.
func ofLastSnapshot(c *whole.Cluster, field string) int64 {
	c.Helper()
	all := regexp.MustCompile(arrived+` .*\b`+field+`=(\d+)`).FindAllStringSubmatch(c.History.String(), -1)
	if len(all) == 0 {
		c.Fatal("no snapshot has arrived")
	}
	value, err := strconv.ParseInt(all[len(all)-1][1], 10, 64)
	harness.Must(c.T, err)
	return value
}

// A node that was stopped while one row changed receives only the pages that differ.
func TestSnapshotBringsWhatDiffers(t *testing.T) {
	simulate(t, shortLog(3), func(t *testing.T, c *whole.Cluster) {
		size, away := load(c, 3000), c.Follower()
		sameContent(c)
		before := status(away).Last.Index
		away.Kill()
		c.Leader().Exec("update t set b = randomblob(4000) where id = 1500")
		outgrow(c, before+1)
		away.Start()
		awaitInstalled(c, away)
		if total := sent(c.Node(1)) + sent(c.Node(2)) + sent(c.Node(3)); total == 0 || total > size/20 {
			t.Errorf("%d of %d bytes were sent", total, size)
		}
		if own := ofLastSnapshot(c, "own"); own < size/2 {
			t.Errorf("%d of %d bytes came from the node's own database", own, size)
		}
	})
}

// The received parts of a snapshot remain if the receiver or the sender is killed. The receiver uses them after a
// restart, also for a later snapshot of another leader.
func TestSnapshotSurvivesDeaths(t *testing.T) {
	simulate(t, shortLog(3), func(t *testing.T, c *whole.Cluster) {
		size, sender, away := load(c, 3000), c.Leader(), c.Follower()
		away.Kill()
		sender.Exec("update t set b = randomblob(4000)") // so that all rows differ
		outgrow(c, status(sender).Last.Index)
		c.Network.Slow(func(_, to int) bool { return to == away.Number() }, 40*time.Millisecond)
		away.Start()
		c.Eventually("quarter of the snapshot", func() bool { return sent(sender) >= size/4 })
		away.Kill()
		away.Start()
		c.Eventually("half of the snapshot", func() bool { return sent(sender) >= size/2 })
		sender.Kill()
		c.Leader()
		c.Network.Heal()
		sender.Start()
		awaitInstalled(c, away)
		if kept := ofLastSnapshot(c, "kept"); kept < size/8 {
			t.Errorf("%d of %d bytes were kept", kept, size)
		}
	})
}

// Two nodes that join at the same time share one copy of the database and become voters.
func TestTwoJoinersShareASnapshot(t *testing.T) {
	simulate(t, shortLog(1), func(t *testing.T, c *whole.Cluster) {
		load(c, 1000)
		outgrow(c, status(c.Node(1)).Last.Index)
		late := []*whole.Node{c.AddNode(), c.AddNode()}
		for _, n := range late {
			n.Start()
		}
		for _, n := range late {
			awaitVoter(c, n)
		}
		noFiles(c, c.Node(1), "outgoing-*")
		if n := strings.Count(c.History.String(), arrived); n != 2 {
			t.Errorf("%d snapshots have arrived", n)
		}
	})
}
