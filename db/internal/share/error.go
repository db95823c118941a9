package share

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Error reports that a pool has no room for a user.
type Error struct {
	Kind *Kind
	Size int64
	// Holders says who holds how much, with only the names that the refused user may learn.
	Holders string
	// Cause is why the user has stopped to wait, or nil if it has not waited.
	Cause error
}

func (e *Error) Error() string {
	limit := ""
	if e.Kind.limit != "" {
		limit = " (" + e.Kind.limit + ")"
	}
	return fmt.Sprintf("all %d %s of this node are in use%s: %s", e.Size, e.Kind.units, limit, e.Holders)
}

func (e *Error) Unwrap() error { return e.Cause }

// namedHolders is the maximum number of names in an Error.
const namedHolders = 3

// refusal returns the error for a user. The caller holds p.mu.
func (p *Pool) refusal(u User, cause error) *Error {
	known := slices.DeleteFunc(slices.Collect(maps.Keys(p.held)), func(holder User) bool { return !u.knows(holder) })
	slices.SortFunc(known, func(a, b User) int {
		return cmp.Or(cmp.Compare(p.held[b], p.held[a]), cmp.Compare(a.Name(), b.Name()))
	})
	var parts []string
	rest := p.used
	for _, holder := range known[:min(len(known), namedHolders)] {
		parts = append(parts, fmt.Sprintf("%s holds %d", holder.Name(), p.held[holder]))
		rest -= p.held[holder]
	}
	if rest > 0 {
		parts = append(parts, fmt.Sprintf("other users hold %d", rest))
	}
	holders := cmp.Or(strings.Join(parts, ", "), "the request alone needs more")
	return &Error{Kind: p.kind, Size: p.size, Holders: holders + " (pool " + p.kind.Name + ")", Cause: cause}
}

// holders tells an administrator who holds how much.
func (p *Pool) holders() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refusal(User{}, nil).Holders
}
