package nodes_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// node is a node that a test talks to: a [db.Node] on real sockets, or a member of a cluster.
type node interface {
	ID() raft.ID
	Address() string
	Status() db.Status
}

// awaitRaft waits until the published status of a node satisfies a condition.
func awaitRaft(t testing.TB, n node, what string, holds func(raft.Status) bool) {
	t.Helper()
	eventually(t, what, func() error {
		if s := n.Status().Raft; !holds(s) {
			return fmt.Errorf("the status of node %d is %+v", n.ID(), s)
		}
		return nil
	})
}

// openNode founds a cluster of one node in dir. It returns when the node has applied its first entries.
func openNode(t testing.TB, dir string) *db.Node {
	t.Helper()
	n := openWith(t, db.Config{Data: dir})
	awaitFounded(t, n)
	return n
}

// awaitFounded waits until the only voter of a cluster leads and has applied its log.
func awaitFounded(t testing.TB, n node) {
	t.Helper()
	awaitRaft(t, n, "waiting for the founding entries", func(s raft.Status) bool {
		return s.Leader == n.ID() && s.Applied >= s.Last.Index
	})
}

// openWith opens a node and closes it at the end of the test. By default it listens on a free address.
func openWith(t testing.TB, config db.Config) *db.Node {
	t.Helper()
	n, err := tryOpen(t, config)
	if err != nil {
		t.Fatal(err)
	}
	if len(config.Join) > 0 { // a client would wait only briefly for the node to catch up
		eventually(t, "the node to be ready", func() error { return n.Ready(t.Context(), patience) })
	}
	return n
}

// tryOpen is openWith for a node that may fail to open.
func tryOpen(t testing.TB, config db.Config) (*db.Node, error) {
	t.Helper()
	if config.Listen == "" {
		config.Listen = launch.Address(t)
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	n, err := db.Open(ctx, config)
	if err == nil {
		t.Cleanup(func() { closeNode(t, n) })
	}
	return n, err
}

func closeNode(t testing.TB, n *db.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := n.Close(ctx); err != nil {
		t.Errorf("closing node %d: %v", n.ID(), err)
	}
}

// embedded opens a node, and a pool of sessions in its process.
func embedded(t *testing.T) *sql.DB {
	pool := sql.OpenDB(openNode(t, t.TempDir()).Connector())
	t.Cleanup(func() { pool.Close() })
	return pool
}
