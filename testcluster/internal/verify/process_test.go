//go:build verify

package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// patience ends a wait or a command that would never end.
const patience = 3 * time.Minute

// await returns when a condition holds.
func await(t *testing.T, what string, condition func() error) {
	t.Helper()
	limit := time.Now().Add(patience)
	for err := condition(); err != nil; err = condition() {
		if time.Now().After(limit) {
			t.Fatalf("waiting for %s: %v", what, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// try runs a program in a directory, and returns its standard output.
func try(dir, program string, args ...string) (string, error) {
	return tryWith(dir, nil, program, args...)
}

// tryWith runs a program with an environment of its own, or with that of the test if it is nil.
func tryWith(dir string, environment []string, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var stderr strings.Builder
	command := exec.CommandContext(ctx, program, args...)
	command.Dir, command.Env, command.Stderr = dir, environment, &stderr
	command.WaitDelay = patience // the children of a killed script may keep its output open
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s %.200q: %w: %s", program, args, err, &stderr)
	}
	return string(out), err
}

func freeAddress(t *testing.T) string {
	t.Helper()
	address, err := release.FreeAddress()
	check(t, err)
	return address
}

// process is a program in the background. It ends with its test at the latest.
type process struct {
	command *exec.Cmd
	input   io.Closer
	log     string
	ended   chan struct{}
	err     error // valid after ended is closed
}

func spawn(t *testing.T, dir string, variables []string, program string, args ...string) *process {
	t.Helper()
	p := &process{command: exec.Command(program, args...), log: filepath.Join(t.TempDir(), "log"), ended: make(chan struct{})}
	log, err := os.Create(p.log)
	check(t, err)
	p.command.Dir, p.command.Env, p.command.Stdout, p.command.Stderr = dir, append(os.Environ(), variables...), log, log
	p.input, err = p.command.StdinPipe()
	check(t, err)
	check(t, errors.Join(p.command.Start(), log.Close()))
	go func() {
		p.err = p.command.Wait()
		close(p.ended)
	}()
	t.Cleanup(func() {
		if p.kill(t); t.Failed() {
			output := p.output(t)
			t.Logf("the output of %v ends with:\n%s", p.command.Args, output[max(0, len(output)-2000):])
		}
	})
	return p
}

func (p *process) output(t *testing.T) string {
	t.Helper()
	return readFile(t, p.log)
}

// mustRun ends the test if the process has ended.
func (p *process) mustRun(t *testing.T) {
	t.Helper()
	select {
	case <-p.ended:
		t.Fatalf("%v has ended: %v", p.command.Args, p.err)
	default:
	}
}

// wait waits for a successful end.
func (p *process) wait(t *testing.T) {
	t.Helper()
	select {
	case <-p.ended:
		check(t, p.err)
	case <-time.After(patience):
		t.Fatalf("%v does not end", p.command.Args)
	}
}

func (p *process) stop(t *testing.T) {
	t.Helper()
	check(t, p.command.Process.Signal(syscall.SIGTERM))
	p.wait(t)
}

func (p *process) kill(t *testing.T) {
	t.Helper()
	if err := p.command.Process.Kill(); !errors.Is(err, os.ErrProcessDone) {
		check(t, err)
	}
	<-p.ended
}
