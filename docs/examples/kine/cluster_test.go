package main

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// patience bounds each step.
const patience = 30 * time.Second

// TestMain runs the program itself if the variable is set, so that the test can start servers.
func TestMain(m *testing.M) {
	if os.Getenv("KINE_SERVER") != "" {
		main()
	}
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// until waits for a condition.
func until(t *testing.T, condition func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := condition(); err != nil; err = condition() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// freeAddress returns a loopback address whose TCP and UDP ports are free.
func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer listener.Close()
	conn, err := net.ListenPacket("udp", listener.Addr().String())
	check(t, err)
	defer conn.Close()
	return listener.Addr().String()
}

// process is a node or a kine server. It can be started again after its end.
type process struct {
	t            *testing.T
	address, dir string
	args, env    []string
	command      *exec.Cmd
	ended        chan struct{}
}

func newProcess(t *testing.T) *process {
	p := &process{t: t, address: freeAddress(t), dir: t.TempDir()}
	t.Cleanup(func() {
		if p.command == nil {
			return
		}
		p.kill()
		if t.Failed() {
			t.Logf("last output of %v:\n%s", p.args, p.tail(20))
		}
	})
	return p
}

func (p *process) start() {
	output, err := os.Create(filepath.Join(p.dir, "output"))
	check(p.t, err)
	defer output.Close()
	command, ended := exec.Command(p.args[0], p.args[1:]...), make(chan struct{})
	command.Dir, command.Env, command.Stdout, command.Stderr = p.dir, p.env, output, output
	check(p.t, command.Start())
	p.command, p.ended = command, ended
	go func() { defer close(ended); command.Wait() }()
}

func (p *process) kill() {
	if err := p.command.Process.Kill(); !errors.Is(err, os.ErrProcessDone) {
		check(p.t, err)
	}
	<-p.ended
}

// tail returns the last lines of the output since the last start.
func (p *process) tail(count int) string {
	text, err := os.ReadFile(filepath.Join(p.dir, "output"))
	check(p.t, err)
	lines := slices.Collect(strings.Lines(string(text)))
	return strings.Join(lines[max(0, len(lines)-count):], "")
}

// cluster consists of three processes of rsqld. The test cannot link nodes, because its module lacks the real SQLite.
type cluster struct {
	t       *testing.T
	program string
	nodes   []*process
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{t: t, program: os.Getenv("RSQLD")}
	if !filepath.IsAbs(c.program) {
		t.Fatal("RSQLD must be the absolute path of the program rsqld: run `make kine`")
	}
	for i := range 3 {
		node := newProcess(t)
		node.args = []string{c.program, "start", "--listen", node.address, "--http", "off"}
		if i > 0 {
			node.args = append(node.args, "--join", c.nodes[0].address, "--join-token", "@"+c.file("join-token"))
		}
		c.nodes = append(c.nodes, node)
		node.start()
		c.await(node)
	}
	return c
}

// file returns the path of a file of the first node.
func (c *cluster) file(name string) string { return filepath.Join(c.nodes[0].dir, "rsqld-data", name) }

func (c *cluster) addresses() string {
	var all []string
	for _, node := range c.nodes {
		all = append(all, node.address)
	}
	return strings.Join(all, ",")
}

// run runs a command of rsqld and returns its output.
func (c *cluster) run(addresses string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, c.program, append(args, "--addr", addresses, "--cred", c.file("admin.pem"))...).Output()
	if exit, is := errors.AsType[*exec.ExitError](err); is {
		err = fmt.Errorf("rsqld %v: %w: %s", args, err, exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// status returns the status of a node.
func (c *cluster) status(node *process) (map[string]string, error) {
	out, err := c.run(node.address, "sql", "--format", "csv", "-c", ".status")
	if err != nil {
		return nil, err
	}
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	status := map[string]string{}
	for _, row := range rows {
		status[row[0]] = row[1]
	}
	return status, err
}

// await waits until a node is ready.
func (c *cluster) await(node *process) {
	until(c.t, func() error {
		_, err := c.run(node.address, "health", "--ready")
		return err
	})
}

// leader waits for a leader of three voters.
func (c *cluster) leader() (leader *process) {
	until(c.t, func() error {
		for _, leader = range c.nodes {
			if status, err := c.status(leader); err != nil || status["role"] == "leader" && status["voters"] == "3" {
				return err
			}
		}
		return errors.New("no node leads three voters")
	})
	return leader
}
