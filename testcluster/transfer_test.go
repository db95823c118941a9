package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// transferCluster is a cluster with a database of several MiB, and the logs of its nodes.
type transferCluster struct {
	*testcluster.Cluster
	t    *testing.T
	ctx  context.Context
	logs harness.SyncBuffer
	size int64
}

func startTransfers(t *testing.T, nodes int) *transferCluster {
	t.Helper()
	ctx := harness.Timeout(t, 2*harness.Patience)
	c := &transferCluster{t: t, ctx: ctx}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(harness.Tail(c.logs.String(), 60))
		}
	})
	c.Cluster = harness.StartWith(t, 2*harness.Patience, harness.ShortLog(nodes), &c.logs)
	leader := c.leader()
	harness.MustAsk(t, ctx, c.Cluster, leader, "create table t(id integer primary key, b)")
	harness.MustAsk(t, ctx, c.Cluster, leader,
		"insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < 3000) select i, randomblob(4000) from n")
	c.size = c.Node(leader).Status().DBBytes
	return c
}

func (c *transferCluster) leader(among ...int) int {
	c.t.Helper()
	return harness.AwaitLeader(c.t, c.ctx, c.Cluster, among...)
}

// outgrow executes writes without an effect until the logs of all running nodes begin after an index.
func (c *transferCluster) outgrow(by int, upTo raft.Index) {
	c.t.Helper()
	text := strings.Repeat("text ", 16<<10)
	harness.Fill(c.t, c.ctx, c.Cluster, by, upTo, "insert into t(b) select 1 where length('"+text+"') < 0")
}

// sent returns the number of bytes of snapshots that all running nodes have sent.
func (c *transferCluster) sent() (bytes int64) {
	for i := 1; i <= c.Size(); i++ {
		if node := c.Node(i); node != nil {
			bytes += node.Status().Snapshots.Content
		}
	}
	return bytes
}

// awaitSender waits until one of two nodes has sent a number of bytes of snapshots. It returns the numbers of that node and
// of the other one. The sender is the leader, which may change.
func (c *transferCluster) awaitSender(bytes int64, a, b int) (sender, other int) {
	c.t.Helper()
	harness.Eventually(c.t, fmt.Sprintf("node %d or %d to send %d bytes", a, b, bytes), func(context.Context) error {
		if c.Node(a).Status().Snapshots.Content < c.Node(b).Status().Snapshots.Content {
			a, b = b, a
		}
		if sent := c.Node(a).Status().Snapshots.Content; sent < bytes {
			return fmt.Errorf("node %d has sent %d", a, sent)
		}
		return nil
	})
	return a, b
}

// awaitInstalled waits until a node has applied all committed entries and has the leader's content. It must have
// received a snapshot.
func (c *transferCluster) awaitInstalled(i, leader int) {
	c.t.Helper()
	commit := c.Node(leader).Status().Raft.Commit
	harness.Eventually(c.t, "the stopped node to catch up", func(context.Context) error {
		if own := c.Node(i).Status().Raft; own.Applied < commit {
			return fmt.Errorf("the node has applied %d of %d", own.Applied, commit)
		}
		return nil
	})
	harness.SameContent(c.t, c.Cluster, leader, i)
	if c.logged("a snapshot has arrived", "index") < 0 {
		c.t.Error("no snapshot has arrived")
	}
}

// noPart checks that no part of a snapshot remains on a node's disk.
func (c *transferCluster) noPart(dir string) {
	c.t.Helper()
	if names, err := filepath.Glob(filepath.Join(dir, "snapshots", "incoming-*")); err != nil || len(names) != 0 {
		c.t.Errorf("%v: remaining files %v", err, names)
	}
}

// logged returns the value of a field in the last log line with a message, or -1.
func (c *transferCluster) logged(message, field string) int64 {
	all := regexp.MustCompile(`msg="`+message+`" .*\b`+field+`=(\d+)`).FindAllStringSubmatch(c.logs.String(), -1)
	if len(all) == 0 {
		return -1
	}
	value, err := strconv.ParseInt(all[len(all)-1][1], 10, 64)
	if err != nil {
		c.t.Fatal(err)
	}
	return value
}

// A node that was stopped while one row changed receives only the pages that differ.
func TestSnapshotBringsWhatDiffers(t *testing.T) {
	t.Parallel()
	c := startTransfers(t, 3)
	leader := c.leader()
	away := leader%3 + 1
	harness.SameContent(t, c.Cluster, leader, 1, 2, 3)
	before := c.Node(away).Status().Raft.Last.Index
	harness.Must(t, c.Kill(away))
	harness.MustAsk(t, c.ctx, c.Cluster, leader, "update t set b = randomblob(4000) where id = 1500")
	c.outgrow(leader, before+1)
	harness.Must(t, c.Restart(c.ctx, away))
	c.awaitInstalled(away, leader)
	if sent := c.sent(); sent == 0 || sent > c.size/20 {
		t.Errorf("%d of %d bytes were sent", sent, c.size)
	}
	if own := c.logged("a snapshot has arrived", "own"); own < c.size/2 {
		t.Errorf("%d of %d bytes came from the node's own database", own, c.size)
	}
	c.noPart(harness.DataDir(c.Cluster, away))
}

// The received parts of a snapshot remain if the receiver or the sender is killed. The receiver uses them after a
// restart, also for a later snapshot of another leader.
func TestSnapshotSurvivesDeaths(t *testing.T) {
	t.Parallel()
	c := startTransfers(t, 3)
	leader := c.leader()
	away := leader%3 + 1
	other := 6 - leader - away
	harness.Must(t, c.Kill(away))
	harness.MustAsk(t, c.ctx, c.Cluster, leader, "update t set b = randomblob(4000)") // so that all rows differ
	c.outgrow(leader, c.Node(leader).Status().Raft.Last.Index)
	harness.Must(t, errors.Join(c.Slow(leader, 40*time.Millisecond), c.Slow(other, 40*time.Millisecond)))
	harness.Must(t, c.Restart(c.ctx, away))
	c.awaitSender(c.size/4, leader, other)
	harness.Must(t, errors.Join(c.Kill(away), c.Restart(c.ctx, away))) // the receiver
	leader, other = c.awaitSender(c.size/2, leader, other)
	harness.Must(t, c.Kill(leader)) // the sender
	next := c.leader(away, other)
	harness.Must(t, errors.Join(c.Slow(leader, 0), c.Slow(other, 0), c.Restart(c.ctx, leader)))
	c.awaitInstalled(away, next)
	if kept := c.logged("a snapshot has arrived", "kept"); kept < c.size/8 {
		t.Errorf("%d of %d bytes were kept", kept, c.size)
	}
	c.noPart(harness.DataDir(c.Cluster, away))
}

// Two nodes that join at the same time share one copy of the database and become voters.
func TestTwoJoinersShareASnapshot(t *testing.T) {
	t.Parallel()
	c := startTransfers(t, 1)
	c.outgrow(1, c.Node(1).Status().Raft.Last.Index)
	network := testcluster.NewNetwork(9)
	late := make([]*db.Node, 2)
	for i := range late {
		conn, err := network.PacketConn(i + 1)
		if err != nil {
			t.Fatal(err)
		}
		late[i], err = db.Open(c.ctx, db.Config{Data: filepath.Join(t.TempDir(), "late"), PacketConn: conn, Join: []string{c.Address(1)},
			Token: "@" + filepath.Join(filepath.Dir(c.Credential()), "join-token"), Logger: slog.New(slog.NewTextHandler(&c.logs, nil))})
		if err != nil {
			t.Fatal(err)
		}
		defer late[i].Close(c.ctx)
	}
	for _, node := range late {
		harness.Eventually(t, "a new node to be a voter and to have all entries", func(context.Context) error {
			status, own := c.Node(1).Status().Raft, node.Status().Raft
			if !status.Configuration.Voter(node.ID()) || own.Applied < status.Commit {
				return fmt.Errorf("the node has applied %d of %d, the configuration is %v", own.Applied, status.Commit, status.Configuration)
			}
			return nil
		})
	}
	if copies, _ := filepath.Glob(filepath.Join(harness.DataDir(c.Cluster, 1), "snapshots", "outgoing-*")); len(copies) != 0 {
		t.Errorf("copies remain: %v", copies)
	}
	if n := strings.Count(c.logs.String(), `msg="a snapshot has arrived"`); n != 2 {
		t.Errorf("%d snapshots have arrived", n)
	}
}
