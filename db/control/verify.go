package control

import (
	"context"
	"strings"
)

// NodeHash is the result of a consistency check on one member.
type NodeHash struct {
	ID    uint64 `column:"id"`
	Name  string `column:"name"`
	Index uint64 `column:"index"`
	// Hash covers all databases. If it is empty, Rows and Seconds are nil.
	Hash    string   `column:"hash,null"`
	Rows    *int64   `column:"rows"`
	Seconds *float64 `column:"seconds"`
	// State is "equal", or "differs" with the databases if the cluster has several, or the reason why there is no hash.
	State string `column:"state"`
}

// IsEqual reports whether the member has hashed all databases, and differs in none.
func (h NodeHash) IsEqual() bool { return h.State == "equal" }

// Differs reports whether a database of the member differs from the majority, or from any copy if there is none.
func (h NodeHash) Differs() bool { return strings.HasPrefix(h.State, "differs") }

// Verify compares the databases of all members as of one log index. A copy that differs from its majority then heals.
func (c Client) Verify(ctx context.Context) ([]NodeHash, error) {
	return Query[NodeHash](ctx, c, "verify")
}
