package process

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// A node starts, logs and stops while both output streams are a pipe that is full, or that loses its reader.
func TestUnreadOutput(t *testing.T) {
	for format, closes := range map[string]bool{"text": false, "json": true} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			path := t.TempDir() + "/pipe"
			harness.Must(t, syscall.Mkfifo(path, 0o600))
			pipe, err := os.OpenFile(path, os.O_RDWR, 0)
			harness.Must(t, err)
			defer pipe.Close()
			size, err := unix.FcntlInt(pipe.Fd(), unix.F_GETPIPE_SZ, 0)
			harness.Must(t, err)
			_, err = pipe.Write(make([]byte, size))
			harness.Must(t, err)

			p := New(t, "n1", "--log-format", format)
			p.wrapper = []string{"sh", "-c", `exec "$@" >"$0" 2>&1`, path}
			p.Start()
			if closes {
				harness.Must(t, pipe.Close())
			}
			p.Exec("create table audited(a)")
			if code := p.Stop(); code != 0 {
				t.Errorf("the exit code is %d", code)
			}
		})
	}
}

// Connections of all kinds and many databases leave the node the descriptors for its files.
func TestFewDescriptors(t *testing.T) {
	const limit = 256
	p := New(t, "n1", "--http=").LimitDescriptors(limit).Start()
	names := CreateDatabases(t, p.Config(), 40)
	leaking, err := driver.NewConnector(driver.Config{
		Addresses: []string{p.Address}, Token: p.NewUser("app", "write"), OwnConnections: limit})
	harness.Must(t, err)
	defer leaking.Close()
	for i := 0; i < limit && err == nil; i++ {
		var conn *driver.Conn
		if conn, err = leaking.Open(t.Context()); err == nil {
			defer conn.Close()
		}
	}
	if err == nil || !strings.Contains(err.Error(), "(limit connections)") {
		t.Errorf("the last session: %v", err)
	}
	for range limit {
		conn, err := net.Dial("tcp", p.Address)
		harness.Must(t, err)
		defer conn.Close()
		fmt.Fprint(conn, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
	}
	for _, name := range names {
		p.In(name).Exec("create table t as select '" + strings.Repeat("x", 20_000) + "' a")
		p.In(name).EventuallyValue(int64(20_000), "select length(a) from t")
	}
	for _, name := range names {
		connector, failed := driver.NewConnector(p.In(name).Config())
		harness.Must(t, failed)
		defer connector.Close()
		conn, failed := connector.Open(t.Context())
		harness.Must(t, failed)
		defer conn.Close()
		if _, err = conn.ExecContext(t.Context(), "begin immediate; delete from t", nil); err != nil {
			break
		}
	}
	if err == nil || !strings.Contains(err.Error(), "(limit locked_databases)") {
		t.Errorf("the last transaction: %v", err)
	}
	log := p.Logs.String()
	if strings.Contains(log, "too many open files") || !strings.Contains(log, "open files is low") {
		t.Error("the node has run out of descriptors, or has not warned")
	}
}
