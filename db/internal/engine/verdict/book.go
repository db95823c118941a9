package verdict

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// ErrAwaited is wrapped by the error of an entry that cannot be applied before a verdict is committed.
var ErrAwaited = errors.New("a verdict is awaited")

// Book contains the verdicts of one log. Its zero value is empty. Its methods may
// be called concurrently.
type Book struct {
	mu sync.Mutex
	// rulings contains the first verdict on each entry.
	rulings map[raft.Index]ruling
	// committed is the argument of Follow, or nil.
	committed func() raft.Index
}

type ruling struct {
	// at is the index of the Verdict.
	at          raft.Index
	isCommitted bool
	replacement []byte
}

// Follow gives the book a function that returns the newest entry that is committed and was passed to Stored.
func (b *Book) Follow(committed func() raft.Index) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.committed = committed
}

// Stored notes entries that have become the end of the log. Verdicts that were in their place or after it are gone.
func (b *Book) Stored(entries []raft.Entry) {
	if len(entries) == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.rulings, func(_ raft.Index, r ruling) bool { return r.at >= entries[0].ID.Index })
	b.note(entries, false)
}

// Committed notes entries from any part of the log that are known to be committed.
func (b *Book) Committed(entries []raft.Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.note(entries, true)
}

// Decide replaces the entry of a case without a Verdict, for a caller that has no log.
func (b *Book) Decide(c *Case) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(c.Entry.Index, ruling{c.Entry.Index, true, c.replacement})
}

func (b *Book) note(entries []raft.Entry, areCommitted bool) {
	for _, entry := range entries {
		if v := In(entry).GetVerdict(); v != nil && raft.Index(v.Index) < entry.ID.Index {
			b.add(raft.Index(v.Index), ruling{entry.ID.Index, areCommitted, v.Replacement})
		}
	}
}

func (b *Book) add(entry raft.Index, r ruling) {
	if b.rulings == nil {
		b.rulings = make(map[raft.Index]ruling)
	}
	if known, exists := b.rulings[entry]; !exists || r.at <= known.at {
		b.rulings[entry] = r
	}
}

// Forget removes the verdicts that stand at an index or before it.
func (b *Book) Forget(through raft.Index) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.rulings, func(_ raft.Index, r ruling) bool { return r.at <= through })
}

// Has reports whether the log has a verdict on an entry, and whether that is committed.
func (b *Book) Has(entry raft.Index) (exists, isCommitted bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r, exists := b.rulings[entry]
	return exists, exists && b.holds(r)
}

func (b *Book) holds(r ruling) bool {
	return r.isCommitted || b.committed != nil && r.at <= b.committed()
}

// Replace returns committed entries as they must be executed, and does not change its argument. The result ends before
// an entry whose verdict is not committed yet. If that is the first one, the error wraps ErrAwaited.
func (b *Book) Replace(entries []raft.Entry) ([]raft.Entry, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	isCopy := false
	for i := 0; i < len(entries) && len(b.rulings) > 0; i++ {
		switch r, exists := b.rulings[entries[i].ID.Index]; {
		case !exists:
		case r.at <= entries[len(entries)-1].ID.Index, b.holds(r):
			if !isCopy {
				entries, isCopy = slices.Clone(entries), true
			}
			entries[i].Data = r.replacement
		case i > 0:
			return entries[:i], nil
		default:
			return nil, fmt.Errorf("%w: entry %d contains it, and is not committed yet", ErrAwaited, r.at)
		}
	}
	return entries, nil
}

// The numbers of two fields of commandpb.Command.
const verdictField, failureField = 39, 40

// In returns the command of an entry with a Verdict, or nil. It decodes no other command.
func In(entry raft.Entry) *commandpb.Command {
	if !model.HasField(entry, verdictField) {
		return nil
	}
	c, _ := command.Decode(entry.Data) // the applier reports the error
	return c
}
