//go:build mutants

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// tryTest runs the test of package whole that must detect the mutant. It must pass in the program sound.
func (r *runner) tryTest(ctx context.Context, binary, sound string, test []string) (v verdict, err error) {
	failed, err := r.wholeTest(ctx, binary, test)
	switch {
	case ctx.Err() != nil:
		return v, context.Cause(ctx)
	case errors.Is(err, errPanic):
		v.panics++
	case errors.Is(err, context.DeadlineExceeded):
		v.hung++
	case err != nil:
		return v, err
	case !failed:
		v.ran++
	default:
		if failed, err := r.wholeTest(ctx, sound, test); failed || err != nil {
			r.faults.Add(1)
			fmt.Printf("unsound test=%s err=%v\n", test[0], err)
			return v, context.Cause(ctx)
		}
		v.test = test[0]
	}
	return v, nil
}

// errPanic reports that a test ended in a panic.
var errPanic = errors.New("the test ended in a panic")

// wholeTest runs a test of package whole with its flags, and reports whether it failed.
func (r *runner) wholeTest(ctx context.Context, binary string, test []string) (failed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, processTimeout)
	defer cancel()
	args := append([]string{"-test.run", "^" + test[0] + "$", "-test.timeout", "0", "-test.v"}, test[1:]...)
	command := exec.CommandContext(ctx, binary, args...)
	command.Dir = filepath.Join(r.root, "testcluster", "whole")
	out, err := command.CombinedOutput()
	text := string(out)
	switch {
	case ctx.Err() != nil:
		return false, ctx.Err()
	case strings.Contains(text, "\npanic: "):
		return false, errPanic
	case !strings.Contains(text, "=== RUN   "+test[0]):
		return false, fmt.Errorf("package whole has no test %s:\n%s", test[0], text)
	case strings.Contains(text, "--- FAIL"):
		return true, nil
	}
	return false, err
}
