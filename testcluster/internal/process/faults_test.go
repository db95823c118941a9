//go:build !windows

package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// faults injects faults into a cluster of processes, one at a time, and changes its members in parallel.
type faults struct {
	t       *testing.T
	network *testcluster.Network
	founder *Process
	// changed is called after each change of the members.
	changed func()
	// paused is set while the clients must begin no transaction.
	paused atomic.Bool

	mu     sync.Mutex // guards the fields below
	random *rand.Rand
	// members contains the current members. numbers contains the network's number of each node that has ever been
	// created.
	members []*Process
	numbers map[*Process]int
	counts  map[string]int
}

// startFaults starts a cluster of three processes that are connected by a Network.
func startFaults(t *testing.T, seed uint64) *faults {
	f := &faults{t: t, random: rand.New(rand.NewPCG(seed, 1<<32)), network: testcluster.NewNetwork(seed), numbers: make(map[*Process]int),
		changed: func() {}, counts: make(map[string]int)}
	t.Cleanup(func() {
		if err := f.network.Close(); err != nil {
			t.Error(err)
		}
	})
	for range 3 {
		f.add()
	}
	AwaitVoters(t, 3, f.nodes()...)
	return f
}

// nodes returns the members.
func (f *faults) nodes() []*Process {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.members)
}

// draw returns a random number in [0, n).
func (f *faults) draw(n int) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.random.IntN(n)
}

func (f *faults) pick() *Process {
	nodes := f.nodes()
	return nodes[f.draw(len(nodes))]
}

// count increments a counter.
func (f *faults) count(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.counts[what]++
}

// create creates a process with an address in the network. It does not start the process.
func (f *faults) create(args ...string) *Process {
	f.t.Helper()
	f.mu.Lock()
	number := len(f.numbers) + 1
	f.mu.Unlock()
	gateway, err := f.network.Gateway(number)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { gateway.Close() })
	p := New(f.t, fmt.Sprint("n", number), append(args, defaultElections)...) // short faults must cause elections
	p.Address, p.listen = f.network.Address(number), gateway.Process()
	f.mu.Lock()
	f.numbers[p] = number
	f.mu.Unlock()
	return p
}

// add starts a new node and returns after it has joined.
func (f *faults) add(args ...string) *Process {
	f.t.Helper()
	p := f.create(args...)
	if f.founder == nil {
		f.founder = p
	} else {
		p.Joins(f.founder, f.pick())
	}
	f.join(p)
	return p
}

// joinUnderLoad is how long the clients continue while a node joins. The leader does not slow them down for it, so on a
// busy machine the node may catch up only when they pause.
const joinUnderLoad = 5 * time.Second

// join starts a node that is not a member yet.
func (f *faults) join(p *Process) {
	f.t.Helper()
	p.Launch()
	begun := time.Now()
	defer f.paused.Store(false)
	p.eventually("to join", func(ctx context.Context) error {
		if time.Since(begun) > joinUnderLoad && !f.paused.Swap(true) {
			f.count("pauses_for_joins")
		}
		if p.isDown() { // it could not reach the member in --join
			p.Launch()
		}
		return harness.Manage(ctx, p.Config(), "health")
	})
	f.mu.Lock()
	f.members = append(f.members, p)
	f.mu.Unlock()
	f.changed()
}

// leave removes a node from the members.
func (f *faults) leave(p *Process) {
	f.mu.Lock()
	f.members = Except(f.members, p)
	f.mu.Unlock()
	f.changed()
}

// restart restarts killed nodes and waits until they are healthy or no longer members.
func (f *faults) restart(killed ...*Process) {
	f.t.Helper()
	for _, p := range killed {
		p.Launch()
	}
	for _, p := range killed {
		p.eventually("to be healthy again", func(ctx context.Context) error {
			if !slices.Contains(f.nodes(), p) {
				return nil
			}
			return harness.Manage(ctx, p.Config(), "health")
		})
	}
}

// config returns the configuration of clients for all members.
func (f *faults) config() driver.Config {
	config := f.founder.Config()
	config.Addresses = nil
	for _, p := range f.nodes() {
		config.Addresses = append(config.Addresses, p.Address)
	}
	return config
}

// leader returns the leader, or a random member if none is known.
func (f *faults) leader() *Process {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, p := range f.nodes() {
		if role, err := p.role(ctx); err == nil && role == "leader" {
			return p
		}
	}
	return f.pick()
}

// harm injects a random fault. It returns the function that ends the fault.
func (f *faults) harm() (end func()) {
	victim := f.pick()
	if f.draw(2) == 0 {
		victim = f.leader()
	}
	switch f.draw(8) {
	case 0, 1:
		f.count("kills")
		victim.Kill()
		return func() { f.restart(victim) }
	case 2:
		f.count("kills_of_all")
		nodes := f.nodes()
		KillAll(nodes)
		return func() { f.restart(nodes...) }
	case 3:
		f.count("pauses")
		victim.signal(syscall.SIGSTOP)
		return func() { victim.signal(syscall.SIGCONT) }
	case 4:
		f.count("transfers_of_leadership")
		_ = f.control("transfer") // it may fail without an effect during an election
		return func() {}
	}
	return f.disconnect(victim)
}

// disconnect injects a random fault into the connections of one node. It returns the function that ends the fault.
func (f *faults) disconnect(victim *Process) (end func()) {
	way := f.draw(3)
	f.count([]string{"partitions", "one_way_cuts", "losses"}[way])
	f.mu.Lock()
	defer f.mu.Unlock()
	number := f.numbers[victim]
	for _, other := range f.numbers {
		switch {
		case other == number:
		case way == 0:
			f.network.Cut(other, number, true)
			f.network.Cut(number, other, true)
		case way == 1:
			f.network.Cut(number, other, true)
		default:
			f.network.Drop(number, other, 0.2)
			f.network.Delay(number, other, 0, 20*time.Millisecond)
		}
	}
	return f.network.Heal
}

// control executes a control verb on any node.
func (f *faults) control(verb string, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return harness.Manage(ctx, f.config(), verb, args...)
}

// recover simulates the permanent loss of all members but one. It kills all members under load, recovers the cluster
// from the most advanced directory, which contains all acknowledged writes, and adds new nodes.
func (f *faults) recover() {
	f.t.Helper()
	f.count("recoveries")
	nodes := f.nodes()
	KillAll(nodes)
	args := []string{"recover", "--yes"}
	for _, p := range nodes {
		args = append(args, p.Data)
	}
	printed, code := Run(f.t, "", args...)
	chosen := slices.IndexFunc(nodes, func(p *Process) bool { return strings.Contains(printed, "start it:       rsqld --data "+p.Data+" ") })
	if code != 0 || chosen < 0 {
		f.t.Fatalf("recover exits with %d: %s", code, printed)
	}
	survivor := nodes[chosen]
	founders.Delete(survivor) // its own directory contains the credential
	f.mu.Lock()
	f.founder, f.members = survivor, nil
	f.mu.Unlock()
	f.join(survivor)
	for range 2 {
		fresh := f.create()
		founders.Store(fresh, survivor)
		fresh.args = append(fresh.args, "--join", survivor.Address, "--token", mintToken(f.t, survivor))
		f.join(fresh)
	}
	AwaitVoters(f.t, 3, f.nodes()...)
}

// mostMembers is the maximum number of members. The minimum is three.
const mostMembers = 5

// change makes a random change of the members.
func (f *faults) change() {
	member, members := f.pick(), len(f.nodes())
	switch way := f.draw(4); {
	case way == 0 && members < mostMembers:
		f.count("added")
		f.add()
	case way == 1 && members > 3:
		f.count("removed")
		f.until(member, "gone", "remove", member.Name)
		f.leave(member)
	case way == 2 && members > 3:
		f.count("demoted_and_promoted")
		f.until(member, "learner", "demote", member.Name)
		f.until(member, "voter", "promote", member.Name)
	case members < mostMembers:
		f.count("replaced")
		fresh := f.add("--learner")
		f.until(member, "gone", "replace", member.Name, fresh.Name)
		f.leave(member)
	}
}

// until repeats a control verb until a member has a role: learner, voter, or gone.
func (f *faults) until(member *Process, role, verb string, args ...string) {
	f.t.Helper()
	harness.Eventually(f.t, fmt.Sprint(verb, " ", args), func(context.Context) error {
		refused := f.control(verb, args...)
		now, err := f.role(member)
		if err != nil || now != role {
			return fmt.Errorf("%s is %s: %w", member.Name, now, errors.Join(refused, err))
		}
		return nil
	})
}

// role returns the role of a node: learner, voter, unreachable or gone.
func (f *faults) role(member *Process) (role string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	role = "gone"
	rows, err := harness.ControlAt(ctx, f.config(), "nodes")
	for _, row := range rows {
		if row[1] == member.Name {
			role = row[2].(string)
		}
	}
	if slices.Contains([]string{"leader", "follower", "candidate"}, role) {
		role = "voter"
	}
	return role, err
}
