package harness

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster"
)

// Tamper changes rows in the database file in the data directory of a stopped node.
func Tamper(t *testing.T, data, sql string) {
	t.Helper()
	databases, err := filepath.Glob(filepath.Join(data, "db", "*", "main.sqlite"))
	if err != nil || len(databases) != 1 {
		t.Fatalf("%v, %v", databases, err)
	}
	conn, err := sqlite.Open(databases[0], sqlite.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(conn.Exec(sql), conn.Close()); err != nil {
		t.Fatal(err)
	}
}

// ShortLog returns the configuration of a cluster whose nodes keep short logs.
func ShortLog(nodes int) testcluster.Config {
	return testcluster.Config{Nodes: nodes, LogSegmentBytes: 256 << 10, LogKeepBytes: 256 << 10, LogMaxBytes: 4 << 20}
}

// LargeRow is a write that fills the log quickly.
var LargeRow = "insert into t(b) values('" + strings.Repeat("text ", 8<<10) + "')"

// Fill repeats a write until the logs of all running nodes begin after an index.
func Fill(t *testing.T, ctx context.Context, c *testcluster.Cluster, by int, upTo raft.Index, sql string) {
	t.Helper()
	for short := false; !short; {
		MustAsk(t, ctx, c, by, sql)
		short = true
		for i := 1; i <= c.Size(); i++ {
			if node := c.Node(i); node != nil {
				short = short && node.Status().Raft.First > upTo
			}
		}
	}
}

// SameContent waits until all nodes have the same rows.
func SameContent(t *testing.T, c *testcluster.Cluster, leader int, nodes ...int) {
	t.Helper()
	const sql = "select count(*) || ' ' || sum(length(b)) || ' ' || max(id) from t"
	rows, err := Ask(t.Context(), c, leader, "strong", sql)
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range nodes {
		Eventually(t, fmt.Sprintf("node %d to have all rows", i), func(ctx context.Context) error {
			return Want(ctx, c, i, sql, fmt.Sprint(rows[0][0]))
		})
	}
}
