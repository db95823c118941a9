package store

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	mathrand "math/rand/v2"
	"sync"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
)

// entropy saves a system call for each write. The first left bytes are unused.
var entropy struct {
	sync.Mutex
	bytes [1024]byte
	left  int
}

// newRandomKey returns 128 bits from crypto/rand.
func newRandomKey() (key model.RandomKey) {
	entropy.Lock()
	defer entropy.Unlock()
	if entropy.left == 0 {
		entropy.left, _ = rand.Read(entropy.bytes[:]) // it never fails
	}
	for i := range key {
		entropy.left -= 8
		key[i] = binary.LittleEndian.Uint64(entropy.bytes[entropy.left:])
	}
	return key
}

// Randomize gives a command a new seed. A script also gets a new key, or none if the execution version has no keys.
func Randomize(c *commandpb.Command, version uint32) {
	c.Seed = mathrand.Uint64()
	if s := c.GetScript(); s != nil {
		var key model.RandomKey
		if version >= uint32(model.SecretRandom) {
			key = newRandomKey()
		}
		s.KeyLow, s.KeyHigh = key[0], key[1]
	}
}

// awaitVersion delays a script that would get no key until a new leader has applied the entries of its predecessors.
// One of them may have announced the execution version with keys, after which users replace their secrets.
func (st *Store) awaitVersion(ctx context.Context, term raft.Term, c *commandpb.Command) *fault.Error {
	if c.GetScript() == nil || model.SecretRandom.In(st.engine.Execution()) || st.databases.AppliedTerm() >= term {
		return nil
	}
	return st.cluster.CatchUp(ctx)
}
