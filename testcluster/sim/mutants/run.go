//go:build mutants

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/rsqld/rsqld/testcluster/sim"
)

const (
	// seedsPerProcess is the number of seeds per process.
	seedsPerProcess = 50
	// processTimeout limits the duration of a process.
	processTimeout = 10 * time.Minute
)

// verdict is the result of a mutant.
type verdict struct {
	// test is the test of package whole that has killed the mutant, or "".
	test string
	// seed is the seed that has killed the mutant, or 0. invariant is the violated invariant.
	seed      int
	invariant string
	// ran is the number of seeds that ran completely, panics of those that ended in a panic, and hung of those that
	// took too long.
	ran, panics, hung int
}

func (v verdict) killed() bool { return v.seed != 0 || v.test != "" }

func (v verdict) String() string {
	if v.test != "" {
		return "test=" + v.test
	}
	if v.seed != 0 {
		return fmt.Sprintf("seed=%d invariant=%s panics=%d", v.seed, v.invariant, v.panics)
	}
	return fmt.Sprintf("survived seeds=%d panics=%d hung=%d", v.ran, v.panics, v.hung)
}

// test compiles and runs a mutant.
func (r *runner) test(ctx context.Context, m *sim.Mutant, dir string) (v verdict, err error) {
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	binary, err := r.build(ctx, m, dir)
	if err != nil {
		return v, err
	}
	if len(m.Test) > 0 {
		sound := r.soundWhole
		if control := m.Control(); len(control.Edits) > 0 {
			if sound, err = r.build(ctx, &control, filepath.Join(dir, "control")); err != nil {
				return v, err
			}
		}
		return r.tryTest(ctx, binary, sound, m.Test)
	}
	if m.Seed != 0 {
		if _, err := v.advance(ctx, r, binary, m.Seed, 1); err != nil {
			return v, err
		}
	}
	for next := 1; next <= r.seeds && v.seed == 0; {
		if next, err = v.advance(ctx, r, binary, next, min(seedsPerProcess, r.seeds-next+1)); err != nil {
			return v, err
		}
	}
	return v, nil
}

// build compiles the simulator of a mutant in a directory, and returns the path of the program.
func (r *runner) build(ctx context.Context, m *sim.Mutant, dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	overlay, err := m.Overlay(r.root, dir)
	if err != nil {
		return "", err
	}
	binary := filepath.Join(dir, "sim.exe")
	if err := r.compile(ctx, binary, simulators[len(m.Test) > 0], "-overlay", overlay); err != nil {
		return "", fmt.Errorf("%w: the source does not compile: %w", sim.ErrMutant, err)
	}
	return binary, nil
}

// simulators contains the packages of the simulators. The key is true for package whole.
var simulators = map[bool]string{false: "./testcluster/sim", true: "./testcluster/whole"}

// compile compiles a simulator. It omits vet and the symbols, which no mutant needs.
func (r *runner) compile(ctx context.Context, binary, simulator string, flags ...string) error {
	args := append([]string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary}, flags...)
	build := exec.CommandContext(ctx, "go", append(args, simulator)...)
	build.Dir = r.root
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w:\n%s", err, out)
	}
	return nil
}

// advance runs seeds in one process and returns the next seed. If the process dies without a result, advance repeats it
// with fewer seeds to find the cause.
func (v *verdict) advance(ctx context.Context, r *runner, binary string, from, count int) (next int, err error) {
	out, err := r.process(ctx, binary, from, count)
	switch {
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	case out.violated != 0:
		v.panics += out.panics
		sound, err := r.process(ctx, r.sound, out.violated, 1)
		if err != nil || !sound.complete {
			// The seed also fails without the mutant, so the violation does not kill the mutant.
			if ctx.Err() == nil {
				r.unsound(out.violated, sound.invariant, err)
			}
			return out.violated + 1, context.Cause(ctx)
		}
		v.seed, v.invariant = out.violated, out.invariant
	case out.complete:
		v.ran, v.panics = v.ran+count-out.panics, v.panics+out.panics
	case count > 1:
		return v.advance(ctx, r, binary, from, count/2)
	case errors.Is(err, context.DeadlineExceeded):
		v.hung++
	default:
		v.panics++
	}
	return from + count, nil
}

// output is the output of a process.
type output struct {
	// violated is the seed of the first violation, or 0.
	violated  int
	invariant string
	// panics is the number of seeds that ended in a panic of the code under test.
	panics int
	// complete reports that all seeds have run.
	complete bool
}

// process runs seeds one after another until the first violation.
func (r *runner) process(ctx context.Context, binary string, from, count int) (s output, err error) {
	ctx, cancel := context.WithTimeout(ctx, processTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, binary, "-test.run", "^TestSim$", "-test.timeout", "0",
		"-seed", fmt.Sprint(from), "-seeds", fmt.Sprint(count), "-seconds", fmt.Sprint(r.seconds))
	command.Env = append(os.Environ(), "GOMAXPROCS=1") // otherwise the simulator runs several worlds in parallel
	command.Dir = filepath.Join(r.root, "testcluster", "sim")
	out, err := command.StdoutPipe()
	if err != nil {
		return s, err
	}
	if err := command.Start(); err != nil {
		return s, err
	}
	if s.read(out) {
		cancel() // the rest of the output is not needed
		_ = command.Wait()
		return s, nil
	}
	if err := command.Wait(); ctx.Err() == nil {
		return s, err
	}
	return s, ctx.Err()
}

// read parses the lines "violation seed=… invariant=…", "panic seed=…" and the final "seeds=…". It reports whether
// there is a violation, and stops at the first one.
func (s *output) read(from io.Reader) bool {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		line := lines.Text()
		switch {
		case strings.HasPrefix(line, "violation "):
			if n, _ := fmt.Sscanf(line, "violation seed=%d invariant=%s", &s.violated, &s.invariant); n == 2 {
				return true
			}
		case strings.HasPrefix(line, "panic seed="):
			s.panics++
		case strings.HasPrefix(line, "seeds="):
			s.complete = true
		}
	}
	return false
}
