package db_test

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/control"
)

// The first node has no Join. After the loss of its disk it refuses to found a second cluster, at each attempt.
func TestEmptyFirstNodeFoundsNoSecondCluster(t *testing.T) {
	t.Parallel()
	config := db.Config{Data: filepath.Join(t.TempDir(), "n1"), Listen: freeAddress(t)}
	first, err := db.Open(t.Context(), config)
	noError(t, err)
	joining := db.Config{Data: t.TempDir(), Join: []string{first.Address()}, Token: "@" + first.JoinToken()}
	other := openWith(t, joining)
	noError(t, errors.Join(first.Abort(t.Context()), os.RemoveAll(config.Data)))
	for range 2 {
		second, err := db.Open(t.Context(), config)
		if err == nil {
			closeNode(t, second)
		}
		if !errors.Is(err, db.ErrUsage) || !strings.Contains(err.Error(), "--join "+other.Address()) {
			t.Fatalf("the node starts with %v", err)
		}
		if _, err := os.Stat(filepath.Join(config.Data, "admin.pem")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the credential of a cluster that was not founded: %v", err)
		}
	}
}

// A first node that has not heard the others when it started is not ready once they dial it, also after a restart,
// until an operator accepts the new cluster.
func TestDialledFounderIsNotReady(t *testing.T) {
	t.Parallel()
	config := db.Config{Data: filepath.Join(t.TempDir(), "n1"), Listen: freeAddress(t)}
	first, err := db.Open(t.Context(), config)
	noError(t, err)
	joining := db.Config{
		Data: t.TempDir(), Listen: freeAddress(t), Join: []string{first.Address()}, Token: "@" + first.JoinToken(),
	}
	other, err := db.Open(t.Context(), joining)
	noError(t, err)
	noError(t, errors.Join(other.Abort(t.Context()), first.Abort(t.Context()), os.RemoveAll(config.Data)))
	second, err := db.Open(t.Context(), config)
	noError(t, err)
	mustRun(t, open(t, second, config.Data), "create table t(x)")
	noError(t, second.Ready(t.Context(), time.Minute))

	joining.Token = ""
	other, err = db.Open(t.Context(), joining)
	noError(t, err)
	awaitRefusal := func(n *db.Node) {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			err := n.Ready(t.Context(), time.Minute)
			if err != nil && strings.Contains(err.Error(), "--join "+other.Address()) {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("the founder's readiness is %v", err)
			}
		}
	}
	awaitRefusal(second)
	closeNode(t, other)
	closeNode(t, second)
	second, err = db.Open(t.Context(), config)
	noError(t, err)
	t.Cleanup(func() { closeNode(t, second) })
	awaitRefusal(second)

	conn := open(t, second, config.Data)
	admin := control.New(conn.Control)
	incidents, err := admin.Incidents(t.Context())
	if err != nil || len(incidents) != 1 || incidents[0].Kind != "other_cluster" {
		t.Fatalf("the incidents are %+v, %v", incidents, err)
	}
	_, err = admin.Acknowledge(t.Context(), incidents[0].ID)
	noError(t, err)
	mustRun(t, conn, "insert into t values(1)")
	noError(t, second.Ready(t.Context(), time.Minute))
}

// A path that no shell has expanded founds no cluster, but a directory that has such a name opens.
func TestUnexpandedDataDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, data := range []string{"'db'", `"db"`, "~/db", "$HOME/db", "%APPDATA%"} {
		n, err := db.Open(t.Context(), db.Config{Data: data, Listen: "127.0.0.1:0"})
		if err == nil {
			closeNode(t, n)
		}
		if left, _ := os.ReadDir("."); !errors.Is(err, db.ErrUsage) || len(left) > 0 {
			t.Fatalf("%s: %v, and it leaves %v", data, err, left)
		}
	}
	closeNode(t, openNode(t, "./~db"))
	closeNode(t, openNode(t, "~db"))
}

// The nodes of rsqld demo and of tests get their sockets from the program, and begin without listening.
func TestFounderWithProvidedSocketDoesNotListen(t *testing.T) {
	t.Parallel()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	noError(t, err)
	_, err = conn.WriteTo([]byte("stray"), conn.LocalAddr())
	noError(t, err)
	n, err := db.Open(t.Context(), db.Machine{PacketConn: conn}.Apply(db.Config{Data: t.TempDir()}))
	noError(t, err)
	closeNode(t, n)
}
