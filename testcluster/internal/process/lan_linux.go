package process

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// needsNamespaces ends a test unless it can create a network.
func needsNamespaces(t *testing.T) {
	t.Helper()
	probe := exec.Command("unshare", "-Urn", "ip", "link", "add", "lan", "type", "bridge")
	if out, err := probe.CombinedOutput(); err != nil {
		machine.Lacks(t, "the program ip, or network namespaces: %v: %s", err, out)
	}
}

// LAN is a cluster of three voters with the default timeouts. Each has a network namespace as its host, and a bridge
// connects the hosts with the clients of the test.
type LAN struct {
	t     *testing.T
	Nodes []*Process
}

// OnLAN runs the body of a top-level test with a LAN. A process with threads cannot enter a user namespace, so the test
// starts again in a child process, with the same flags.
func OnLAN(t *testing.T, body func(*LAN)) {
	if os.Getenv(childVariable) != "" {
		body(startLAN(t))
		return
	}
	needsNamespaces(t)
	machine.DependOnSource()
	self, err := os.Executable()
	harness.Must(t, err)
	child := exec.CommandContext(t.Context(), "unshare", "-Urn", self, "-test.run=^"+t.Name()+"$")
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || f.Name == "test.timeout" {
			child.Args = append(child.Args, fmt.Sprintf("-%s=%v", f.Name, f.Value))
		}
	})
	child.Env = append(os.Environ(), childVariable+"="+Binary)
	out, err := child.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	fmt.Print(strings.TrimSuffix(string(out), "PASS\n"))
}

func startLAN(t *testing.T) *LAN {
	l := &LAN{t: t}
	l.ip(nil, "link set lo up", "link add lan address 02:00:00:00:00:01 type bridge",
		"address add 10.0.0.254/24 dev lan", "link set lan up")
	for i := 1; i <= 3; i++ {
		host := launch.Spawn(t, exec.Command("unshare", "-n", "sh", "-c", "echo entered; exec sleep 7200"))
		host.Await(t, "a host", func() error {
			if !strings.Contains(host.Log.String(), "entered") {
				return errors.New("its namespace does not exist yet")
			}
			return nil
		})
		p := New(t, fmt.Sprint("n", i), "--election-timeout=0")
		p.Address, p.wrapper = fmt.Sprintf("10.0.0.%d:4001", i), []string{"nsenter", "-n", "-t", fmt.Sprint(host.PID())}
		l.ip(nil, fmt.Sprintf("link add %s type veth peer name eth0 netns %d", p.Name, host.PID()),
			"link set "+p.Name+" master lan up")
		l.ip(p.wrapper, "link set lo up", "address add "+hostOf(p)+"/24 dev eth0", "link set eth0 up")
		if i > 1 {
			p.Joins(l.Nodes[0], l.Nodes[0])
		}
		l.Nodes = append(l.Nodes, p.Start())
	}
	AwaitVoters(t, len(l.Nodes), l.Nodes...)
	return l
}

func hostOf(p *Process) string { return strings.TrimSuffix(p.Address, ":4001") }

// ip executes commands of the program ip on the host that a wrapper enters, or else at the bridge.
func (l *LAN) ip(wrapper []string, commands ...string) {
	l.t.Helper()
	words := slices.Concat(wrapper, []string{"ip", "-batch", "-"})
	command := exec.Command(words[0], words[1:]...)
	command.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	_, err := launch.Output(command)
	harness.Must(l.t, err)
}

// Config returns the configuration of clients with all addresses, that of one node first.
func (l *LAN) Config(first *Process) driver.Config {
	return configFor(append([]*Process{first}, Except(l.Nodes, first)...)...)
}

// HostFault begins a fault of a node, and returns the function that ends it.
type HostFault func(*LAN, *Process) (heal func())

// Kill kills the process, whose kernel closes its connections.
func (l *LAN) Kill(p *Process) (heal func()) {
	p.Kill()
	return p.Launch
}

// PowerOff kills the process of a host that sends nothing anymore.
func (l *LAN) PowerOff(p *Process) (heal func()) {
	l.ip(nil, "link set "+p.Name+" nomaster")
	p.Kill()
	return func() {
		l.ip(nil, "link set "+p.Name+" master lan")
		p.Launch()
	}
}

// Freeze pauses the process, whose kernel still confirms data.
func (l *LAN) Freeze(p *Process) (heal func()) {
	harness.Must(l.t, p.run.Signal(syscall.SIGSTOP))
	// The signal takes a moment to stop all threads.
	harness.Must(l.t, unix.Waitid(unix.P_PID, p.run.PID(), new(unix.Siginfo), unix.WSTOPPED|unix.WNOWAIT, nil))
	return func() { harness.Must(l.t, p.run.Signal(syscall.SIGCONT)) }
}

// HangDisk lets no read, write or sync of a node's files return.
func (l *LAN) HangDisk(p *Process) (heal func()) {
	return l.hang(p, "pread64,pwrite64,fsync,fdatasync")
}

// HangReads lets no read of a node's files return.
func (l *LAN) HangReads(p *Process) (heal func()) { return l.hang(p, "pread64") }

// hang stops each thread of a node that makes one of some system calls. Unlike a faulty device, that needs no root.
func (l *LAN) hang(p *Process, calls string) (heal func()) {
	if _, err := exec.LookPath("strace"); err != nil {
		machine.Lacks(l.t, "the program strace")
	}
	tracer := launch.Spawn(l.t, exec.Command("strace", "-f", "-o", os.DevNull, "-p", fmt.Sprint(p.run.PID()),
		"-e", "trace="+calls, "-e", "inject="+calls+":delay_enter=1000s"))
	tracer.Await(l.t, "strace", func() error {
		if !strings.Contains(tracer.Log.String(), "attached") {
			return errors.New("it has not attached yet")
		}
		return nil
	})
	return tracer.Kill
}

// Mute drops the packets of a node to its peers.
func (l *LAN) Mute(p *Process) (heal func()) {
	l.drop(p, Except(l.Nodes, p)...)
	return l.reconnect
}

// Deafen drops the packets of the peers to a node.
func (l *LAN) Deafen(p *Process) (heal func()) {
	for _, peer := range Except(l.Nodes, p) {
		l.drop(peer, p)
	}
	return l.reconnect
}

// Isolate drops all packets between a node and its peers.
func (l *LAN) Isolate(p *Process) (heal func()) {
	l.Mute(p)
	return l.Deafen(p)
}

// drop sends packets to an unused hardware address. Unlike a missing route, this gives the sender no error.
func (l *LAN) drop(from *Process, to ...*Process) {
	var commands []string
	for _, p := range to {
		commands = append(commands, "neighbour replace "+hostOf(p)+" dev eth0 lladdr 02:00:00:00:00:02 nud permanent")
	}
	l.ip(from.wrapper, commands...)
}

func (l *LAN) reconnect() {
	for _, p := range l.Nodes {
		l.ip(p.wrapper, "neighbour flush dev eth0 nud permanent")
	}
}

// Victim waits until all nodes are healthy, and returns the leader or a follower.
func (l *LAN) Victim(leads bool) *Process {
	for _, p := range l.Nodes {
		p.Await()
	}
	leader := LeaderOf(l.t, l.Nodes...)
	if leads {
		return leader
	}
	return Except(l.Nodes, leader)[0]
}
