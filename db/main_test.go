package db_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience limits each wait of a test. It is much longer than any of them takes.
const patience = 20 * time.Second

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openNode opens the only node of a cluster in dir.
func openNode(t testing.TB, dir string) *db.Node {
	t.Helper()
	return openWith(t, db.Config{Data: dir})
}

// openWith returns a node that is ready, and closes it at the end of the test. By default it listens on a free address.
func openWith(t testing.TB, config db.Config) *db.Node {
	t.Helper()
	config.Listen = cmp.Or(config.Listen, freeAddress(t))
	config.Logger = cmp.Or(config.Logger, slog.New(slog.NewTextHandler(t.Output(), nil)))
	n, err := db.Open(t.Context(), config)
	noError(t, err)
	t.Cleanup(func() { closeNode(t, n) })
	for end := time.Now().Add(patience); n.Ready(t.Context(), patience) != nil; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the node is not ready: %v", n.Ready(t.Context(), patience))
		}
	}
	return n
}

func freeAddress(t testing.TB) string {
	t.Helper()
	address, err := testcluster.FreeAddress()
	noError(t, err)
	return address.String()
}

func closeNode(t testing.TB, n *db.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := n.Close(ctx); err != nil {
		t.Errorf("closing node %d: %v", n.ID(), err)
	}
}

// connect opens a session through a socket.
func connect(t testing.TB, address, credential string) (*driver.Conn, error) {
	t.Helper()
	connector, err := driver.NewConnector(driver.Config{Addresses: []string{address}, Credential: credential})
	noError(t, err)
	t.Cleanup(func() { connector.Close() })
	conn, err := connector.Open(t.Context())
	if err == nil {
		t.Cleanup(func() { noError(t, conn.Close()) })
	}
	return conn, err
}

// open opens a session of the first administrator of the node in dir.
func open(t testing.TB, n *db.Node, dir string) *driver.Conn {
	t.Helper()
	conn, err := connect(t, n.Address(), filepath.Join(dir, "admin.pem"))
	noError(t, err)
	return conn
}

// rowsOf returns a line for each row of an answer.
func rowsOf(results *driver.Results, err error) (rows []string, _ error) {
	if err != nil {
		return nil, err
	}
	for results.NextResult() {
		for results.Next() {
			rows = append(rows, fmt.Sprint(results.Row()))
		}
	}
	return rows, errors.Join(results.Err(), results.Close())
}

// expect executes a request and compares its rows.
func expect(t testing.TB, conn *driver.Conn, request driver.Request, want string) {
	t.Helper()
	if got, err := rowsOf(conn.Execute(t.Context(), request)); err != nil || fmt.Sprint(got) != want {
		t.Fatalf("%q answers %v, %v; want %s", request.SQL, got, err, want)
	}
}

func mustRun(t testing.TB, conn *driver.Conn, sql string) {
	t.Helper()
	expect(t, conn, driver.Request{SQL: sql}, "[]")
}
