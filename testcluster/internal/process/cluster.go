package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// LeaderOf waits until one of the nodes is the leader.
func LeaderOf(t *testing.T, nodes ...*Process) (leader *Process) {
	t.Helper()
	harness.Eventually(t, "a leader", func(ctx context.Context) error {
		for _, p := range nodes {
			if p.isDown() {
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

// Trio starts a founder and two nodes that join through different nodes, and waits until all three are voters.
func Trio(t *testing.T, args ...string) []*Process {
	t.Helper()
	n1 := New(t, "n1", args...).Start()
	n2 := New(t, "n2", args...).Joins(n1, n1).Start()
	n3 := New(t, "n3", args...).Joins(n1, n2).Start()
	nodes := []*Process{n1, n2, n3}
	AwaitVoters(t, 3, nodes...)
	return nodes
}

// Except returns the nodes without one.
func Except(nodes []*Process, one *Process) (others []*Process) {
	for _, p := range nodes {
		if p != one {
			others = append(others, p)
		}
	}
	return others
}

// AwaitVoters waits until the status of each node contains a number of voters.
func AwaitVoters(t *testing.T, voters int, nodes ...*Process) {
	t.Helper()
	for _, p := range nodes {
		p.eventually(fmt.Sprintf("to have %d voters", voters), func(ctx context.Context) error {
			rows, err := harness.ControlAt(ctx, p.Config(), "status")
			for _, row := range rows {
				if row[0] == "voters" && row[1] == fmt.Sprint(voters) {
					return nil
				}
			}
			return errors.Join(err, fmt.Errorf("the status is %v", rows))
		})
	}
}

// KillAll kills nodes as simultaneously as possible.
func KillAll(nodes []*Process) {
	for _, p := range nodes {
		p.run.Signal(os.Kill)
	}
	for _, p := range nodes {
		p.Kill()
	}
}

// startAll runs all nodes before it waits until each is healthy.
func startAll(nodes []*Process) {
	for _, p := range nodes {
		p.Launch()
	}
	for _, p := range nodes {
		p.Await()
	}
}

// configFor returns the configuration of clients for several nodes of one cluster.
func configFor(nodes ...*Process) driver.Config {
	config := nodes[0].Config()
	for _, p := range nodes[1:] {
		config.Addresses = append(config.Addresses, p.Address)
	}
	return config
}

// Settle waits until all nodes have applied all entries.
func Settle(t *testing.T, nodes ...*Process) {
	t.Helper()
	// The node may still be reconnecting. The driver repeats a single statement whose answer is lost, but not a script.
	nodes[0].Exec("create table if not exists settled(x)", "insert into settled values(1)")
	want := nodes[0].Value("select count(*) from settled")
	for _, p := range nodes {
		p.EventuallyValue(want, "select count(*) from settled")
	}
}
