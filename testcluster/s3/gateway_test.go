package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/archive/s3"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// patience limits each wait of a test. It is much longer than any of them takes.
const patience = time.Minute

// gateway is a process of versitygw, which stores objects as files.
type gateway struct {
	*testing.T
	program, address string
	objects, sidecar string
	process          *launch.Process
}

// startGateway starts versitygw with an empty bucket, and selects it for package db/archive/s3.
func startGateway(t *testing.T) *gateway {
	t.Helper()
	g := &gateway{T: t, objects: t.TempDir(), sidecar: t.TempDir()}
	program, err := exec.Command("go", "tool", "-n", "versitygw").Output() // builds it, unless that was done before
	if err != nil {
		t.Fatalf("building versitygw: %v", err)
	}
	g.program = strings.TrimSpace(string(program))
	g.address = launch.Address(t)
	if err := os.Mkdir(filepath.Join(g.objects, "bucket"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://"+g.address) // no other setting of the machine has precedence
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_SESSION_TOKEN", "")
	t.Setenv("AWS_ACCESS_KEY_ID", "tester")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "not-a-secret")
	t.Setenv("AWS_REGION", "us-east-1")
	t.Cleanup(g.stop)
	g.start()
	return g
}

func (g *gateway) start() {
	g.Helper()
	command := exec.Command(g.program, "--quiet", "--access", "tester", "--secret", "not-a-secret", "--port", g.address,
		"posix", "--sidecar", g.sidecar, g.objects)
	command.Stderr = os.Stderr
	process, err := launch.Start(command)
	if err != nil {
		g.Fatal(err)
	}
	g.process = process
	g.eventually("to connect to versitygw", func() error {
		conn, err := net.Dial("tcp", g.address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// stop ends the gateway as kill -9 does. The objects remain.
func (g *gateway) stop() {
	if g.process != nil {
		g.process.Kill()
		g.process = nil
	}
}

func (g *gateway) store() archive.Store {
	g.Helper()
	store, err := s3.Open("bucket", "some/prefix", s3.Options{})
	if err != nil {
		g.Fatal(err)
	}
	return store
}

// eventually repeats try until it succeeds.
func (g *gateway) eventually(what string, try func() error) {
	g.Helper()
	ctx, cancel := context.WithTimeout(g.Context(), patience)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		err := try()
		if err == nil {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			g.Fatalf("waiting %s: %v", what, err)
		}
	}
}

// TestStore proves that a bucket behaves as archive.Store requires.
func TestStore(t *testing.T) {
	store, ctx := startGateway(t).store(), t.Context()
	if _, err := store.Get(ctx, "a/b"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing object: %v", err)
	}
	for _, name := range []string{"a/b", "a/c/d", "e"} {
		if err := errors.Join(store.Put(ctx, name, []byte(name)), store.Put(ctx, name, []byte("other"))); err != nil {
			t.Fatal(err)
		}
	}
	if content, err := store.Get(ctx, "a/b"); string(content) != "a/b" || err != nil {
		t.Errorf("the content is %q, %v", content, err)
	}
	if err := errors.Join(store.Delete(ctx, "a/b"), store.Delete(ctx, "a/b")); err != nil {
		t.Error(err)
	}
	for prefix, want := range map[string]string{"": "[{a/c/d 5} {e 1}]", "a/": "[{a/c/d 5}]", "x/": "[]"} {
		if found, err := store.List(ctx, prefix); fmt.Sprint(found) != want || err != nil {
			t.Errorf("below %q: %v, %v; want %s", prefix, found, err, want)
		}
	}
}
