package db_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// A node founds a cluster, executes writes and reads at every level, and has all data after a restart.
func TestSingleNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	n := openNode(t, dir)
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(x, y text)")
	expect(t, conn, driver.Request{SQL: "insert into t values(?, ?), (2, 'b') returning x", Args: []any{1, "a"}}, "[[1] [2]]")
	for _, level := range []driver.Level{driver.LevelLocal, driver.LevelSession, driver.LevelLinearizable, driver.LevelStrong} {
		expect(t, conn, driver.Request{SQL: "select x, y from t order by x", Level: level}, "[[1 a] [2 b]]")
	}
	closeNode(t, n)
	again := openNode(t, dir)
	if again.ID() != n.ID() || again.Cluster() != n.Cluster() || again.Name() != "data" {
		t.Errorf("after a restart the node is %d %q of cluster %x, but it was %d of %x", again.ID(), again.Name(), again.Cluster(), n.ID(), n.Cluster())
	}
	expect(t, open(t, again, dir), driver.Request{SQL: "select x, y from t order by x", Level: driver.LevelStrong}, "[[1 a] [2 b]]")
}

// If Open fails, it releases the lock, the port and Machine.PacketConn.
func TestOpenErrorsReleaseEverything(t *testing.T) {
	founded, other := filepath.Join(t.TempDir(), "founded"), filepath.Join(t.TempDir(), "other")
	closeNode(t, openNode(t, founded))
	closeNode(t, openNode(t, other))
	for _, test := range []struct {
		name  string
		spoil func(t *testing.T, dir string)
		set   func(*db.Config)
		says  string
	}{
		{"settings", nil, func(c *db.Config) { c.Settings = map[string]string{"sql.nonsense": "1"} }, "there is no such setting"},
		{"negative", nil, func(c *db.Config) { c.MaxStatements = -1 }, "none may be negative"},
		{"election timeout", nil, func(c *db.Config) { c.ElectionTimeout = time.Millisecond }, "use a value from 50ms to 1m0s"},
		{"name", nil, func(c *db.Config) { c.Name = strings.Repeat("n", 2000) }, "too long"},
		{"dialled port", nil, func(c *db.Config) { c.Advertise = "127.0.0.1:0" }, "port 0"},
		{"directory", func(t *testing.T, dir string) { write(t, dir, "") }, nil, syscall.ENOTDIR.Error()},
		{"identity", func(t *testing.T, dir string) { copyDir(t, dir, founded); remove(t, dir, "tls") }, nil, "certificate"},
		{"database", func(t *testing.T, dir string) {
			copyDir(t, dir, founded)
			remove(t, dir, "db")
			copyDir(t, filepath.Join(dir, "db"), filepath.Join(other, "db"))
		}, nil, "mixes two nodes"},
		{"log", func(t *testing.T, dir string) { copyDir(t, dir, founded); remove(t, dir, "wal") }, nil, "log"},
		{"newer", func(t *testing.T, dir string) {
			copyDir(t, dir, founded)
			write(t, filepath.Join(dir, "node.json"), `{"format": 4}`)
		}, nil, "has format 4, but this rsqld supports formats up to 3"},
		{"damaged", func(t *testing.T, dir string) {
			copyDir(t, dir, founded)
			write(t, filepath.Join(dir, "node.json"), `{}`)
		}, nil, "names no format"},
		{"no node.json", func(t *testing.T, dir string) { copyDir(t, dir, founded); remove(t, dir, "node.json") }, nil, "no node.json"},
		{"token", nil, func(c *db.Config) { c.Join = []string{"127.0.0.1:1"} }, "needs a token"},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			if test.spoil != nil {
				test.spoil(t, dir)
			}
			conn, err := net.ListenPacket("udp", freeAddress(t))
			if err != nil {
				t.Fatal(err)
			}
			config := db.Machine{PacketConn: conn}.Apply(db.Config{Data: dir})
			if test.set != nil {
				test.set(&config)
			}
			if _, err := db.Open(t.Context(), config); err == nil || !strings.Contains(err.Error(), test.says) {
				t.Fatalf("Open fails with %v, want %q", err, test.says)
			}
			if _, err := conn.WriteTo([]byte("x"), conn.LocalAddr()); !errors.Is(err, net.ErrClosed) {
				t.Errorf("the connection is still open: writing to it: %v", err)
			}
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
			closeNode(t, openWith(t, db.Config{Data: dir, Listen: conn.LocalAddr().String()}))
		})
	}
}

// Open removes the files of an incomplete initialization and creates a new node.
func TestTorso(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"wal/x.wal", "tls/ca.key", "db/current", "admin.pem", "node.json.new"} {
		write(t, filepath.Join(dir, name), "half")
	}
	n := openNode(t, dir)
	expect(t, open(t, n, dir), driver.Request{SQL: "select 1"}, "[[1]]")
}

func write(t *testing.T, name, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func remove(t *testing.T, dir, part string) {
	t.Helper()
	if err := os.RemoveAll(filepath.Join(dir, part)); err != nil {
		t.Fatal(err)
	}
}

func copyDir(t *testing.T, to, from string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(fmt.Errorf("copying %s: %w", from, err))
	}
}
