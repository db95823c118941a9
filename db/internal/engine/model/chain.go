package model

import (
	"maps"

	"github.com/rsqld/rsqld/raft"
)

// Chain is a running hash of all results since the first entry: H = mix(H, number, code, changes and last rowid of each
// statement, effects, seed). Two replicas with the same Hash at the same Index had the same results for the same entries.
// If the hashes differ, the replicas have diverged.
//
// It detects accidental differences only: it has 64 bits and no key.
type Chain struct {
	Index raft.Index
	Hash  uint64
}

// ChainWindow is the number of newest entries for which the hash is kept. Replicas that have applied different numbers
// of entries can compare their hashes at an index that both have applied.
const ChainWindow = 64 << 10

// ChainPart is the number of hashes that are allocated at once.
const ChainPart = 1 << 10

// NextChain returns the chain after the entry with the given index, number in its database, and result. r is nil for an
// entry that is not a command.
func NextChain(c Chain, index raft.Index, number uint64, r *Result) Chain {
	h := Mix(c.Hash, number)
	if r != nil {
		h = Mix(h, uint64(r.Extended))
		h = Mix(h, uint64(r.Node))
		for i := range r.Statements {
			h = Mix(h, uint64(r.Statements[i].RowsAffected))
			h = Mix(h, uint64(r.Statements[i].LastInsertID))
		}
		if r.Effects.Hash != 0 && !r.Repeated {
			h = Mix(h, r.Effects.Hash)
		}
	}
	return Chain{index, h}
}

// Mix combines h and v. For a given h, different values of v produce different results, because multiplying by an odd
// constant and xoring a shifted value are invertible.
func Mix(h, v uint64) uint64 {
	h = (h ^ v) * 0x9e3779b97f4a7c15
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	return h ^ h>>29
}

// ChainHistory is a ring buffer of the hashes of the newest entries. It is empty after a start and contains only
// entries that this process has applied.
type ChainHistory struct {
	// first and last are the lowest and the highest stored index. first is 0 if the history is empty. There are no gaps
	// between them.
	first, last raft.Index
	// ring is allocated in parts, so that a node with few writes does not need all of it.
	ring [ChainWindow / ChainPart]*[ChainPart]uint64
}

func (h *ChainHistory) Add(chain []Chain) {
	for _, c := range chain {
		if h.first == 0 || c.Index != h.last+1 {
			h.first = c.Index
		}
		h.last = c.Index
		if h.last-h.first >= ChainWindow {
			h.first = h.last - ChainWindow + 1
		}
		part := &h.ring[c.Index%ChainWindow/ChainPart]
		if *part == nil {
			*part = new([ChainPart]uint64)
		}
		(*part)[c.Index%ChainPart] = c.Hash
	}
}

func (h *ChainHistory) Lookup(index raft.Index) (hash uint64, kept bool) {
	if h.first == 0 || index < h.first || index > h.last {
		return 0, false
	}
	return h.ring[index%ChainWindow/ChainPart][index%ChainPart], true
}

// ChainTrail contains the chains that the last ChainWindow entries have replaced, each in its database.
type ChainTrail struct {
	// links is a ring buffer. oldest is its beginning.
	links  []chainLink
	oldest int
}

// chainLink is the chain that a database had before an entry. The entry is 0 if the link is forgotten.
type chainLink struct {
	database DatabaseID
	before   Chain
	entry    raft.Index
}

// Add records the chain that a database had before an entry.
func (t *ChainTrail) Add(id DatabaseID, before Chain, entry raft.Index) {
	if len(t.links) < ChainWindow {
		t.links = append(t.links, chainLink{id, before, entry})
		return
	}
	t.links[t.oldest], t.oldest = chainLink{id, before, entry}, (t.oldest+1)%ChainWindow
}

// Forget removes the chains of a database.
func (t *ChainTrail) Forget(id DatabaseID) {
	for i := range t.links {
		if t.links[i].database == id {
			t.links[i].entry = 0
		}
	}
}

// Rewind replaces the newest chains of some databases by those at an index, and deletes the ones that it lacks.
func (t *ChainTrail) Rewind(chains map[DatabaseID]Chain, index raft.Index) {
	for _, l := range t.links {
		if l.before.Index <= index && index < l.entry && chains[l.database].Index > index {
			chains[l.database] = l.before
		}
	}
	maps.DeleteFunc(chains, func(_ DatabaseID, c Chain) bool { return c.Index > index })
}
