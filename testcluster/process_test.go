package testcluster_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
)

// binary is the path of the program under test, which TestMain builds once.
var binary string

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == configured {
		os.Exit(runConfigured(os.Args[2], os.Args[4:]))
	}
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "rsqld-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "rsqld")
	build := exec.Command("go", "build", "-o", binary, module)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "building the program: %v\n%s", err, out)
		return 1
	}
	return m.Run()
}

// process is an rsqld process with a fixed address that can be killed and restarted.
type process struct {
	t       *testing.T
	name    string
	data    string
	address string
	// listen is the address at which it listens if others reach it at another address. Default: address.
	listen string
	args   []string
	// program is the path of the program. Default: binary.
	program string
	// wrapper is a command that runs the program.
	wrapper []string
	// disk is the ID of a process in the mount namespace that has the small disk. Empty: there is none.
	disk string

	command *exec.Cmd
	exited  chan struct{} // closed when the running command has exited
	logs    *syncBuffer
}

// syncBuffer collects the output of a process.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// freeAddress returns a loopback address for a process.
func freeAddress(t *testing.T) string {
	t.Helper()
	address, err := testcluster.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	return address.String()
}

// newProcess returns a process that is not started. args are additional flags.
func newProcess(t *testing.T, name string, args ...string) *process {
	t.Helper()
	p := &process{t: t, name: name, data: filepath.Join(t.TempDir(), name), address: freeAddress(t), args: args, logs: &syncBuffer{}}
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("--- log of %s\n%s", name, tail(p.logs.String(), 60))
		}
	})
	return p
}

func tail(text string, lines int) string {
	all := strings.Split(text, "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// start runs the process and waits until it is healthy.
func (p *process) start() *process {
	p.t.Helper()
	p.launch()
	p.await()
	return p
}

// launch runs the process without waiting.
func (p *process) launch() {
	p.t.Helper()
	args := append([]string{"--data", p.data, "--listen", cmp.Or(p.listen, p.address), "--http", "off"}, p.args...)
	if p.listen != "" {
		args = append(args, "--advertise", p.address)
	}
	whole := slices.Concat(p.wrapper, []string{cmp.Or(p.program, binary)}, args)
	p.command = exec.Command(whole[0], whole[1:]...)
	p.command.Stdout, p.command.Stderr = p.logs, p.logs
	if err := p.command.Start(); err != nil {
		p.t.Fatal(err)
	}
	command, exited := p.command, make(chan struct{})
	p.exited = exited
	go func() {
		command.Wait()
		close(exited)
	}()
}

// await waits until the node is healthy: it has a leader and applies entries.
func (p *process) await() {
	p.t.Helper()
	p.eventually("to be healthy", func(ctx context.Context) error {
		if isClosed(p.exited) {
			p.t.Fatalf("%s exited before it was healthy:\n%s", p.name, p.logs)
		}
		return manage(ctx, p.config(), "health")
	})
}

// kill sends SIGKILL and waits for the end of the process.
func (p *process) kill() {
	if p.command == nil {
		return
	}
	p.command.Process.Kill()
	<-p.exited
	p.command = nil
}

// stop sends SIGTERM and returns the exit code.
func (p *process) stop() int {
	p.t.Helper()
	if err := p.command.Process.Signal(syscall.SIGTERM); err != nil {
		p.t.Fatal(err)
	}
	<-p.exited
	code := p.command.ProcessState.ExitCode()
	p.command = nil
	return code
}

// config returns the configuration of clients for this node, with the administrator's credential.
func (p *process) config() driver.Config {
	return driver.Config{Addresses: []string{p.address}, Credential: adminOf(p)}
}

// founders maps a process to the founder of its cluster, whose directory contains the administrator's credential.
var founders sync.Map

func adminOf(p *process) string {
	if founder, ok := founders.Load(p); ok {
		p = founder.(*process)
	}
	return filepath.Join(p.data, "admin.pem")
}

// joins makes p join the cluster of founder through another node.
func (p *process) joins(founder *process, through *process) *process {
	founders.Store(p, founder)
	p.t.Cleanup(func() { founders.Delete(p) })
	p.args = append(p.args, "--join", through.address, "--token", "@"+filepath.Join(founder.data, "join-token"))
	return p
}

// eventually repeats try until it succeeds.
func (p *process) eventually(what string, try func(context.Context) error) {
	p.t.Helper()
	eventually(p.t, p.name+" "+what, try)
}

// exec executes statements on the node.
func (p *process) exec(statements ...string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := withConn(ctx, p.config(), func(c *driver.Conn) error {
		for _, sql := range statements {
			if _, err := query(ctx, c, driver.LevelSession, sql); err != nil {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
		return nil
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

// value returns the only value of a query on the node. The read is linearizable: a command that was given the address of
// this node may have sent its writes to the leader.
func (p *process) value(sql string) any {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	rows, err := queryAt(ctx, p.config(), driver.LevelLinearizable, sql)
	if err != nil || len(rows) != 1 || len(rows[0]) != 1 {
		p.t.Fatalf("%s on %s: %v, %v", sql, p.name, rows, err)
	}
	return rows[0][0]
}

func (p *process) local(ctx context.Context, sql string) ([][]any, error) {
	return queryAt(ctx, p.config(), driver.LevelLocal, sql)
}

// eventuallyValue waits until the result of a query at LevelLocal is want.
func (p *process) eventuallyValue(want any, sql string) {
	p.t.Helper()
	p.eventually(fmt.Sprintf("to return %v for %s", want, sql), func(ctx context.Context) error {
		rows, err := p.local(ctx, sql)
		if err != nil {
			return err
		}
		if len(rows) != 1 || fmt.Sprint(rows[0]) != fmt.Sprint([]any{want}) {
			return fmt.Errorf("it returns %v", rows)
		}
		return nil
	})
}

// status returns a value of the node's status.
func (p *process) status(ctx context.Context, key string) (value string, err error) {
	rows, err := controlAt(ctx, p.config(), "status")
	for _, row := range rows {
		if row[0] == key {
			value = row[1].(string)
		}
	}
	return value, err
}

// role returns the role of the node.
func (p *process) role(ctx context.Context) (string, error) { return p.status(ctx, "role") }

// applied returns the applied index of the node.
func (p *process) applied(ctx context.Context) int64 {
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

// termOf returns the term of a node.
func termOf(t *testing.T, p *process) (term uint64) {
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

// leaderOf waits until one of the nodes is the leader.
func leaderOf(t *testing.T, nodes ...*process) (leader *process) {
	t.Helper()
	eventually(t, "a leader", func(ctx context.Context) error {
		for _, p := range nodes {
			if p.command == nil {
				continue
			}
			if role, err := p.role(ctx); err == nil && role == "leader" {
				leader = p
				return nil
			}
		}
		return errors.New("no node is the leader")
	})
	return leader
}

// trio starts a founder and two nodes that join through different nodes, and waits until all three are voters.
func trio(t *testing.T, args ...string) []*process {
	t.Helper()
	n1 := newProcess(t, "n1", args...).start()
	n2 := newProcess(t, "n2", args...).joins(n1, n1).start()
	n3 := newProcess(t, "n3", args...).joins(n1, n2).start()
	nodes := []*process{n1, n2, n3}
	awaitVoters(t, 3, nodes...)
	return nodes
}

// except returns the nodes without one.
func except(nodes []*process, one *process) (others []*process) {
	for _, p := range nodes {
		if p != one {
			others = append(others, p)
		}
	}
	return others
}

// awaitVoters waits until the status of each node contains a number of voters.
func awaitVoters(t *testing.T, voters int, nodes ...*process) {
	t.Helper()
	for _, p := range nodes {
		p.eventually(fmt.Sprintf("to have %d voters", voters), func(ctx context.Context) error {
			rows, err := controlAt(ctx, p.config(), "status")
			for _, row := range rows {
				if row[0] == "voters" && row[1] == fmt.Sprint(voters) {
					return nil
				}
			}
			return errors.Join(err, fmt.Errorf("the status is %v", rows))
		})
	}
}

// cpu returns the processor time that a process has used. It requires Linux.
func cpu(t *testing.T, p *process) time.Duration {
	t.Helper()
	text := readFile(t, fmt.Sprintf("/proc/%d/stat", p.command.Process.Pid))
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
	user, err := strconv.Atoi(fields[11])
	system, wrong := strconv.Atoi(fields[12])
	if err := errors.Join(err, wrong); err != nil {
		t.Fatal(err)
	}
	return time.Duration(user+system) * 10 * time.Millisecond
}

// memory returns a value of /proc/<pid>/status in KiB. VmHWM is the maximum resident set, which includes pages of
// files.
func memory(t *testing.T, p *process, what string) (kib int) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.command.Process.Pid))
	if err != nil {
		return 0 // the process has not started or was killed, or the system is not Linux
	}
	_, rest, found := strings.Cut(string(text), what+":")
	if _, err := fmt.Sscan(rest, &kib); !found || err != nil {
		t.Errorf("%s: %v", what, err)
	}
	return kib
}

// killAll kills nodes as simultaneously as possible.
func killAll(nodes []*process) {
	for _, p := range nodes {
		p.command.Process.Kill()
	}
	for _, p := range nodes {
		p.kill()
	}
}

// startAll runs all nodes before it waits until each is healthy.
func startAll(nodes []*process) {
	for _, p := range nodes {
		p.launch()
	}
	for _, p := range nodes {
		p.await()
	}
}

// configFor returns the configuration of clients for several nodes of one cluster.
func configFor(nodes ...*process) driver.Config {
	config := nodes[0].config()
	for _, p := range nodes[1:] {
		config.Addresses = append(config.Addresses, p.address)
	}
	return config
}
