//go:build mutants

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
)

// tryTest runs the test that must detect the mutant.
func (r *runner) tryTest(ctx context.Context, t trial, test []string) (v verdict, err error) {
	failed, err := runTest(ctx, t.mutant, test)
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
		if failed, err := r.soundTest(ctx, t.sound, test); failed || err != nil {
			r.faults.Add(1)
			fmt.Printf("unsound test=%s err=%v\n", test[0], err)
			return v, context.Cause(ctx)
		}
		v.test = test[0]
	}
	return v, nil
}

// soundTest is runTest for a program without an error. Mutants with the same test share one run.
func (r *runner) soundTest(ctx context.Context, p program, test []string) (failed bool, err error) {
	run := sync.OnceValues(func() (bool, error) { return runTest(ctx, p, test) })
	shared, _ := r.soundTests.LoadOrStore(fmt.Sprint(p, test), run)
	return shared.(func() (bool, error))()
}

// errPanic reports that a test ended in a panic.
var errPanic = errors.New("the test ended in a panic")

// runTest runs a test with its flags, and reports whether it failed.
func runTest(ctx context.Context, p program, test []string) (failed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, processTimeout)
	defer cancel()
	args := []string{"-test.run", "^" + test[0] + "$", "-test.timeout", "0", "-test.v", "-test.failfast"}
	out, err := p.command(ctx, append(args, test[1:]...)...).CombinedOutput()
	text := string(out)
	switch {
	case ctx.Err() != nil:
		return false, ctx.Err()
	case strings.Contains(text, "\npanic: "):
		return false, errPanic
	case !strings.Contains(text, "=== RUN   "+test[0]):
		return false, fmt.Errorf("%s has not run the test %s:\n%s", p.dir, test[0], text)
	case strings.Contains(text, "--- FAIL"):
		return true, nil
	}
	return false, err
}
