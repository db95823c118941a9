package rsqldtest

import (
	"context"
	"database/sql"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/raft/wal"
)

// New returns a new and empty database, which is closed and deleted at the end of the test. Each call returns another
// database, so tests that call New can run in parallel. If the database cannot be created, New ends the test.
func New(t testing.TB) *sql.DB {
	t.Helper()
	return open(t, NewNode(t).Connector())
}

// NewNode is like New, but returns the node, for a test that needs several databases in one cluster.
func NewNode(t testing.TB) *db.Node {
	t.Helper()
	config := db.Machine{LogFiles: durable.Volatile(wal.OS())}.Apply(db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0"})
	node, err := db.Open(t.Context(), config)
	if err != nil {
		t.Fatalf("rsqldtest: opening a database: %v", err)
	}
	t.Cleanup(func() {
		if err := node.Close(context.Background()); err != nil {
			t.Errorf("rsqldtest: closing the database: %v", err)
		}
	})
	return node
}

// NewDatabase creates a database in the cluster of a node, and returns connections to it, which are closed at the end of the
// test. If the database cannot be created, NewDatabase ends the test.
func NewDatabase(t testing.TB, node *db.Node, name string) *sql.DB {
	t.Helper()
	if err := node.CreateDatabase(t.Context(), name); err != nil {
		t.Fatalf("rsqldtest: %v", err)
	}
	connector, err := node.ConnectorWith(driver.Config{Database: name})
	if err != nil {
		t.Fatalf("rsqldtest: %v", err)
	}
	return open(t, connector)
}

func open(t testing.TB, connector *driver.Connector) *sql.DB {
	pool := sql.OpenDB(connector)
	t.Cleanup(func() {
		if err := pool.Close(); err != nil {
			t.Errorf("rsqldtest: closing the connections: %v", err)
		}
	})
	return pool
}
