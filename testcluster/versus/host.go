package main

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/internal/loopback"
)

// patience limits the wait for a server to start or to stop.
const patience = 30 * time.Second

// A host owns a temporary directory and all processes of a comparison. It may be closed while another goroutine uses it.
type host struct {
	dir string
	// Servers listen at the IP address listening, and all parties reach them at reached. See setApart.
	listening, reached string

	mu        sync.Mutex
	closed    bool
	processes []*process
}

type process struct {
	*launch.Process
	name    string
	server  bool // it runs until the host is closed
	command *exec.Cmd
}

func newHost() (*host, error) {
	dir, err := os.MkdirTemp("", "versus")
	if err != nil {
		return nil, err
	}
	if inMemory(dir) {
		log.Printf("%s is in memory, so commits wait for no disk: set TMPDIR to a directory on a disk", dir)
	}
	// PostgreSQL may run as another user.
	if err := os.Chmod(dir, 0o755); err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	return &host{dir: dir, listening: "127.0.0.1", reached: "127.0.0.1"}, nil
}

// freePort returns a port for a server.
func freePort() (string, error) {
	address, err := loopback.FreeAddress()
	return fmt.Sprint(address.Port()), err
}

// serve starts a server. A nil user is that of this program.
func (h *host) serve(name string, user *syscall.Credential, program string, args ...string) (*process, error) {
	p := &process{name: name, server: true}
	return p, h.start(p, exec.Command(program, args...), user)
}

// run runs a program to its end and returns its standard output.
func (h *host) run(user *syscall.Credential, program string, args ...string) (string, error) {
	var output bytes.Buffer
	p, command := &process{name: filepath.Base(program)}, exec.Command(program, args...)
	command.Stdout = &output
	if err := h.start(p, command, user); err != nil {
		return "", err
	}
	<-p.Ended()
	if !p.State().Success() {
		return "", p.ending()
	}
	return strings.TrimSpace(output.String()), nil
}

func (h *host) start(p *process, command *exec.Cmd, user *syscall.Credential) (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return errors.New("the comparison has ended")
	}
	command.Dir, command.SysProcAttr = h.dir, attributes(user)
	if p.Process, err = launch.Start(command); err != nil {
		if user != nil {
			return fmt.Errorf("starting %s as user %d, who needs access to it and to %s: %w", p.name, user.Uid, h.dir, err)
		}
		return fmt.Errorf("starting %s: %w", p.name, err)
	}
	p.command = command
	h.processes = append(h.processes, p)
	return nil
}

// restart stops the server with a process id, and starts it with the same arguments as the user of this program.
func (h *host) restart(pid int) (*process, error) {
	h.mu.Lock()
	i := slices.IndexFunc(h.processes, func(p *process) bool { return p.server && p.PID() == pid })
	if i < 0 {
		h.mu.Unlock()
		return nil, fmt.Errorf("no server has the process id %d", pid)
	}
	p := h.processes[i]
	h.processes = slices.Delete(h.processes, i, i+1)
	err := p.stop()
	h.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return h.serve(p.name, nil, p.command.Path, p.command.Args[1:]...)
}

// await waits until a check succeeds, unless a server ends.
func (h *host) await(what string, check func() error) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) || h.failure() != nil {
			return fmt.Errorf("waiting for %s: %w", what, err)
		}
	}
}

// failure describes the servers that have ended.
func (h *host) failure() (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range h.processes {
		if p.server && p.State() != nil {
			err = errors.Join(err, p.ending())
		}
	}
	return err
}

// close stops the processes and removes their files.
func (h *host) close() error {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	return errors.Join(h.stopAll(), os.RemoveAll(h.dir))
}

// stopAll stops the processes, the newest first.
func (h *host) stopAll() (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range slices.Backward(h.processes) {
		err = errors.Join(err, p.stop())
	}
	h.processes = nil
	return err
}

// stop sends SIGINT, at which PostgreSQL does not wait for its clients.
func (p *process) stop() error {
	if err := p.Signal(os.Interrupt); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stopping %s: %w", p.name, err)
	}
	select {
	case <-p.Ended():
		return nil
	case <-time.After(patience):
		p.Kill()
		return fmt.Errorf("%s did not stop within %v and was killed", p.name, patience)
	}
}

// ending describes the end of a process with its last messages.
func (p *process) ending() error {
	last := launch.Tail(strings.TrimSpace(p.Log.String()), 10)
	return fmt.Errorf("%s has ended (%v):\n\t%s", p.name, p.State(), strings.ReplaceAll(last, "\n", "\n\t"))
}
