package db_test

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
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
