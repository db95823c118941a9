//go:build mutants

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/sim"
)

const (
	// seedsPerProcess is the number of seeds per process.
	seedsPerProcess = 50
	// processTimeout limits the duration of a process.
	processTimeout = 10 * time.Minute
)

// verdict is the result of a mutant.
type verdict struct {
	// test is the test that has killed the mutant, or "".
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

// test runs a mutant.
func (r *runner) test(ctx context.Context, m *sim.Mutant) (v verdict, err error) {
	simulator, control, test := coreSimulator, controlOf(*m), m.Test
	if len(test) > 1 && strings.HasPrefix(test[0], "./") {
		simulator, test = path.Clean(test[0]), test[1:]
	} else if len(test) > 0 {
		simulator = wholeSimulator
	}
	var t trial
	if t.mutant, err = r.builder.build(ctx, simulator, m); err != nil {
		return v, err
	}
	if t.sound, err = r.builder.build(ctx, simulator, &control); err != nil {
		return v, err
	}
	if len(test) > 0 {
		return r.tryTest(ctx, t, test)
	}
	if m.Seed != 0 {
		if _, err := v.advance(ctx, r, t, m.Seed, 1); err != nil {
			return v, err
		}
		if v.seed == 0 {
			r.faults.Add(1)
			fmt.Printf("stale mutant=%s seed=%d: replace the seed by the one that the search finds\n", m.Name, m.Seed)
		}
	}
	for next := 1; next <= r.seeds && v.seed == 0; {
		if next, err = v.advance(ctx, r, t, next, min(seedsPerProcess, r.seeds-next+1)); err != nil {
			return v, err
		}
	}
	return v, nil
}

// trial is a simulator with an error and without it. A seed or test that fails in both does not count for the mutant.
type trial struct{ mutant, sound program }

// advance runs seeds in one process and returns the next seed. If the process dies without a result, advance repeats it
// with fewer seeds to find the cause.
func (v *verdict) advance(ctx context.Context, r *runner, t trial, from, count int) (next int, err error) {
	out, err := r.process(ctx, t.mutant, from, count)
	switch {
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	case out.violated != 0:
		v.panics += out.panics
		sound, err := r.process(ctx, t.sound, out.violated, 1)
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
		return v.advance(ctx, r, t, from, count/2)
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
func (r *runner) process(ctx context.Context, p program, from, count int) (s output, err error) {
	ctx, cancel := context.WithTimeout(ctx, processTimeout)
	defer cancel()
	command := p.command(ctx, "-test.run", "^TestSim$", "-test.timeout", "0",
		"-seed", fmt.Sprint(from), "-seeds", fmt.Sprint(count), "-seconds", fmt.Sprint(r.seconds))
	command.Env = append(command.Env, "GOMAXPROCS=1") // otherwise the simulator runs several worlds in parallel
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
