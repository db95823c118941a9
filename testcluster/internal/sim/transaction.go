package sim

import (
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// speculation contains the commands that a node has proposed and that have no result yet, in their order. It knows no
// other entries, and not which commands the handler will refuse. Only the chain check protects a transaction from these.
type speculation []pendingCommand

// pendingCommand is a proposal, and the term of its node when it was queued.
type pendingCommand struct {
	*replica.Proposal
	term raft.Term
}

func (s *speculation) add(p *replica.Proposal, term raft.Term) {
	*s = append(*s, pendingCommand{p, term})
}

func (s *speculation) remove(p *replica.Proposal) {
	*s = slices.DeleteFunc(*s, func(c pendingCommand) bool { return c.Proposal == p })
}

// view is what a transaction sees of a key.
type view struct {
	content Content
	chain   uint64
	// pending is the number of pending commands that it includes.
	pending int
}

// read returns a key as it will be if the pending commands of a term are the next entries of a machine.
func (s speculation) read(m *machine, term raft.Term, key uint8) view {
	v := view{content: m.content[key], chain: m.chain}
	for _, p := range s {
		if p.term != term {
			continue
		}
		if c := decode(p.Data); c.key == key && c.follows(v.chain) {
			v.content = c.on(v.content)
		}
		v.pending++
		id := raft.EntryID{Term: term, Index: m.applied.Index + raft.Index(v.pending)}
		v.chain = mixEntry(v.chain, &raft.Entry{ID: id, Kind: raft.EntryCommand, Data: p.Data})
	}
	return v
}

// openTime is the mean time between the read of a concurrent transaction and its commit.
const openTime = 5 * time.Millisecond

// transact reads a key and appends to a key in one transaction. A pipelined transaction excludes other writers, so it takes
// no time. A concurrent one commits later, if its read still has the same result.
func (c *client) transact(n *node, key uint8, attempt int) {
	w, term := c.world, n.term
	write := command{append: true, key: key, value: uint64(c.id)<<32 | uint64(attempt), transaction: true, read: uint8(c.chance.IntN(w.swarm.keys))}
	call := w.history.Append(c.id, keyName(key), write.value)
	seen := n.speculation.read(n.machine, term, write.read).content
	commit := func() {
		now := n.speculation.read(n.machine, term, write.read)
		if now.content != seen {
			w.counts.Conflicts++
			w.history.Refused(call)
			c.next(attempt)
			return
		}
		write.chain = now.chain
		c.write(n, &replica.Proposal{Term: term, Data: write.encode(0)}, call, attempt, func(done outcome) {
			switch {
			case !done.executed:
				w.counts.Unchained++
			case done.read != seen:
				w.fail("serializable", "client %d commits after it has read %x in %s, which contains %x", c.id, seen, keyName(write.read), done.read)
			case now.pending > 0:
				w.counts.Pipelined++
			}
		})
	}
	if c.chance.IntN(2) == 0 {
		commit()
	} else {
		n.later(n.life, exponential(c.chance, openTime), commit)
	}
}
