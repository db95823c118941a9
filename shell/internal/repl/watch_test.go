package repl

import (
	"bytes"
	"context"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// countingClient counts administrative commands and statements. It answers leader and a SELECT; all others fail.
type countingClient struct {
	*fakeClient
	runs int
}

func newCounting() *countingClient {
	c := &countingClient{fakeClient: newFake()}
	c.answers["control leader"] = &answer{columns: []driver.Column{{Name: "id"}}, rows: [][]any{{int64(1)}}}
	c.answers["control nodes"] = c.answers["control leader"]
	c.answers["select 'it''s  '"] = c.answers["control leader"]
	return c
}

func (c *countingClient) Execute(ctx context.Context, request driver.Request) (Results, error) {
	c.runs++
	return c.fakeClient.Execute(ctx, request)
}

func (c *countingClient) Control(ctx context.Context, verb string, args ...string) (Results, error) {
	c.runs++
	return c.fakeClient.Control(ctx, verb, args...)
}

// TestWatch proves that a command or a statement is repeated the given number of times with the pause between, or until Ctrl-C, and
// that a failure ends .watch in a script but not on a terminal.
func TestWatch(t *testing.T) {
	for _, test := range []struct {
		line     string
		terminal bool
		runs     int
		took     time.Duration
		says     string
	}{
		{".watch 0.5 3 .leader", false, 3, time.Second, ""},
		{".watch 2 2", true, 2, 2 * time.Second, ""},
		{".watch .leader", false, 0, 0, "give the number of runs"},
		{".watch 1 2 select 'it''s  '", false, 2, time.Second, ""},
		{".watch 0.01 3 .leader", false, 0, 0, "the pause must be from 0.1 seconds to a day"},
		{".watch 1 2.5 .leader", false, 0, 0, "2.5 is not a number of runs"},
		{".watch 1 2 .watch", false, 0, 0, "cannot be repeated"},
		{".watch 1 2 .laeder", false, 0, 0, "did you mean .leader?"},
		{".watch 1 2 .leader x", false, 0, 0, "usage: .leader"},
		{".watch 1 3 .remove 9", false, 1, 0, "has no answer to"},
		{".watch 1 3 .remove 9", true, 3, 2 * time.Second, "has no answer to"},
	} {
		synctest.Test(t, func(t *testing.T) {
			fake := newCounting()
			var out bytes.Buffer
			shell := newShell(t, Options{Client: fake, Stdout: &out, Stderr: &out, Terminal: test.terminal})
			begun := time.Now()
			err := runScript(t, shell, test.line)
			if fake.runs != test.runs || time.Since(begun) != test.took {
				t.Errorf("%q ran %d times in %v; want %d runs in %v", test.line, fake.runs, time.Since(begun), test.runs, test.took)
			}
			if test.says != "" && !strings.Contains(out.String(), test.says) || (test.says == "") != (err == nil) && !test.terminal {
				t.Errorf("%q: %v, and says %q, want %q", test.line, err, out.String(), test.says)
			}
		})
	}
}

// TestWatchInterrupted proves that Ctrl-C ends an endless .watch.
func TestWatchInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, interrupts := newCounting(), make(chan os.Signal, 1)
		var out bytes.Buffer
		shell := newShell(t, Options{Client: fake, Stdout: &out, Stderr: &out, Terminal: true, Interrupts: interrupts})
		time.AfterFunc(3500*time.Millisecond, func() { interrupts <- os.Interrupt })
		begun := time.Now()
		err := runScript(t, shell, ".watch .leader")
		if exitCode(err) != 130 || fake.runs != 4 || time.Since(begun) != 3500*time.Millisecond {
			t.Errorf("it ended with %v after %v and %d runs", err, time.Since(begun), fake.runs)
		}
	})
}
