package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
)

// A node that was stopped during a restore applies it after its restart. The restored content is durable on all nodes.
func TestRestoreWhileDown(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	down := except(nodes, leaderOf(t, nodes...))[0]
	down.kill()
	others := except(nodes, down)
	others[1].restore(numberedFile(t, 1, 4))
	others[0].exec("insert into t values(1, 'after')")
	down.start()
	down.eventuallyValue("1 41", "select group_concat(distinct number) || ' ' || count(*) from t")
	verified(t, nodes...)

	nodes[0].restore(numberedFile(t, 2, 4))
	killAll(nodes)
	startAll(nodes)
	for _, p := range nodes {
		p.eventuallyValue("2 40", "select group_concat(distinct number) || ' ' || count(*) from t")
	}
	verified(t, nodes...)
}

// restoreAt restores a file on a node of a cluster in this process.
func restoreAt(ctx context.Context, c *testcluster.Cluster, node int, prepared []byte, args []string) error {
	return withConn(ctx, nodeConfig(c, node), func(conn *driver.Conn) error {
		_, err := control(ctx, conn, "upload", append(args, "0", string(prepared))...)
		if err == nil {
			_, err = control(ctx, conn, "restore", args...)
		}
		return err
	})
}

// prepareSmall prepares a file that fits into one piece.
func prepareSmall(t *testing.T, source string) (prepared []byte, args []string) {
	t.Helper()
	r, err := db.PrepareRestore(t.Context(), source, filepath.Join(t.TempDir(), "prepared"))
	if err != nil {
		t.Fatal(err)
	}
	prepared, err = os.ReadFile(r.Path)
	if err != nil || len(prepared) > db.MaxUploadPiece {
		t.Fatal(len(prepared), err)
	}
	return prepared, []string{fmt.Sprintf("%x", r.SHA256), fmt.Sprint(r.Size)}
}

// A node that was stopped during a restore gets a snapshot if the logs no longer contain the entry. A restore without a
// quorum fails.
func TestRestoreBySnapshot(t *testing.T) {
	t.Parallel()
	c := startWith(t, patience, shortLog(3), t.Output())
	ctx := timeout(t, 2*patience)
	leader := awaitLeader(t, ctx, c)
	away, other := leader%3+1, (leader+1)%3+1
	mustAsk(t, ctx, c, leader, "create table t(id integer primary key, b)")
	sameContent(t, c, leader, 1, 2, 3)
	must(t, c.Kill(away))
	prepared, args := prepareSmall(t, numberedFile(t, 7, 0))
	must(t, c.Kill(other))
	if err := restoreAt(ctx, c, leader, prepared, args); !errors.Is(err, driver.ErrNoQuorum) {
		t.Errorf("without a quorum: %v", err)
	}
	must(t, c.Restart(ctx, other))
	leader = awaitLeader(t, ctx, c, leader, other)
	if err := restoreAt(ctx, c, other, prepared, args); err != nil {
		t.Fatal(err)
	}
	index := c.Node(leader).Status().Raft.Applied
	mustAsk(t, ctx, c, leader, "drop table t; create table t(id integer primary key, b)")
	fill(t, ctx, c, leader, index, largeRow)
	must(t, c.Restart(ctx, away))
	sameContent(t, c, leader, 1, 2, 3)
	if first := c.Node(away).Status().Raft.First; first <= index {
		t.Errorf("the log of the stopped node begins at %d: it got no snapshot", first)
	}
}
