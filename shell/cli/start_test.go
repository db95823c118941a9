package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/raft"
)

// fakeNode is a node that does nothing.
type fakeNode struct {
	httpapi.Node // nil, because these tests send no HTTP requests
	done         chan struct{}
	err          error
	token        string               // result of JoinToken
	closed       chan context.Context // receives the context of each Close, which returns when release is closed
	free         chan struct{}
}

func newFakeNode() *fakeNode {
	return &fakeNode{done: make(chan struct{}), closed: make(chan context.Context, 1), free: make(chan struct{})}
}

func (n *fakeNode) ID() raft.ID                           { return 1 }
func (n *fakeNode) Name() string                          { return "n1" }
func (n *fakeNode) Address() string                       { return "127.0.0.1:4001" }
func (n *fakeNode) Cluster() [16]byte                     { return [16]byte{0xab} }
func (n *fakeNode) Done() <-chan struct{}                 { return n.done }
func (n *fakeNode) Err() error                            { return n.err }
func (n *fakeNode) HTTPListener() net.Listener            { return &silentListener{closed: make(chan struct{})} }
func (*fakeNode) AddHealthCheck(func() []control.Warning) {}

func (n *fakeNode) SetHTTPAddress(string)         {}
func (n *fakeNode) Certificate() *tls.Certificate { return nil }
func (n *fakeNode) JoinToken() string             { return n.token }
func (n *fakeNode) Members() []db.Member {
	return []db.Member{{ID: 1, Name: "n1", Address: "127.0.0.1:4001"}}
}
func (n *fakeNode) Close(ctx context.Context) error {
	n.closed <- ctx
	<-n.free
	return nil
}

// starting runs start in a synctest bubble and returns when it is blocked.
func starting(n node, err error) (w *world, code <-chan int) {
	w = newWorld("--data", "d")
	w.open = func(context.Context, db.Config) (node, error) { return n, err }
	return w, w.background()
}

// TestStartStop proves that start prints how to connect and how to add a node, and that the first signal closes the
// node.
func TestStartStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode()
		close(n.free)
		w, code := starting(n, nil)
		mustContain(t, w.out.String(),
			"rsqld "+db.Version, "node n1 (id 1) of cluster ab00", "listening on 127.0.0.1:4001, data in d",
			"open a shell: rsqld sql --data d\n",
			"rsqld user add admin1 --role admin --data d --output "+word(filepath.Join("d", "admin.pem")))
		w.signal(os.Interrupt) <- os.Interrupt
		if got := <-code; got != 0 {
			t.Errorf("a signal ends it with %d", got)
		}
		if ctx := <-n.closed; ctx.Err() == nil {
			if _, bounded := ctx.Deadline(); !bounded {
				t.Error("closing has no deadline")
			}
		}
		if said := w.err.String(); strings.Contains(said, "WARN") || strings.Contains(said, "ERROR") {
			t.Errorf("a good run says\n%s", said)
		}
	})
}

// TestStartSecondSignal proves that a second signal ends the program immediately.
func TestStartSecondSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode()
		w, code := starting(n, nil)
		w.signal(os.Interrupt) <- os.Interrupt
		<-n.closed
		w.signal(os.Interrupt) <- os.Interrupt
		if got := <-w.exits; got != 130 {
			t.Errorf("the program exits with %d", got)
		}
		<-code
		close(n.free)
	})
}

func TestSecondHangupLetsNodeClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode()
		w, code := starting(n, nil)
		w.signal(syscall.SIGHUP) <- syscall.SIGHUP
		<-n.closed
		w.signal(syscall.SIGHUP) <- syscall.SIGHUP
		synctest.Wait()
		close(n.free)
		if got := <-code; got != 129 {
			t.Errorf("the program exits with %d", got)
		}
	})
}

func TestLimitsOfFeedAreNamed(t *testing.T) {
	for flag, says := range map[string]string{
		"--changes-max-bytes=4MiB": "--changes-max-bytes 4194304: give 64MiB or more",
		"--changes-clients=-1":     "--changes-clients may not be negative",
	} {
		withNodes(`start --listen 127.0.0.1:0 --data "`+t.TempDir()+`" `+flag).expect(t, exitUsage, "", says)
	}
}

// TestStartFails proves that start returns an error with the reason if the node stops by itself. A node that was removed
// has its own exit code.
func TestStartFails(t *testing.T) {
	for _, c := range []struct {
		err  error
		code int
		says string
	}{
		{errors.New("the disk is gone"), 1, "rsqld: the disk is gone"},
		{fmt.Errorf("%w (as of index 7)", db.ErrRemoved), 3, "removed from the cluster"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newFakeNode()
			close(n.free)
			w, code := starting(n, nil)
			n.err = c.err
			close(n.done)
			if got := <-code; got != c.code || !strings.Contains(w.err.String(), c.says) {
				t.Errorf("it ends with %d and says %q, want %d and %q", got, w.err.String(), c.code, c.says)
			}
		})
	}
}

// TestStartRefused proves the exit codes if a node cannot be opened.
func TestStartRefused(t *testing.T) {
	for _, c := range []struct {
		err  error
		code int
		says string
	}{
		{fmt.Errorf("%w: no token", db.ErrUsage), 2, "rsqld: no token\n"},
		{errors.New("the port is in use"), 1, "rsqld: the port is in use\n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, code := starting(nil, c.err)
			if got := <-code; got != c.code || w.err.String() != c.says {
				t.Errorf("it ends with %d and says %q, want %d and %q", got, w.err.String(), c.code, c.says)
			}
		})
	}
}

// TestStartInterrupted proves that a signal ends a start that takes long.
func TestStartInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.open = func(ctx context.Context, _ db.Config) (node, error) { <-ctx.Done(); return nil, ctx.Err() }
		code := w.background()
		w.signal(os.Interrupt) <- os.Interrupt
		if got := <-code; got != 130 {
			t.Errorf("it ends with %d", got)
		}
	})
}

// TestAnnounceFiles proves that the printed commands contain existing files.
func TestAnnounceFiles(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, dir, "admin.pem", "")
	var out bytes.Buffer
	n := newFakeNode()
	n.token = filepath.Join(dir, "join-token")
	announce(&out, &servedNode{node: n}, db.Config{Data: dir}, "")
	mustContain(t, out.String(), "rsqld sql 127.0.0.1:4001 --cred "+word(filepath.Join(dir, "admin.pem")),
		"rsqld --data n2 --listen 127.0.0.1:4002 --join 127.0.0.1:4001 --join-token "+word("@"+n.token))
}

// TestNextNode proves which directory and address are suggested for another node: unused ones, and none if a member is on
// another machine.
func TestNextNode(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("n4", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ members, data, address string }{
		{"127.0.0.1:4001", "n2", "127.0.0.1:4002"},
		{"127.0.0.1:4003 127.0.0.1:4001", "n3", "127.0.0.1:4004"},
		{"127.0.0.1:1 127.0.0.1:2 127.0.0.1:3", "n5", "127.0.0.1:4"},
		{"localhost:65535", "n2", "localhost:1"},
		{"[::1]:4001", "n2", "[::1]:4002"},
		{"127.0.0.1:4001 db1.example.com:4001", "", ""},
		{"10.0.0.1:7", "", ""},
	} {
		var members []db.Member
		for i, address := range strings.Fields(c.members) {
			members = append(members, db.Member{ID: raft.ID(i + 1), Address: address})
		}
		if data, address := nextNode(members); data != c.data || address != c.address {
			t.Errorf("beside %s it is %q at %q, want %q at %q", c.members, data, address, c.data, c.address)
		}
	}
}

// TestWord proves that a printed path is one argument for a shell.
func TestWord(t *testing.T) {
	for in, want := range map[string]string{"/var/lib/rsqld-1": "/var/lib/rsqld-1", "my data": "'my data'", "it's": `'it'\''s'`, "": "''", "~": "'~'"} {
		if got := word(in); got != want {
			t.Errorf("%q becomes %s, want %s", in, got, want)
		}
	}
}

// TestJSONLog proves that all output of start is JSON with --log-format json, also warnings and the last error.
func TestJSONLog(t *testing.T) {
	for _, c := range []struct {
		args []string
		err  error
		code int
		says string
	}{
		{[]string{"--join-token", "secret"}, errors.New("the port is in use"), 1, "the port is in use"},
		{nil, fmt.Errorf("%w: no token", db.ErrUsage), 2, "no token"},
		{[]string{"--set", "x"}, nil, 2, "KEY=VALUE"},
	} {
		w := newWorld(append(c.args, "--log-format", "json")...)
		w.open = func(context.Context, db.Config) (node, error) { return nil, c.err }
		if code := w.run(); code != c.code || w.out.String() != "" || !strings.Contains(w.err.String(), c.says) {
			t.Errorf("%q exits with %d and prints %q and %q", c.args, code, w.out.String(), w.err.String())
		}
		for line := range strings.SplitSeq(strings.TrimSpace(w.err.String()), "\n") {
			if !json.Valid([]byte(line)) {
				t.Errorf("%q prints %q", c.args, line)
			}
		}
	}
}

func TestOpenErrorSuggestsOwner(t *testing.T) {
	for cause, want := range map[error]bool{
		&os.PathError{Op: "open", Path: "LOCK", Err: os.ErrPermission}: true,
		&os.PathError{Op: "open", Path: "LOCK", Err: os.ErrNotExist}:   false,
		&net.OpError{Op: "listen", Err: os.ErrPermission}:              false,
	} {
		err := openError(fmt.Errorf("starting: %w", cause))
		if !errors.Is(err, cause) || strings.Contains(err.Error(), "change their owner") != want {
			t.Errorf("got %v, want the hint: %v", err, want)
		}
	}
}

// The banner of a learner names its role, and no command that needs the keys of a voter.
func TestLearnerBanner(t *testing.T) {
	var banner strings.Builder
	announce(&banner, &servedNode{node: newFakeNode()}, db.Config{Data: "d", Learner: true}, "")
	mustContain(t, banner.String(), "a learner:", "open a shell: rsqld sql 127.0.0.1:4001\n")
	if strings.Contains(banner.String(), "--data") {
		t.Errorf("the banner is\n%s", &banner)
	}
}
