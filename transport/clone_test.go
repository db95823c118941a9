package transport

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

func start(incarnation uint64) func(*Config) {
	return func(c *Config) { c.Incarnation = incarnation }
}

// mustEnd waits until OnCloned is called with an error that names the other process.
func (n *node) mustEnd(other *node, words ...string) {
	n.t.Helper()
	err := awaitValue(n.t, "the end of the process at "+n.address(), n.cloned)
	for _, word := range append(words, other.address()) {
		if !errors.Is(err, ErrCloned) || !strings.Contains(err.Error(), word) {
			n.t.Errorf("the process at %s heard %q, which does not say %q", n.address(), err, word)
		}
	}
}

// Of two processes of one node, exactly one remains.
func TestOneProcessPrecedes(t *testing.T) {
	var all []process
	for _, incarnation := range []uint64{1, 2} {
		all = append(all, process{incarnation, false}, process{incarnation, true})
	}
	for _, a := range all {
		for _, b := range all {
			if a.incarnation != b.incarnation && a.precedes(b) == b.precedes(a) {
				t.Errorf("%+v and %+v both end, or both stay", a, b)
			}
		}
	}
	if active, older := (process{2, true}), (process{1, false}); !active.precedes(older) {
		t.Error("a process that takes part ends because of one that does not")
	}
	if now := time.Now(); Incarnation(now) >= Incarnation(now.Add(time.Millisecond)) || Incarnation(time.Unix(-9, 0)) == 0 {
		t.Error("incarnations do not follow the clock")
	}
}

// A process with a copy of a running node's directory must end, and none of its messages is delivered. The node stays
// connected, and both logs contain the address of the other process.
func TestCloneEnds(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		peer, original := r.start(1), r.start(2, start(5))
		meet(t, peer, original)
		link := peer.linkTo(2)
		clone := r.begin(2, "127.0.0.1:0", start(6))
		clone.SetPeers(addresses([]*node{peer}))
		clone.mustEnd(original)
		clone.Send(raft.VoteAck{Envelope: raft.Envelope{From: 2, To: 1, Term: 1}, Granted: true})
		if clone.Active() || clone.Connected(1) || clone.Counters().Inactive != 1 {
			t.Errorf("the clone takes part: active %v, connected %v", clone.Active(), clone.Connected(1))
		}
		original.reach(peer)
		peer.reach(original)
		if peer.linkTo(2) != link {
			t.Error("the original was disconnected")
		}
		r.logs.await(t, "level=ERROR", "another process runs as this node", "node=2", clone.address())
		r.logs.await(t, "level=ERROR", "two processes run as node 2", "node=1", clone.address(), original.address())
	})
}

// A node that was restarted at another address is accepted after the peers have not heard its first process for long
// enough.
func TestRestartElsewhere(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		peer, dies := r.start(1), r.start(2)
		meet(t, peer, dies)
		dies.conn.cut.Store(true) // it does not close its connections
		again := r.begin(2, "127.0.0.1:0")
		again.SetPeers(addresses([]*node{peer}))
		await(t, "the second process to be active", again.Active)
		again.reach(peer)
		select {
		case err := <-again.cloned:
			t.Errorf("the second process heard %v", err)
		default:
		}
	})
}

// A process that was unreachable and replaced must end when it is reachable again, although it is older.
func TestCloneTakesPlace(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		peer, original := r.start(1), r.start(2, start(5))
		meet(t, peer, original)
		original.conn.cut.Store(true)
		clone := r.begin(2, "127.0.0.1:0", start(6))
		clone.SetPeers(addresses([]*node{peer}))
		clone.reach(peer)
		original.conn.cut.Store(false)
		original.mustEnd(clone, "took the place of this one")
		clone.reach(peer)
		select {
		case err := <-clone.cloned:
			t.Errorf("the clone heard %v", err)
		default:
		}
	})
}

// A new process becomes active only after all reachable members have accepted it.
func TestActive(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		up, down := r.start(1), unusedAddress
		n := r.begin(2, "127.0.0.1:0", func(c *Config) { c.Limits.StartWait = time.Hour })
		n.SetPeers(map[raft.ID]string{1: up.address(), 3: down})
		n.awaitConnected(1)
		up.reach(n)
		if n.Active() {
			t.Error("it does not wait for node 3")
		}
		r.startAt(3, down)
		await(t, "the node to be active", n.Active)
		n.reach(up)

		hasty := r.begin(4, "127.0.0.1:0", func(c *Config) { c.Limits.StartWait = time.Millisecond })
		hasty.SetPeers(map[raft.ID]string{1: up.address(), 5: unusedAddress})
		hasty.reach(up)
	})
}

// Two processes of one node that are connected with different peers detect each other through the peers, before both
// are active.
func TestClonesApart(t *testing.T) {
	for _, active := range []bool{true, false} { // whether the original is active when its clone starts
		simulate(t, func(t *testing.T, r *realm) {
			one, two := r.start(1), r.start(2)
			meet(t, one, two)
			original := r.begin(3, "127.0.0.1:0", start(5))
			original.SetPeers(map[raft.ID]string{1: one.address(), 2: unusedAddress})
			original.awaitConnected(1)
			if active {
				await(t, "the original to be active", original.Active)
			}
			clone := r.begin(3, "127.0.0.1:0", start(6))
			clone.SetPeers(map[raft.ID]string{1: unusedAddress, 2: two.address()})
			clone.awaitConnected(2)
			clone.mustEnd(original)
			if clone.Active() {
				t.Error("the clone takes part")
			}
			clone.close()
			await(t, "the original to be active", original.Active)
		})
	}
}

// A search for another process of a node finds nothing if no member is connected with the node, or only with the
// searching process.
func TestInquiryFindsNothing(t *testing.T) {
	simulate(t, func(t *testing.T, r *realm) {
		nodes := []*node{r.start(1), r.start(2), r.start(3)}
		meet(t, nodes...)
		for _, node := range []raft.ID{3, 9} {
			if !nodes[2].isOnlyProcess([]uint64{uint64(node), 1, 2}) {
				t.Errorf("another process of node %d was found", node)
			}
		}
	})
}
