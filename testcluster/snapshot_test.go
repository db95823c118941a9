package testcluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// A node that was stopped until the logs no longer contain its next entry gets a snapshot and then follows the log,
// also after another restart. A new node gets one too and becomes a voter. The logs of all nodes remain short.
func TestSnapshotHealsAnAbsence(t *testing.T) {
	t.Parallel()
	c := harness.StartWith(t, harness.Patience, harness.ShortLog(3), t.Output())
	ctx := harness.Timeout(t, 2*harness.Patience)
	leader := harness.AwaitLeader(t, ctx, c)
	away := leader%3 + 1
	harness.MustAsk(t, ctx, c, leader, "create table t(id integer primary key, b)")
	harness.SameContent(t, c, leader, 1, 2, 3)
	before := c.Node(away).Status().Raft.Last.Index
	harness.Must(t, c.Kill(away))
	harness.Fill(t, ctx, c, leader, before+1, harness.LargeRow)
	harness.Must(t, c.Restart(ctx, away))
	harness.SameContent(t, c, leader, 1, 2, 3)
	if first := c.Node(away).Status().Raft.First; first <= before+1 {
		t.Errorf("the log of the stopped node begins at %d: it got no snapshot", first)
	}
	harness.MustAsk(t, ctx, c, away, "insert into t(b) values('after')")
	harness.SameContent(t, c, leader, 1, 2, 3)
	harness.Must(t, errors.Join(c.Kill(away), c.Restart(ctx, away)))
	harness.SameContent(t, c, leader, 1, 2, 3)

	conn, err := testcluster.NewNetwork(7).PacketConn(1)
	if err != nil {
		t.Fatal(err)
	}
	late, err := db.Open(ctx, db.Config{Data: filepath.Join(t.TempDir(), "late"), PacketConn: conn,
		Join: []string{c.Address(leader)}, Token: "@" + filepath.Join(filepath.Dir(c.Credential()), "join-token"),
		Logger: slog.New(slog.NewTextHandler(t.Output(), nil)).With("name", "late")})
	if err != nil {
		t.Fatal(err)
	}
	defer late.Close(ctx)
	harness.Eventually(t, "the new node to be a voter and to have all entries", func(context.Context) error {
		status := c.Node(leader).Status().Raft
		own := late.Status().Raft
		if !status.Configuration.Voter(late.ID()) || own.Applied < status.Commit {
			return fmt.Errorf("it has applied %d of %d, the configuration is %v", own.Applied, status.Commit, status.Configuration)
		}
		return nil
	})
	if first := late.Status().Raft.First; first <= before+1 {
		t.Errorf("the log of the new node begins at %d: it got no snapshot", first)
	}
	for i := 1; i <= 3; i++ {
		if size := logBytes(t, c, i); size > 4<<20 {
			t.Errorf("the log of node %d has %d bytes", i, size)
		}
	}
}

func logBytes(t *testing.T, c *testcluster.Cluster, i int) (size int64) {
	t.Helper()
	dir := filepath.Join(harness.DataDir(c, i), "wal")
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		file, err := entry.Info()
		if err != nil {
			continue // it was removed by a compaction
		}
		size += file.Size()
	}
	return size
}

// spoil overwrites the root page of a table in the database of a stopped node.
func spoil(t *testing.T, c *testcluster.Cluster, i int, table string) {
	t.Helper()
	path := filepath.Join(harness.DataDir(c, i), "db", "1", "main.sqlite")
	conn, err := sqlite.Open(path, sqlite.CheckpointOptions())
	if err != nil {
		t.Fatal(err)
	}
	stmt, err := conn.Internal("select rootpage from sqlite_schema where name = '" + table + "'")
	if err != nil {
		t.Fatal(err)
	}
	if found, err := stmt.Step(); err != nil || !found {
		t.Fatalf("%s does not exist: %v", table, err)
	}
	page := stmt.ColumnInt64(0)
	stmt.Release()
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt(bytes.Repeat([]byte{0xa5}, 4096), (page-1)*4096)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

// startDamaged starts a cluster in which the table t of a follower is damaged.
func startDamaged(t *testing.T, ctx context.Context) (c *testcluster.Cluster, leader, sick int) {
	t.Helper()
	c = harness.StartWith(t, harness.Patience, harness.ShortLog(3), t.Output())
	leader = harness.AwaitLeader(t, ctx, c)
	sick = leader%3 + 1
	harness.MustAsk(t, ctx, c, leader, "create table t(id integer primary key, b)")
	harness.MustAsk(t, ctx, c, leader, "insert into t(b) values('before')")
	harness.SameContent(t, c, leader, 1, 2, 3)
	harness.Must(t, c.Stop(ctx, sick))
	spoil(t, c, sick, "t")
	harness.Must(t, c.Restart(ctx, sick))
	return c, leader, sick
}

// A node with a damaged database stops applying entries, gets a snapshot from another member, and continues. Writes are
// not affected, whether or not its log contains the damaged rows.
func TestDamagedDatabaseIsReplaced(t *testing.T) {
	ctx := harness.Timeout(t, 2*harness.Patience)
	c, leader, sick := startDamaged(t, ctx)
	for i := range 20 {
		harness.MustAsk(t, ctx, c, leader, fmt.Sprintf("insert into t(b) values('row %d')", i))
	}
	harness.SameContent(t, c, leader, 1, 2, 3)
	if found, err := harness.Ask(ctx, c, sick, driver.LevelLocal, "pragma integrity_check"); err != nil || fmt.Sprint(found) != "[[ok]]" {
		t.Errorf("integrity check: %v, %v", found, err)
	}
	harness.Eventually(t, "the node to be ready", func(context.Context) error { return c.Node(sick).Status().Unfit })
}

// A node that detects damage during a read is not ready, and gets a snapshot.
func TestDamageFoundByAReadIsReplaced(t *testing.T) {
	ctx := harness.Timeout(t, 2*harness.Patience)
	c, leader, sick := startDamaged(t, ctx)
	if rows, err := harness.Ask(ctx, c, sick, driver.LevelLocal, "select b from t"); err == nil {
		t.Fatalf("reading a damaged table returns %v", rows)
	}
	if err := c.Node(sick).Status().Unfit; err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("the status of the damaged node is %v", err)
	}
	harness.Eventually(t, "the node to have a new database", func(context.Context) error { return c.Node(sick).Status().Unfit })
	harness.SameContent(t, c, leader, 1, 2, 3)
}
