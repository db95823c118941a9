package sim

import (
	"encoding/binary"
	"errors"

	"github.com/rsqld/rsqld/raft"
)

// errMachine is a transient error of a state machine.
var errMachine = errors.New("simulated state machine: no memory")

// command is a command of a client: it sets a key to a value or appends a value to it.
type command struct {
	append bool
	key    uint8
	value  uint64
	// transaction reports that the command has read the key read, and is refused unless the machine's chain is chain.
	transaction bool
	read        uint8
	chain       uint64
}

// The sizes of a command, and of the additional fields of a transaction.
const (
	commandSize     = 10
	transactionSize = 9
)

// The bits of the first byte of a command.
const (
	appendBit = 1 << iota
	transactionBit
)

// encode returns the command with padding, which varies the size of entries.
func (c command) encode(padding int) []byte {
	b := binary.LittleEndian.AppendUint64(append(make([]byte, 0, commandSize+transactionSize+padding), 0, c.key), c.value)
	if c.append {
		b[0] |= appendBit
	}
	if c.transaction {
		b[0] |= transactionBit
		b = binary.LittleEndian.AppendUint64(append(b, c.read), c.chain)
	}
	return b[:len(b)+padding]
}

func decode(b []byte) command {
	c := command{append: b[0]&appendBit != 0, transaction: b[0]&transactionBit != 0, key: b[1], value: binary.LittleEndian.Uint64(b[2:])}
	if c.transaction {
		c.read, c.chain = b[commandSize], binary.LittleEndian.Uint64(b[commandSize+1:])
	}
	return c
}

// follows reports whether the command is executed after the entries with this chain.
func (c command) follows(chain uint64) bool { return !c.transaction || c.chain == chain }

// on returns the content of the command's key after it.
func (c command) on(old Content) Content {
	if !c.append {
		old = 0
	}
	return old.Append(c.value)
}

// outcome is the result of a command.
type outcome struct {
	executed bool
	// content is the new content of the command's key, and read that of the key that a transaction has read, before it.
	content, read Content
}

// machine is a map with a hash chain over the applied entries. In a power failure it loses its newest unsynced entries,
// like a database that stores the applied index in the same transaction as the rows.
type machine struct {
	node *node
	// base describes the applied state, applied equals base.Applied, and chain is the hash of all applied entries.
	base    raft.Base
	applied raft.EntryID
	chain   uint64
	content map[uint8]Content
	// restored reports that a snapshot was installed, so that the state was ahead of the log.
	restored bool
	// undo contains the states since the last durable one, oldest first.
	undo []undo
}

// undo is the state before an entry.
type undo struct {
	base    raft.Base
	chain   uint64
	key     uint8
	content Content
	changed bool
}

// syncEvery is the mean number of entries after which the applied state becomes durable.
const syncEvery = 40

func newMachine(n *node) *machine { return &machine{node: n, content: map[uint8]Content{}} }

// Apply implements raft.Machine.
func (m *machine) Apply(entries []raft.Entry) (results []raft.Result, err error) {
	n := m.node
	for i := range entries {
		if !n.world.calm && happens(n.chance, n.world.swarm.applyErrors) {
			return results, errMachine
		}
		results = append(results, m.apply(&entries[i]))
		if n.chance.IntN(syncEvery) == 0 {
			m.undo = m.undo[:0]
		}
	}
	return results, nil
}

func (m *machine) apply(e *raft.Entry) raft.Result {
	before := undo{base: m.base, chain: m.chain}
	m.applied = e.ID
	m.base.Applied = e.ID
	m.chain = mixEntry(m.chain, e)
	var result raft.Result
	switch e.Kind {
	case raft.EntryConfiguration:
		// The consensus core has already decoded it.
		m.base.Configuration, _ = raft.DecodeConfiguration(e.Data)
		m.base.ConfigurationIndex = e.ID.Index
	case raft.EntryCommand:
		c := decode(e.Data)
		done := outcome{executed: c.follows(before.chain), read: m.content[c.read]}
		if done.executed {
			before.changed, before.key, before.content = true, c.key, m.content[c.key]
			done.content = c.on(before.content)
			m.content[c.key] = done.content
		}
		result = done
	}
	m.undo = append(m.undo, before)
	m.node.world.checker.applied(m.node, e, before.changed)
	return result
}

// Base implements raft.Machine. It returns the newest state, although a power failure may revert it: the lost entries
// are applied again.
func (m *machine) Base() (raft.Base, error) { return m.base, nil }

// crash reverts the entries that a power failure loses.
func (m *machine) crash(power bool) {
	if !power || len(m.undo) == 0 {
		return
	}
	for keep := m.node.chance.IntN(len(m.undo) + 1); len(m.undo) > keep; {
		last := len(m.undo) - 1
		u := m.undo[last]
		m.base, m.applied, m.chain = u.base, u.base.Applied, u.chain
		if u.changed {
			m.content[u.key] = u.content
		}
		m.undo = m.undo[:last]
	}
}

// mixEntry adds an entry to a hash chain.
func mixEntry(chain uint64, e *raft.Entry) uint64 {
	h := chain
	for _, v := range [...]uint64{uint64(e.ID.Term), uint64(e.ID.Index), uint64(e.Kind), uint64(len(e.Data))} {
		h = (h ^ v) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	// The padding of a command consists of zeros, so that its length is sufficient.
	for _, b := range e.Data[:min(len(e.Data), 2*commandSize)] {
		h = (h ^ uint64(b)) * 1099511628211
	}
	return h ^ h>>32
}
