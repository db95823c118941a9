package process

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/transport/identity"
)

// TestMistakes proves that each mistake results in a clear error and the right exit code.
func TestMistakes(t *testing.T) {
	t.Parallel()
	n1 := New(t, "n1").Start()
	other := New(t, "other").Start()
	cred := AdminOf(n1)
	token := readFile(t, filepath.Join(n1.Data, "join-token"))
	wrong := []byte(strings.TrimSpace(token))
	wrong[len(wrong)/2] ^= 1 // a typo in the secret
	mixed := t.TempDir()
	harness.Must(t, os.WriteFile(filepath.Join(mixed, "admin.pem"), []byte("x"), 0o600))
	noFile, busyPort := "stat late", "in use"
	if runtime.GOOS == "windows" {
		noFile, busyPort = " late: ", "bind: "
	}
	for _, c := range []struct {
		mistake string
		args    []string
		code    int
		says    string
	}{
		{"bad SQL", []string{"sql", n1.Address, "--cred", cred, "-c", "selec 1"}, 1, `near "selec": syntax error`},
		{"unknown column", []string{"sql", n1.Address, "--cred", cred, "-c", "select nme from sqlite_schema"}, 1, "no such column: nme"},
		{"unknown flag", []string{"--jion", "127.0.0.1:1"}, 2, "--join"},
		{"unknown command", []string{"nodse"}, 2, "nodes"},
		{"only a port as an address", []string{"--data", "d", "--listen", "4001"}, 2, "HOST:PORT"},
		{"all addresses without advertise", []string{"--data", "d", "--listen", "0.0.0.0:0"}, 2, "--advertise"},
		{"join without token", []string{"--data", "d", "--listen", "127.0.0.1:0", "--join", n1.Address}, 2, "token"},
		{"mistyped token", []string{"--data", "d", "--listen", "127.0.0.1:0", "--join", n1.Address, "--token", string(wrong)}, 2, "token"},
		{"token of another cluster", []string{"--data", "d", "--listen", "127.0.0.1:0", "--join", other.Address, "--token", strings.TrimSpace(token)}, 1, "another cluster"},
		{"missing secret", []string{"--data", "d", "--listen", "127.0.0.1:0", "--join-secret", "@late"}, 1, "open late"},
		{"missing key", []string{"--data", "d", "--archive", "file:///a", "--archive-key", "@late"}, 1, "open late"},
		{"missing certificate", []string{"--data", t.TempDir(), "--listen", "127.0.0.1:0", "--http-cert", "late", "--http-key", "late"}, 1, noFile},
		{"certificate without key", []string{"--data", t.TempDir(), "--listen", "127.0.0.1:0", "--http-cert", "late"}, 2, "needs its key"},
		{"busy port", []string{"--data", "d", "--listen", n1.Address}, 1, busyPort},
		{"data directory in use", []string{"--data", n1.Data, "--listen", "127.0.0.1:0"}, 1, "in use by another rsqld"},
		{"no data directory", []string{"--data", mixed, "--listen", "127.0.0.1:0"}, 1, "no node.json"},
		{"no listener", []string{"sql", launch.Address(t), "--cred", cred, "-c", "select 1"}, 2, "no process listens"},
		{"no credential", []string{"sql", n1.Address, "-c", "select 1"}, 2, "--cred"},
		{"credential of another cluster", []string{"sql", n1.Address, "--cred", AdminOf(other), "-c", "select 1"}, 2, "cluster"},
	} {
		t.Run(c.mistake, func(t *testing.T) {
			out, code := Run(t, "", c.args...)
			if code != c.code || !strings.Contains(out, c.says) {
				t.Errorf("%v exits with %d and prints\n%s\nwant exit code %d and %q", c.args, code, out, c.code, c.says)
			}
			if strings.Contains(out, "goroutine ") {
				t.Errorf("the program crashed:\n%s", out)
			}
		})
	}
}

// TestDirectoryOfAnotherCluster proves that a node refuses a log or a database of another node.
func TestDirectoryOfAnotherCluster(t *testing.T) {
	t.Parallel()
	a, b := New(t, "a").Start(), New(t, "b").Start()
	a.Stop()
	b.Stop()
	for _, part := range []string{"wal", "db", "tls"} {
		t.Run(part, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "mixed")
			harness.Must(t, os.CopyFS(dir, os.DirFS(a.Data)))
			harness.Must(t, os.RemoveAll(filepath.Join(dir, part)))
			harness.Must(t, os.CopyFS(filepath.Join(dir, part), os.DirFS(filepath.Join(b.Data, part))))
			out, code := Run(t, "", "--data", dir, "--listen", "127.0.0.1:0", "--http", "off")
			if code != 1 || !strings.Contains(out, "cluster") {
				t.Errorf("a directory with another cluster's %s exits with %d and prints\n%s", part, code, out)
			}
		})
	}
}

// TestGarbage proves that random packets and unauthorized clients do not affect writes or the term, and cost little
// memory. `make garbage` runs the long version. The test does not run in parallel with others, because their load would
// affect the results.
func TestGarbage(t *testing.T) {
	long(t)
	t.Parallel()
	duration := 3 * time.Second
	if text := os.Getenv("RSQLD_GARBAGE"); text != "" {
		var err error
		if duration, err = time.ParseDuration(text); err != nil {
			t.Fatal(err)
		}
	}
	nodes := Trio(t)
	leader := LeaderOf(t, nodes...)
	before, resident := TermOf(t, leader), Memory(t, leader, "VmRSS")
	w := startWriters(t, 2, leader)
	// Each write takes about 1 KiB until the caches are full, so fast writers alone would exceed the limit.
	w.pace.Store(time.NewTicker(5 * time.Millisecond))
	w.awaitAcks(100)
	sent := throwGarbage(t, duration, nodes...)
	knockAsStranger(t, leader)
	w.awaitAcks(100)
	w.finish()
	if failed := w.next.Load() - w.acked.total(); failed != 0 {
		t.Errorf("%d of %d writes failed during the attack", failed, w.next.Load())
	}
	if after := TermOf(t, leader); after != before {
		t.Errorf("the term changed from %d to %d", before, after)
	}
	grown := (Memory(t, leader, "VmRSS") - resident) << 10
	t.Logf("garbage: %d packets in %v, %d writes, memory of the leader grew by %d KiB", sent, duration, w.acked.total(), grown>>10)
	if grown > 50<<20 {
		t.Errorf("memory grew by %d MiB", grown>>20)
	}
}

// knockAsStranger connects with a certificate of another cluster and joins with an unknown token. The node must refuse
// both and log them.
func knockAsStranger(t *testing.T, node *Process) {
	t.Helper()
	stranger := New(t, "stranger").Start()
	config := node.Config()
	config.Credential = AdminOf(stranger)
	if err := harness.WithConn(t.Context(), config, func(*driver.Conn) error { return nil }); err == nil {
		t.Error("a stranger's certificate was accepted")
	}
	known, err := identity.ParseToken(strings.TrimSpace(readFile(t, filepath.Join(adminDir(node), "join-token"))))
	if err != nil {
		t.Fatal(err)
	}
	ca, err := identity.LoadCredential(AdminOf(node))
	if err != nil {
		t.Fatal(err)
	}
	invented := identity.NewToken(ca.CA) // the right cluster with an unknown secret
	if invented.String() == known.String() {
		t.Fatal("two tokens are equal")
	}
	out, code := Run(t, "", "--data", filepath.Join(t.TempDir(), "d"), "--listen", "127.0.0.1:0", "--join", node.Address, "--token", invented.String())
	if code != 1 || !strings.Contains(out, "token") {
		t.Errorf("a node with an unknown token exits with %d and prints\n%s", code, out)
	}
	for _, line := range []string{"refused a connection", "refused a join"} {
		node.eventually("to log \""+line+"\"", func(context.Context) error {
			if !strings.Contains(node.Logs.String(), line) {
				return errors.New("the line is missing")
			}
			return nil
		})
	}
}

func adminDir(p *Process) string { return filepath.Dir(AdminOf(p)) }

// garbagePackets is the number of packets that each node gets every 10 ms.
const garbagePackets = 50

// throwGarbage sends random packets to all nodes for a duration, from a new address every 10 ms.
func throwGarbage(t *testing.T, duration time.Duration, nodes ...*Process) (sent int) {
	t.Helper()
	packets := garbage(64)
	turns := time.NewTicker(10 * time.Millisecond)
	defer turns.Stop()
	for end := time.Now().Add(duration); time.Now().Before(end); <-turns.C {
		for _, p := range nodes {
			conn, err := net.Dial("udp", p.Address)
			if err != nil {
				t.Fatal(err)
			}
			for i := range garbagePackets {
				if _, err := conn.Write(packets[(sent+i)%len(packets)]); err == nil {
					sent++
				}
			}
			conn.Close()
		}
	}
	return sent
}

// garbage returns random packets of 64 to 1250 bytes. Every second one begins like an initial packet of QUIC version 1.
func garbage(count int) (packets [][]byte) {
	chance := rand.New(rand.NewPCG(1, 1))
	for i := range count {
		packet := make([]byte, 64+chance.IntN(1250-64))
		for at := range packet {
			packet[at] = byte(chance.Uint32())
		}
		if i%2 == 0 {
			copy(packet, []byte{0xc3, 0, 0, 0, 1, 8})
		}
		packets = append(packets, packet)
	}
	return packets
}
