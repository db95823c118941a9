//go:build mutants

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/rsqld/rsqld/testcluster/internal/sim"
)

// The directories of the simulators.
const (
	coreSimulator  = "testcluster/internal/sim"
	wholeSimulator = "testcluster/whole"
)

// program is a compiled simulator with one mutant, or with none.
type program struct {
	path, dir string
	// mutant is the value of selector.
	mutant string
}

// command returns a command that runs the program.
func (p program) command(ctx context.Context, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, p.path, args...)
	command.Dir, command.Env = p.dir, append(os.Environ(), selector+"="+p.mutant)
	return command
}

// builder compiles the simulators of a module in a directory.
type builder struct {
	root, dir string
	combined  *combination
	// shared returns the path of a simulator with the combined mutants. The first call compiles it.
	shared map[string]func() (string, error)
}

func newBuilder(ctx context.Context, root, dir string, mutants []sim.Mutant) (*builder, error) {
	combined, err := combine(root, mutants)
	if err != nil {
		return nil, err
	}
	b := &builder{root: root, dir: dir, combined: combined, shared: make(map[string]func() (string, error))}
	for _, simulator := range []string{coreSimulator, wholeSimulator} {
		b.shared[simulator] = sync.OnceValues(func() (string, error) {
			return b.compile(ctx, simulator, combined.mutant())
		})
	}
	return b, nil
}

// build returns a simulator with a mutant.
func (b *builder) build(ctx context.Context, simulator string, m *sim.Mutant) (p program, err error) {
	p.dir = filepath.Join(b.root, filepath.FromSlash(simulator))
	if shared := b.shared[simulator]; shared != nil && b.combined.contains[m.Name] {
		p.mutant = m.Name
		p.path, err = shared()
	} else {
		p.path, err = b.compile(ctx, simulator, m)
	}
	return p, err
}

// compile compiles a simulator with the edits of a mutant, and returns its path. It omits vet and the symbols.
func (b *builder) compile(ctx context.Context, simulator string, m *sim.Mutant) (string, error) {
	dir, err := os.MkdirTemp(b.dir, m.Name)
	if err != nil {
		return "", err
	}
	overlay, err := m.Overlay(b.root, dir)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "sim.exe")
	build := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", path,
		"./"+simulator)
	build.Dir = b.root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: the source does not compile: %w:\n%s", sim.ErrMutant, err, out)
	}
	return path, nil
}
