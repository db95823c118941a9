package process

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// Run runs the program and returns its output and exit code.
func Run(t *testing.T, stdin string, args ...string) (output string, code int) {
	t.Helper()
	return RunWithin(t, harness.Patience, stdin, args...)
}

// RunWithin is rsqld with a time limit.
func RunWithin(t *testing.T, patience time.Duration, stdin string, args ...string) (output string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	command := exec.CommandContext(ctx, Binary, args...)
	command.Dir = t.TempDir()
	command.Stdin = strings.NewReader(stdin)
	var out bytes.Buffer
	command.Stdout, command.Stderr = &out, &out
	err := command.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatalf("running %v: %v", args, err)
	}
	if ctx.Err() != nil {
		t.Fatalf("%v did not end within %v:\n%s", args, patience, &out)
	}
	return out.String(), command.ProcessState.ExitCode()
}
