package httpapi

import "sync"

// maxBoundTokens is the number of tokens that boundTokens remembers.
const maxBoundTokens = 1 << 14

// boundTokens contains hashes of tokens whose users are bound to a database. Only a node knows that, and a proxy must
// accept their requests during an outage too. A token never changes its database.
type boundTokens struct {
	mu     sync.Mutex
	hashes map[string]bool
}

func (b *boundTokens) has(hash string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hashes[hash]
}

func (b *boundTokens) add(hash string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.hashes == nil || len(b.hashes) >= maxBoundTokens { // the tokens in use return with their next requests
		b.hashes = make(map[string]bool)
	}
	b.hashes[hash] = true
}
