package process

import (
	"cmp"
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// Process is an rsqld process with a fixed address that can be killed and restarted.
type Process struct {
	t       *testing.T
	Name    string
	Data    string
	Address string
	// listen is the address at which it listens if others reach it at another address. Default: address.
	listen string
	args   []string
	// program is the path of the program. Default: binary.
	program string
	// wrapper is a command that runs the program.
	wrapper []string
	// disk is the ID of a process in the mount namespace that has the small disk. Empty: there is none.
	disk string

	// run is the latest start of the program, or nil before the first.
	run *launch.Process
	// Logs has the output of all starts.
	Logs *launch.Log
}

// New returns a process that is not started. args are additional flags.
func New(t *testing.T, name string, args ...string) *Process {
	t.Helper()
	p := &Process{t: t, Name: name, Data: filepath.Join(t.TempDir(), name), Address: launch.Address(t), args: args, Logs: &launch.Log{}}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("--- log of %s\n%s", name, launch.Tail(p.Logs.String(), 60))
		}
	})
	return p
}

// Start runs the process and waits until it is healthy.
func (p *Process) Start() *Process {
	p.t.Helper()
	p.Launch()
	p.Await()
	return p
}

// Launch runs the process without waiting.
func (p *Process) Launch() {
	p.t.Helper()
	args := slices.Concat([]string{"--data", p.Data, "--listen", cmp.Or(p.listen, p.Address), "--http", "off"}, p.args)
	if p.listen != "" {
		args = append(args, "--advertise", p.Address)
	}
	machine.DependOnSource() // RunTests has built the program
	whole := slices.Concat(p.wrapper, []string{cmp.Or(p.program, Binary)}, args)
	command := exec.Command(whole[0], whole[1:]...)
	command.Stdout, command.Stderr = p.Logs, p.Logs
	run, err := launch.Start(command)
	harness.Must(p.t, err)
	p.run = run
}

func (p *Process) isDown() bool { return p.run == nil || p.run.State() != nil }

// Await waits until the node is healthy: it has a leader and applies entries.
func (p *Process) Await() {
	p.t.Helper()
	p.eventually("to be healthy", func(ctx context.Context) error {
		if p.isDown() {
			p.t.Fatalf("%s exited before it was healthy:\n%s", p.Name, p.Logs)
		}
		return harness.Manage(ctx, p.Config(), "health")
	})
}

// Kill sends SIGKILL and waits for the end of the process.
func (p *Process) Kill() {
	if p.run != nil {
		p.run.Kill()
	}
}

// Stop sends SIGTERM and returns the exit code.
func (p *Process) Stop() int {
	p.t.Helper()
	machine.NeedsUnix(p.t, "signals")
	harness.Must(p.t, p.run.Signal(syscall.SIGTERM))
	<-p.run.Ended()
	return p.run.State().ExitCode()
}

// Config returns the configuration of clients for this node, with the administrator's credential.
func (p *Process) Config() driver.Config {
	return driver.Config{Addresses: []string{p.Address}, Credential: AdminOf(p)}
}

// founders maps a process to the founder of its cluster, whose directory contains the administrator's credential.
var founders sync.Map

func AdminOf(p *Process) string {
	if founder, ok := founders.Load(p); ok {
		p = founder.(*Process)
	}
	return filepath.Join(p.Data, "admin.pem")
}

// Joins makes p join the cluster of founder through another node.
func (p *Process) Joins(founder *Process, through *Process) *Process {
	founders.Store(p, founder)
	p.t.Cleanup(func() { founders.Delete(p) })
	p.args = append(p.args, "--join", through.Address, "--token", "@"+filepath.Join(founder.Data, "join-token"))
	return p
}

// eventually repeats try until it succeeds.
func (p *Process) eventually(what string, try func(context.Context) error) {
	p.t.Helper()
	harness.Eventually(p.t, p.Name+" "+what, try)
}

// Exec executes statements in the default database of the node.
func (p *Process) Exec(statements ...string) {
	p.t.Helper()
	p.In(driver.DefaultDatabase).Exec(statements...)
}

// Value is [Database.Value] in the default database.
func (p *Process) Value(sql string) any {
	p.t.Helper()
	return p.In(driver.DefaultDatabase).Value(sql)
}

func (p *Process) local(ctx context.Context, sql string) ([][]any, error) {
	return p.In(driver.DefaultDatabase).local(ctx, sql)
}

// EventuallyValue is [Database.EventuallyValue] in the default database.
func (p *Process) EventuallyValue(want any, sql string) {
	p.t.Helper()
	p.In(driver.DefaultDatabase).EventuallyValue(want, sql)
}

// status returns a value of the node's status.
func (p *Process) status(ctx context.Context, key string) (value string, err error) {
	rows, err := harness.ControlAt(ctx, p.Config(), "status")
	for _, row := range rows {
		if row[0] == key {
			value = row[1].(string)
		}
	}
	return value, err
}

// role returns the role of the node.
func (p *Process) role(ctx context.Context) (string, error) { return p.status(ctx, "role") }

// applied returns the applied index of the node.
func (p *Process) applied(ctx context.Context) int64 {
	p.t.Helper()
	text, err := p.status(ctx, "applied")
	if err != nil {
		p.t.Fatal(err)
	}
	index, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		p.t.Fatal(err)
	}
	return index
}

// TermOf returns the term of a node.
func TermOf(t *testing.T, p *Process) (term uint64) {
	t.Helper()
	p.eventually("to return its term", func(ctx context.Context) error {
		text, err := p.status(ctx, "term")
		if err == nil {
			term, err = strconv.ParseUint(text, 10, 64)
		}
		if err == nil && term == 0 {
			err = errors.New("the term is 0")
		}
		return err
	})
	return term
}
