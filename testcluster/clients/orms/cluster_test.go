package orms

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// cluster consists of three processes with the default settings.
type cluster struct {
	owner     *testing.T // with which the processes end
	nodes     []*launch.Node
	databases atomic.Int64
}

func startCluster(t *testing.T) *cluster {
	first := launch.NewNode(t, launch.Built(t))
	second, third := first.Sibling(t, "n2"), first.Sibling(t, "n3")
	first.Start(t)
	second.Start(t, first.JoinFlags()...)
	third.Start(t, first.JoinFlags()...)
	return &cluster{owner: t, nodes: []*launch.Node{&first, &second, &third}}
}

// restart starts a node again, which outlasts the subtest that has killed it.
func (c *cluster) restart(t *testing.T, n *launch.Node) {
	n.Launch(c.owner)
	n.AwaitSuccess(t, "health", "--ready")
}

// leader waits for a leader of three voters.
func (c *cluster) leader(t *testing.T) (leader *launch.Node) {
	launch.Await(t, "a leader", func() error {
		for _, leader = range c.nodes {
			if leader.State() != nil {
				continue
			}
			alone := *leader
			alone.Address = "rsqld://" + leader.Address + "?discover=false"
			status, err := alone.Try("sql", "--format", "csv", "-c", ".status")
			if err != nil || strings.Contains(status, "\nrole,leader\n") && strings.Contains(status, "\nvoters,3\n") {
				return err
			}
		}
		return errors.New("no node leads three voters")
	})
	return leader
}
