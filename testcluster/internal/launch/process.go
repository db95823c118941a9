package launch

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Patience ends a wait or a command that hangs.
const Patience = 3 * time.Minute

// Process is a program that was started.
type Process struct {
	// Log receives the standard output and the standard error, unless the command sends them elsewhere.
	Log Log

	command *exec.Cmd
	ended   chan struct{}
	err     error // valid after ended is closed
}

// Start starts a command in the background.
func Start(command *exec.Cmd) (*Process, error) {
	p := &Process{command: command, ended: make(chan struct{})}
	if command.Stdout == nil {
		command.Stdout = &p.Log
	}
	if command.Stderr == nil {
		command.Stderr = &p.Log
	}
	command.WaitDelay = Patience // the children of a killed script may keep its output open
	if err := command.Start(); err != nil {
		return nil, err
	}
	go func() {
		p.err = command.Wait()
		close(p.ended)
	}()
	return p, nil
}

// Spawn starts a command that ends with the test at the latest. If the test fails, it shows the end of the log.
func Spawn(t *testing.T, command *exec.Cmd) *Process {
	t.Helper()
	p, err := Start(command)
	check(t, err)
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("the output of %v ends with:\n%s", p, Tail(p.Log.String(), 20))
		}
	})
	return p
}

// Output runs a command to its end, and returns its standard output. An error contains the standard error.
func Output(command *exec.Cmd) (string, error) {
	var output strings.Builder
	command.Stdout = &output
	p, err := Start(command)
	if err != nil {
		return "", err
	}
	if err = p.Wait(); err != nil {
		err = fmt.Errorf("%v: %w: %s", p, err, &p.Log)
	}
	return output.String(), err
}

func (p *Process) String() string {
	return fmt.Sprintf("%s %.200q", filepath.Base(p.command.Path), p.command.Args[1:])
}

// PID returns the ID of the process.
func (p *Process) PID() int { return p.command.Process.Pid }

// Ended returns a channel that is closed when the process has ended and its output is complete.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// State returns how the process has ended, or nil while it runs.
func (p *Process) State() *os.ProcessState {
	select {
	case <-p.ended:
		return p.command.ProcessState
	default:
		return nil
	}
}

// Signal sends a signal. Windows can only kill.
func (p *Process) Signal(signal os.Signal) error { return p.command.Process.Signal(signal) }

// Wait waits for the end of the process, and returns nil if it was successful. It kills a process that hangs.
func (p *Process) Wait() error {
	select {
	case <-p.ended:
		return p.err
	case <-time.After(Patience):
		p.Kill()
		return fmt.Errorf("the process was killed after %v", Patience)
	}
}

// Stop sends SIGTERM, and requires a successful end.
func (p *Process) Stop(t *testing.T) {
	t.Helper()
	check(t, errors.Join(p.Signal(syscall.SIGTERM), p.Wait()))
}

// Kill ends the process as kill -9 does, and waits for that.
func (p *Process) Kill() {
	_ = p.command.Process.Kill() // fails only if the process has ended
	<-p.ended
}

// Await returns when a condition holds. The test fails if the process ends before that.
func (p *Process) Await(t *testing.T, what string, condition func() error) {
	t.Helper()
	Await(t, what, func() error {
		if state := p.State(); state != nil {
			t.Fatalf("waiting for %s: %v has ended: %v", what, p, state)
		}
		return condition()
	})
}

// Await returns when a condition holds.
func Await(t *testing.T, what string, condition func() error) {
	t.Helper()
	limit := time.Now().Add(Patience)
	for err := condition(); err != nil; err = condition() {
		if time.Now().After(limit) {
			t.Fatalf("waiting for %s: %v", what, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
