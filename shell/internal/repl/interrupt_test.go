package repl

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// TestInterruptScript proves that Ctrl-C ends the running statement and the script, with exit code 130. During .read it
// ends both scripts.
func TestInterruptScript(t *testing.T) {
	const statements = "select sleep; select 1;"
	inner := writeFile(t, t.TempDir(), "inner.sql", statements)
	for _, script := range []string{statements, ".read '" + inner + "'\nselect 2;"} {
		fake, interrupts := newFake(), make(chan os.Signal, 1)
		fake.answers["select sleep"] = &answer{block: true}
		fake.onExecute = func(context.Context, driver.Request) error { interrupts <- os.Interrupt; return nil }
		var out bytes.Buffer
		shell := newShell(t, Options{Client: fake, Stdout: &out, Stderr: &out, Interrupts: interrupts, KeepGoing: true})
		if err := runScript(t, shell, script); exitCode(err) != 130 || len(fake.seen) != 1 || out.String() != "interrupted\n" {
			t.Errorf("%q ends with %v after %q and says %q", script, err, fake.seen, out.String())
		}
	}
}

// TestInterruptWaiting proves that Ctrl-C ends a script that waits for its next line.
func TestInterruptWaiting(t *testing.T) {
	interrupts := make(chan os.Signal, 1)
	shell := newShell(t, Options{Client: newFake(), Interrupts: interrupts})
	input, writer := io.Pipe()
	defer writer.Close()
	interrupts <- os.Interrupt
	err := shell.Script(t.Context(), "", input)
	if exitCode(err) != 130 {
		t.Errorf("the script ends with %v", err)
	}
}

// TestInterruptTwice proves that a second Ctrl-C calls Abort if the statement has not ended after the first one.
func TestInterruptTwice(t *testing.T) {
	fake, interrupts, aborted := newFake(), make(chan os.Signal, 2), make(chan struct{})
	fake.onExecute = func(ctx context.Context, _ driver.Request) error { // does not end with its context
		interrupts <- os.Interrupt
		interrupts <- os.Interrupt
		<-aborted
		return ctx.Err()
	}
	shell := newShell(t, Options{Client: fake, Interrupts: interrupts,
		Abort: func() { close(aborted) }})
	err := runScript(t, shell, "select 1;")
	if exitCode(err) != 130 {
		t.Errorf("the script ends with %v", err)
	}
}

// TestInterruptAtPrompt proves that the shell returns to its prompt after Ctrl-C during a statement, and that it
// reports an unknown outcome.
func TestInterruptAtPrompt(t *testing.T) {
	fake, interrupts := newFake(), make(chan os.Signal, 1)
	fake.answers["select 1"] = &answer{columns: []driver.Column{{Name: "x"}}, rows: [][]any{{int64(1)}}}
	fake.onExecute = func(ctx context.Context, request driver.Request) error {
		if !strings.HasPrefix(request.SQL, "insert") {
			return nil
		}
		interrupts <- os.Interrupt
		<-ctx.Done()
		return fmt.Errorf("writing: %w", &driver.Error{Class: driver.ClassOutcomeUnknown, Message: "outcome not known", Offset: -1})
	}
	out := &transcript{}
	shell := newShell(t, Options{Client: fake, Stdout: out, Stderr: out, Interrupts: interrupts, Mode: "csv"})
	editor := &typist{lines: []string{"insert into t values(1); select 2;", "select 1;", "^D"}, out: out}
	if err := shell.Interact(t.Context(), editor); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"error: outcome not known", "hint: the write may have been executed", "interrupted\n", "x\n1\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
	if len(fake.seen) != 2 {
		t.Errorf("after Ctrl-C the rest of the line ran: %q", fake.seen)
	}
}

// TestInterruptRows proves that after Ctrl-C the shell prints no further rows, even if they have arrived.
func TestInterruptRows(t *testing.T) {
	for _, mode := range []string{"csv", "box"} {
		fake, interrupts, out := newFake(), make(chan os.Signal, 1), &transcript{}
		fake.answers["select n"] = &answer{columns: []driver.Column{{Name: "n"}}, rows: [][]any{{int64(1)}, {int64(2)}, {int64(3)}}}
		late := &lateClient{fake, interrupts}
		shell := newShell(t, Options{Client: late, Stdout: out, Stderr: out, Interrupts: interrupts, Mode: mode})
		if err := shell.Interact(t.Context(), &typist{lines: []string{"select n;", "^D"}, out: out}); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), "interrupted\n") || strings.Contains(out.String(), "3") {
			t.Errorf("mode %s prints %s", mode, out)
		}
	}
}

// lateClient is interrupted before the last row of a result.
type lateClient struct {
	*fakeClient
	interrupts chan<- os.Signal
}

func (l *lateClient) Execute(ctx context.Context, request driver.Request) (Results, error) {
	results, err := l.fakeClient.Execute(ctx, request)
	return &lateResults{results.(*fakeResults), ctx, l.interrupts}, err
}

type lateResults struct {
	*fakeResults
	ctx        context.Context
	interrupts chan<- os.Signal
}

func (l *lateResults) Next() bool {
	if l.at == len(l.rows)-2 {
		l.interrupts <- os.Interrupt
		<-l.ctx.Done()
	}
	return l.fakeResults.Next()
}
