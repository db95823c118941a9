package driver

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/db/driver/internal/balance"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// lagAll makes all nodes lag. They refuse a read that limits its wait, and answer any other.
func (f *fakeCluster) lagAll() {
	f.set(func() {
		for _, n := range f.nodes {
			n.serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
				if frame.LagMs != 0 {
					refuses(sqlpb.Class_CLASS_STALE)(s, frame)
				} else {
					s.answer(frame)
				}
			}
		}
	})
}

// A read that finds only nodes which lag ends at the leader, wherever it begins and whichever other nodes are left.
func TestAllNodesLag(t *testing.T) {
	for size := 2; size <= 5; size++ {
		for first := range size {
			for _, last := range []string{"up", "down", "avoided"} {
				t.Run(fmt.Sprintf("from %d of %d, the last is %s", first+1, size, last), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						f := newFake(size)
						c := f.open(t, Config{Addresses: []string{f.nodes[first].name}})
						f.lagAll()
						f.set(func() { f.nodes[size-1].down = last == "down" })
						if last == "avoided" {
							c.connector.routes.failed(f.nodes[size-1].name, 0, balance.Refuses)
						}
						run(t, c, "select 1")
						attempts := 0
						for _, n := range f.nodes {
							attempts += len(n.executed())
						}
						hasChoice := size > 2 || last == "up"
						if c.Node() != 1 || attempts > 1+maxMoves || hasChoice && attempts == 1 {
							t.Errorf("the read waits at node %d after %d attempts", c.Node(), attempts)
						}
					})
				})
			}
		}
	}
}

// A client that reaches only a follower tries the other nodes for one read, and not for each.
func TestLagBehindFirewall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(3)
		f.nodes[0].down, f.nodes[2].down = true, true
		c := f.open(t, Config{Addresses: []string{"n2:1"}})
		f.lagAll()
		for range 10 {
			run(t, c, "select 1")
		}
		f.set(func() {
			if dials := f.nodes[0].dials; dials != 1 {
				t.Errorf("the leader was dialed %d times", dials)
			}
		})
	})
}
