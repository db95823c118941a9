package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// clientTimeout is how long a client waits for an answer if all nodes are in one place. After that, the outcome of its
// request remains unknown.
const clientTimeout = time.Second

// client executes one operation after another. It never repeats an operation, so that only an error of the log can
// execute it twice.
type client struct {
	world  *World
	id     int
	chance *rand.Rand
	// attempt is the number of the operation. An answer to an earlier operation does not start the next one.
	attempt int
	// written is the number of acknowledged writes.
	written int
}

// pendingRead is a read that waits until a node has applied index.
type pendingRead struct {
	index raft.Index
	key   uint8
	done  func(Content)
}

func newClient(w *World, id int) *client {
	c := &client{world: w, id: id, chance: w.chance(fmt.Sprint("client ", id))}
	c.scheduleNext()
	return c
}

func (c *client) scheduleNext() {
	c.attempt++
	if c.world.idle {
		return
	}
	c.world.after(exponential(c.chance, c.world.swarm.think), c.act)
}

// act starts an operation.
func (c *client) act() {
	n := c.target()
	if n == nil {
		c.scheduleNext()
		return
	}
	key := uint8(c.chance.IntN(c.world.swarm.keys))
	// After a key has the maximum number of operations for the check, another key replaces it.
	for c.world.history.Full(keyName(key)) {
		key += uint8(c.world.swarm.keys)
	}
	attempt := c.attempt
	c.world.after(clientTimeout+4*c.world.network.distances.far, func() { c.next(attempt) })
	switch {
	case c.chance.IntN(3) == 0:
		c.get(n, key, attempt)
	case c.world.swarm.transactions && c.chance.IntN(2) == 0:
		c.transact(n, key, attempt)
	default:
		c.put(n, key, attempt)
	}
}

// next ends an operation unless it has already ended.
func (c *client) next(attempt int) {
	if attempt == c.attempt {
		c.scheduleNext()
	}
}

// target returns the node for the next request. In most cases it is the node that some node considers the leader.
func (c *client) target() *node {
	var up []*node
	for _, n := range c.world.nodes {
		if n.up && (!n.frozen() || n == c.world.limping) {
			up = append(up, n)
		}
	}
	if len(up) == 0 {
		return nil
	}
	n := up[c.chance.IntN(len(up))]
	if _, _, leader := n.handler.Role(); leader != 0 && c.chance.IntN(5) > 0 {
		if l := c.world.node(leader); l.up && (!l.frozen() || l == c.world.limping) {
			return l
		}
	}
	return n
}

func keyName(key uint8) string { return string('a' + rune(key)) }

func (c *client) put(n *node, key uint8, attempt int) {
	w := c.world
	write := command{append: c.chance.IntN(2) == 0, key: key, value: uint64(c.id)<<32 | uint64(attempt)}
	var call Call
	if write.append {
		call = w.history.Append(c.id, keyName(key), write.value)
	} else {
		call = w.history.Put(c.id, keyName(key), write.value)
	}
	padding := 0
	if w.swarm.size > 0 {
		padding = c.chance.IntN(w.swarm.size)
	}
	c.write(n, &replica.Proposal{Data: write.encode(padding)}, call, attempt, func(outcome) {})
}

// write proposes a command and records its result. It calls applied if the command reaches the state machine.
func (c *client) write(n *node, p *replica.Proposal, call Call, attempt int, applied func(outcome)) {
	w := c.world
	p.Done = func(a replica.Applied, err error) {
		n.speculation.remove(p)
		done, reached := a.Result.(outcome)
		switch {
		case done.executed:
			c.written++
			w.history.Done(call, done.content)
		case reached || neverExecuted(err):
			w.history.Refused(call)
		}
		if reached {
			applied(done)
		}
		c.next(attempt)
	}
	n.speculation.add(p, n.term)
	n.propose(p)
}

// neverExecuted reports whether an error guarantees that a proposal has no effect, now and later.
func neverExecuted(err error) bool {
	if errors.Is(err, replica.ErrOutcomeUnknown) {
		return false
	}
	for _, certain := range []error{raft.ErrNotLeader, raft.ErrTermChanged, raft.ErrBusy, raft.ErrTransferring,
		replica.ErrDropped, replica.ErrClosed, replica.ErrTooLarge, replica.ErrNoRoom} {
		if errors.Is(err, certain) {
			return true
		}
	}
	return false
}

func (c *client) get(n *node, key uint8, attempt int) {
	w := c.world
	call := w.history.Get(c.id, keyName(key))
	n.read(&replica.ReadRound{Done: func(index raft.Index, err error) {
		if err != nil {
			w.history.Refused(call)
			c.next(attempt)
			return
		}
		n.waiting = append(n.waiting, pendingRead{index, key, func(got Content) {
			w.history.Done(call, got)
			c.next(attempt)
		}})
		w.serveReads(n)
	}})
}

// serveReads answers the reads whose index a node has applied.
func (w *World) serveReads(n *node) {
	waiting := n.waiting
	n.waiting = nil
	for _, r := range waiting {
		if n.applier.Applied() >= r.index {
			r.done(n.machine.content[r.key])
		} else {
			n.waiting = append(n.waiting, r)
		}
	}
}
