package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/testcluster"
)

// fakeDemo records the calls of its methods.
type fakeDemo struct {
	nodes  int
	done   []string
	dir    string
	closed bool
}

func (f *fakeDemo) Size() int            { return f.nodes }
func (f *fakeDemo) Address(i int) string { return fmt.Sprintf("127.0.0.1:%d", 5000+i) }
func (f *fakeDemo) Credential() string   { return "demo.pem" }
func (f *fakeDemo) URL() string          { return "http://127.0.0.1:5000" }
func (f *fakeDemo) note(format string, args ...any) error {
	f.done = append(f.done, fmt.Sprintf(format, args...))
	return nil
}
func (f *fakeDemo) Kill(i int) error                       { return f.note("kill %d", i) }
func (f *fakeDemo) Restart(_ context.Context, i int) error { return f.note("restart %d", i) }
func (f *fakeDemo) Partition(groups ...[]int) error        { return f.note("partition %v", groups) }
func (f *fakeDemo) Heal()                                  { f.done = append(f.done, "heal") }
func (f *fakeDemo) Slow(i int, d time.Duration) error      { return f.note("slow %d %v", i, d) }
func (f *fakeDemo) Close() error                           { f.closed = true; return nil }
func (f *fakeDemo) Add(_ context.Context, learner bool) (int, error) {
	f.nodes++
	return f.nodes, f.note("add %v", learner)
}

// State returns the state of a cluster in which node 1 leads and the others follow, unless they were killed.
func (f *fakeDemo) State(i int) testcluster.State {
	for k := len(f.done) - 1; k >= 0; k-- {
		switch f.done[k] {
		case fmt.Sprintf("kill %d", i):
			return testcluster.State{}
		case fmt.Sprintf("restart %d", i):
			k = 0
		}
	}
	role := map[bool]string{true: "leader", false: "follower"}[i == 1]
	return testcluster.State{Role: role, Term: 2, Voters: f.nodes, Last: 9, Applied: 9, ElectionTimeout: 150 * time.Millisecond}
}

func newDemo(args ...string) (*world, *fakeDemo) {
	w, f := newWorld(append([]string{"demo"}, args...)...), &fakeDemo{}
	w.startDemo = func(_ context.Context, nodes, learners int, dir string, logger *slog.Logger) (demoCluster, error) {
		logger.Info("a state change")
		f.nodes, f.dir = nodes+learners, dir
		return f, nil
	}
	return w, f
}

func (f *fakeDemo) gone(t *testing.T) {
	t.Helper()
	if _, err := os.Stat(f.dir); !f.closed || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the demo is closed: %t, its directory: %v", f.closed, err)
	}
}

// TestDemoScript proves that piped SQL runs as a script, and that stdout contains only its rows.
func TestDemoScript(t *testing.T) {
	w, f := newDemo("2", "--learners", "1")
	w.Stdin = strings.NewReader("select 1;\n.demo kill 2\n.demo restart n2\n.demo partition 1 2,3\n.demo heal\n.demo slow 3 200ms\n.demo add\n.demo add learner\nselect 2;")
	w.expect(t, 0, "x\nselect 1;\nx\nselect 2;\n", "")
	if got, want := strings.Join(f.done, ", "), "kill 2, restart 2, partition [[1] [2 3]], heal, slow 3 200ms, add false, add true"; got != want {
		t.Errorf("done is %s, want %s", got, want)
	}
	if want := (target{address: "127.0.0.1:5001,127.0.0.1:5002,127.0.0.1:5003", credential: "demo.pem", isResolved: true}); w.target != want {
		t.Errorf("it connects to %+v", w.target)
	}
	f.gone(t)
	w, f = newDemo()
	w.Stdin = strings.NewReader("select bad;\nselect 2;")
	w.expect(t, 1, "", "error: bad things happen\n")
	f.gone(t)
}

// TestDemoKillMovesOn proves that the session checks its node after a node was killed, and that .demo succeeds even if
// no node is left.
func TestDemoKillMovesOn(t *testing.T) {
	w, _ := newDemo()
	w.Stdin = strings.NewReader(".demo kill 1\n")
	w.expect(t, 0, "", "")
	if w.cluster.pings != 1 {
		t.Errorf("the session was asked %d times", w.cluster.pings)
	}
}

// narrate runs a .demo command and compares a part of the description.
func (f *fakeDemo) narrate(t *testing.T, line string, says ...string) {
	t.Helper()
	var out strings.Builder
	if err := (&narrator{cluster: f, out: &out}).run(t.Context(), strings.Fields(line)); err != nil {
		t.Errorf("%s: %v", line, err)
	}
	mustContain(t, out.String(), says...)
}

// TestDemoNarration proves that each .demo command is followed by a description of Raft's reaction, which is based on
// the state of the nodes.
func TestDemoNarration(t *testing.T) {
	for _, test := range []struct{ line, says string }{
		{"kill 2", "-- n2 was a follower and is dead. n1 remains the leader and keeps the log for it. A write needs 2 of 3 voters.\n"},
		{"partition 1,2 3", "the network is partitioned: 1,2 | 3. Only the side with a majority of the 3 voters"},
		{"partition 1,2 3", "n1 remains the leader, because it is on the side of the majority"},
		{"heal", "all running nodes follow n1 in term 2 and have entry 9"},
		{"slow 1 20ms", "n1 is the leader, and its messages are delayed by 20ms"},
		{"slow 3 20ms", "A write waits for the fastest 2 of 3 voters, and not for n3."},
		{"slow 3 0s", "n3 sends without delay"},
		{"add", "n4 caught up after 0s and became a voter"},
		{"learner", "n4 joined as a learner. It receives the log and answers reads, but has no vote"},
	} {
		(&fakeDemo{nodes: 3}).narrate(t, test.line, test.says)
	}
	synctest.Test(t, func(t *testing.T) {
		f := &fakeDemo{nodes: 3}
		f.narrate(t, "kill 1", "n1 was the leader and is dead", "there is no leader without a majority")
		f.narrate(t, "restart 1", "n1 runs again with its log")
	})
	synctest.Test(t, func(t *testing.T) {
		f := &fakeDemo{nodes: 3}
		f.narrate(t, "kill 2", "n1 remains the leader")
		f.narrate(t, "slow 3 20ms", "So is each write, because a majority needs all 2 voters that run.")
		f.narrate(t, "partition 1,2 3", "there is no leader without a majority")
		f.narrate(t, "slow 1 1s", "longer than the election timeout. The others elect a leader.")
		f.narrate(t, "kill 3", "-- n3 is dead. 1 of 3 voters run, and a majority is 2.\n-- there is no leader without a majority")
	})
	f := &fakeDemo{nodes: maxDemoNodes}
	if err := (&narrator{cluster: f, out: io.Discard}).run(t.Context(), []string{"add"}); err == nil || !strings.Contains(err.Error(), "9 nodes at most") {
		t.Errorf("one node too many is added with %v", err)
	}
}

// TestDemoMistakes proves that each invalid .demo command returns an error with the reason.
func TestDemoMistakes(t *testing.T) {
	for line, want := range map[string]string{
		".demo":                   "usage: .demo kill N",
		".demo kil 1":             `unknown .demo "kil"; did you mean kill?`,
		".demo explode 1":         `unknown .demo "explode"; there are kill, restart`,
		".demo kill":              "usage: .demo kill N",
		".demo kill 4":            `there is no node "4": the nodes are 1 to 3`,
		".demo kill x":            `there is no node "x"`,
		".demo partition 1,2,7 3": `there is no node "7"`,
		".demo partition 1":       "usage: .demo kill N",
		".demo slow 1 quickly":    `"quickly" is no duration`,
		".demo slow 1 -5ms":       `"-5ms" is no duration`,
		".demo heal 1":            "usage: .demo kill N",
		".demo add 1":             "usage: .demo kill N",
	} {
		w, f := newDemo()
		w.Stdin = strings.NewReader(line)
		w.expect(t, 1, "", want)
		if len(f.done) > 0 {
			t.Errorf("%q did %q", line, f.done)
		}
	}
}

// TestDemoWaits proves that without input the demo runs until a signal arrives, and prints how to connect to it.
func TestDemoWaits(t *testing.T) {
	for _, signal := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		synctest.Test(t, func(t *testing.T) {
			w, f := newDemo()
			code := w.background()
			if f.closed || !strings.Contains(w.out.String(), "rsqld sql 127.0.0.1:5001,127.0.0.1:5002,127.0.0.1:5003 --cred demo.pem") {
				t.Errorf("closed %t, stdout %q", f.closed, w.out.String())
			}
			w.signal(signal) <- signal
			if got := <-code; got != 0 {
				t.Errorf("%v ends it with %d", signal, got)
			}
			f.gone(t)
		})
	}
}

// A demo whose input is an open, silent pipe prints its addresses, and a signal ends it.
func TestDemoWithSilentInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := newDemo()
		stdin, more := io.Pipe()
		defer more.Close()
		w.Stdin = stdin
		code := w.background()
		time.Sleep(demoSilence)
		synctest.Wait()
		mustContain(t, w.err.String(), "--cred demo.pem")
		if w.out.String() != "" {
			t.Errorf("the output for rows has %q", w.out.String())
		}
		w.signal(syscall.SIGTERM) <- syscall.SIGTERM
		if got := <-code; got != 0 {
			t.Errorf("it ends with %d", got)
		}
		f.gone(t)
	})
}

// TestDemoInterrupted proves that a signal ends a demo that is still starting.
func TestDemoInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := newDemo()
		w.startDemo = func(ctx context.Context, _, _ int, _ string, _ *slog.Logger) (demoCluster, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		code := w.background()
		w.signal(os.Interrupt) <- os.Interrupt
		if got := <-code; got != 130 {
			t.Errorf("it ends with %d", got)
		}
	})
}

// TestDemoTerminated proves that SIGTERM during a script that waits for input leaves no files.
func TestDemoTerminated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := newDemo()
		stdin, more := io.Pipe()
		w.Stdin = stdin
		code := w.background()
		io.WriteString(more, "select 1;\n")
		synctest.Wait()
		w.signal(syscall.SIGTERM) <- syscall.SIGTERM
		if got := <-w.exits; got != 130 {
			t.Errorf("the program exits with %d", got)
		}
		f.gone(t)
		more.CloseWithError(errors.New("the pipe is closed"))
		<-code
	})
}

// TestDemoStartFails proves that a cluster that does not start returns an error and leaves no files.
func TestDemoStartFails(t *testing.T) {
	w, _ := newDemo()
	var dir string
	w.startDemo = func(_ context.Context, _, _ int, d string, _ *slog.Logger) (demoCluster, error) {
		dir = d
		return nil, errors.New("no sockets left")
	}
	w.expect(t, 1, "", "rsqld demo: starting the demo: no sockets left\n")
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory is left behind: %v", err)
	}
}
