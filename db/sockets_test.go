package db_test

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// Clients use the node's Unix socket if they know its data directory and want its address, and otherwise TCP. Only the
// user of the process may open the socket. The socket of a process that was killed is replaced.
func TestUnixSocket(t *testing.T) {
	machine.NeedsUnix(t, "the mode of a socket")
	dir, elsewhere := t.TempDir(), filepath.Join(t.TempDir(), "admin.pem")
	path := filepath.Join(dir, driver.SocketFile)
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	stale.SetUnlinkOnClose(false)
	if err := stale.Close(); err != nil {
		t.Fatal(err)
	}
	n := openNode(t, dir)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket has the mode %v, %v", info, err)
	}
	content, err := os.ReadFile(filepath.Join(dir, "admin.pem"))
	if err != nil {
		t.Fatal(err)
	}
	write(t, elsewhere, string(content))
	_, port, _ := net.SplitHostPort(n.Address())
	for _, test := range []struct{ address, credential, from string }{
		{n.Address(), filepath.Join(dir, "admin.pem"), "local"},
		{"localhost:" + port, filepath.Join(dir, "admin.pem"), "local"},
		{n.Address(), elsewhere, "127.0.0.1:"},
	} {
		c, err := connect(t, test.address, test.credential)
		noError(t, err)
		list, err := rowsOf(c.Control(t.Context(), "sessions"))
		own := slices.IndexFunc(list, func(s string) bool { return strings.Contains(s, "running") }) // earlier ones may not have ended yet
		if err != nil || own < 0 || !strings.Contains(list[own], test.from) {
			t.Errorf("the session with %s and %s is %v, %v; want one from %s", test.address, test.credential, list, err, test.from)
		}
		c.Close()
	}
	other := openNode(t, t.TempDir())
	if c, err := connect(t, other.Address(), filepath.Join(dir, "admin.pem")); err == nil {
		t.Errorf("a client of another node is connected with node %v", c.Node())
	}
}

// If the path of the Unix socket is too long, the node logs it, and clients use TCP.
func TestLongSocketPath(t *testing.T) {
	logged, err := os.Create(filepath.Join(t.TempDir(), "log"))
	noError(t, err)
	t.Cleanup(func() { noError(t, logged.Close()) })
	dir := filepath.Join(t.TempDir(), strings.Repeat("long", 30))
	n := openWith(t, db.Config{Data: dir, Logger: slog.New(slog.NewTextHandler(logged, nil))})
	log, err := os.ReadFile(logged.Name())
	noError(t, err)
	if strings.Count(string(log), "its path has more than 107 bytes") != 1 {
		t.Error("the node does not explain why it has no Unix socket")
	}
	expect(t, open(t, n, dir), driver.Request{SQL: "select 1"}, "[[1]]")
}

// Open detects a port that is in use before it creates anything in the directory.
func TestBusyPort(t *testing.T) {
	n := openNode(t, t.TempDir())
	dir := t.TempDir()
	_, err := db.Open(t.Context(), db.Config{Data: dir, Listen: n.Address()})
	if err == nil || !strings.Contains(err.Error(), n.Address()) {
		t.Fatalf("a busy port gives %v", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) > 1 {
		t.Errorf("the directory contains %v, %v", entries, err)
	}
}

// Open detects a TCP port that is in use although the UDP port is free.
func TestBusyTCPPort(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	_, err = db.Open(t.Context(), db.Config{Data: t.TempDir(), Listen: other.Addr().String()})
	for _, want := range []string{"listening on " + other.Addr().String() + " (TCP)", "choose another --listen, or stop the process"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a busy TCP port gives %v, want %q", err, want)
		}
	}
}

// A node keeps its relative data directory when the program changes its working directory.
func TestChangedWorkingDirectory(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	n := openNode(t, "data")
	t.Chdir(t.TempDir())
	noError(t, n.CreateDatabase(t.Context(), "shop"))
	expect(t, open(t, n, filepath.Join(dir, "data")), driver.Request{SQL: "select 1"}, "[[1]]")
	if entries, err := os.ReadDir("."); err != nil || len(entries) > 0 {
		t.Errorf("the new working directory contains %v, %v", entries, err)
	}
}
