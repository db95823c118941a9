package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"
)

// launcher has the options that apply to each test program and not to the go command.
type launcher struct {
	kind          string
	seed, entries int
}

// asFlag returns the flag that makes go test start its programs through the job launch.
func (l launcher) asFlag() (string, error) {
	self, err := os.Executable()
	return fmt.Sprintf(`-exec="%s" launch -pick=%s -seed=%d -entries=%d`, self, l.kind, l.seed, l.entries), err
}

// launch starts a test program. The working directory is that of its package.
func launch(args []string) error {
	var l launcher
	flags := flag.NewFlagSet("launch", flag.ContinueOnError)
	flags.StringVar(&l.kind, "pick", "", "the kind of tests")
	flags.IntVar(&l.seed, "seed", 0, "the seed of the first log")
	flags.IntVar(&l.entries, "entries", 0, "the number of entries in all logs")
	if err := flags.Parse(args); err != nil {
		return err
	}
	program := flags.Args()
	if l.kind != "" {
		dir, err := os.Getwd()
		if err != nil {
			return err
		}
		selection, err := flagFor(l.kind, dir)
		if err != nil {
			return err
		}
		// The selection comes first, so that the same flag on the command line overrides it.
		program = slices.Insert(program, 1, selection)
	}
	if l.entries > 0 {
		return l.applyLogs(program)
	}
	if runtime.GOOS == "windows" { // it cannot replace the program of a process
		c := command(".", program[0], program[1:]...)
		c.Stdout = os.Stdout
		return c.Run()
	}
	// Without a process in between, the signals with which go test ends a hung program reach it.
	return syscall.Exec(program[0], program, os.Environ())
}

// maxLog is the greatest number of entries for one process.
const maxLog = 5000

// applyLogs divides the entries among processes of the engine's tests, each with a seed of its own. Two run on each
// processor, because they wait for the disk half of the time. Their outputs do not mix.
func (l launcher) applyLogs(program []string) error {
	logs := (l.entries + maxLog - 1) / maxLog
	turns := make(chan struct{}, 2*runtime.NumCPU())
	failures := make([]error, logs)
	var running sync.WaitGroup
	var printing sync.Mutex
	for i := range logs {
		turns <- struct{}{}
		running.Go(func() {
			defer func() { <-turns }()
			own := []string{"-seed", strconv.Itoa(l.seed + i), "-equal.entries", strconv.Itoa(l.entries / logs)}
			output, err := exec.Command(program[0], slices.Concat(program[1:], own)...).CombinedOutput()
			if err != nil {
				failures[i] = fmt.Errorf("seed %d: %w", l.seed+i, err)
			}
			printing.Lock()
			defer printing.Unlock()
			fmt.Printf("%s", output)
		})
	}
	running.Wait()
	return errors.Join(failures...)
}
