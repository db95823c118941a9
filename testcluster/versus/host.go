package main

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// patience limits the wait for a server to start or to stop.
const patience = 30 * time.Second

// A host owns a temporary directory and all processes of a comparison. It may be closed while another goroutine uses it.
type host struct {
	dir string

	mu        sync.Mutex
	closed    bool
	processes []*process
}

type process struct {
	name    string
	command *exec.Cmd
	server  bool          // it runs until the host is closed
	exited  chan struct{} // closed when the process has ended
	err     error         // of its end
	log     string        // the file with its messages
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
	return &host{dir: dir}, nil
}

// serve starts a server. A nil user is that of this program.
func (h *host) serve(name string, user *syscall.Credential, program string, args ...string) (*process, error) {
	p := &process{name: name, command: exec.Command(program, args...), server: true}
	return p, h.start(p, user)
}

// run runs a program to its end and returns its standard output.
func (h *host) run(user *syscall.Credential, program string, args ...string) (string, error) {
	var output bytes.Buffer
	p := &process{name: filepath.Base(program), command: exec.Command(program, args...)}
	p.command.Stdout = &output
	if err := h.start(p, user); err != nil {
		return "", err
	}
	<-p.exited
	if p.err != nil {
		return "", p.ending()
	}
	return strings.TrimSpace(output.String()), nil
}

func (h *host) start(p *process, user *syscall.Credential) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return errors.New("the comparison has ended")
	}
	messages, err := os.CreateTemp(h.dir, "*.log")
	if err != nil {
		return err
	}
	defer messages.Close()
	p.log, p.exited = messages.Name(), make(chan struct{})
	p.command.Dir, p.command.Stderr, p.command.SysProcAttr = h.dir, messages, attributes(user)
	if p.server {
		p.command.Stdout = messages
	}
	if err := p.command.Start(); err != nil {
		if user != nil {
			return fmt.Errorf("starting %s as user %d, who needs access to it and to %s: %w", p.name, user.Uid, h.dir, err)
		}
		return fmt.Errorf("starting %s: %w", p.name, err)
	}
	h.processes = append(h.processes, p)
	go func() {
		p.err = p.command.Wait()
		close(p.exited)
	}()
	return nil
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
		if p.server && p.hasExited() {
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

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// stop sends SIGINT, at which PostgreSQL does not wait for its clients.
func (p *process) stop() error {
	if err := p.command.Process.Signal(os.Interrupt); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stopping %s: %w", p.name, err)
	}
	select {
	case <-p.exited:
		return nil
	case <-time.After(patience):
		return errors.Join(fmt.Errorf("%s did not stop within %v and is killed", p.name, patience), p.command.Process.Kill())
	}
}

// ending describes the end of a process with its last messages.
func (p *process) ending() error {
	messages, err := os.ReadFile(p.log)
	lines := strings.Split(strings.TrimSpace(string(messages)), "\n")
	last := strings.Join(lines[max(0, len(lines)-10):], "\n\t")
	return errors.Join(fmt.Errorf("%s has ended (%v):\n\t%s", p.name, p.command.ProcessState, last), err)
}

// freeAddress returns a loopback address whose port is free for TCP and UDP.
func freeAddress() (address string, err error) {
	for range 10 {
		var tcp net.Listener
		if tcp, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			break
		}
		defer tcp.Close()
		var udp net.PacketConn
		if udp, err = net.ListenPacket("udp", tcp.Addr().String()); err == nil {
			return tcp.Addr().String(), udp.Close()
		}
	}
	return "", fmt.Errorf("finding a free port: %w", err)
}
