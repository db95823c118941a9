package store

import "slices"

// SQL for SQLite has no FOR UPDATE, so the leader infers it. If a transaction reads a column and later writes it, or
// the other way round, the text of the earlier statement claims that column for both from then on. Otherwise two
// transactions would both pass that statement, and then wait for each other. A text that is not known yet claims all
// its columns for both.
//
// An insert has a guard of its own, which stands for the next id of its table. Every insert changes that id. It depends
// on it only if it gets no reserved id or its transaction sees the order of the ids, which its first conflict shows, or
// if it generates keys that must follow the order of the commits. Until a text has run, it is assumed to generate keys.

// habit is what the leader knows about a text. All fields are guarded by guards.mu.
type habit struct {
	table   uint64
	inserts bool
	access  access
	// reused contains the columns of access with which a later statement of the same transaction has collided.
	reused columns
	// isKnown reports that a transaction with the text has ended, and hasConflicted that noteConflict was called.
	isKnown, hasConflicted bool
	// hasRun reports that noteInsert was called, and generatesKeys that one of the calls has said so.
	hasRun, generatesKeys bool
}

// needs returns the access that a statement claims, and the columns that its transaction will probably reuse. ok is
// false if it claims nothing. ordersIDs is BeginOptions.OrderIDs.
func (h *habit) needs(ordersIDs bool) (a access, guess columns, ok bool) {
	switch {
	case h.inserts && (h.hasConflicted || ordersIDs && (h.generatesKeys || !h.hasRun)):
		return access{allColumns, allColumns}, nil, true
	case h.inserts:
		return access{writes: allColumns}, nil, true
	case !h.isKnown && len(h.access.writes) == 0:
		return h.access, h.access.reads, true
	case !h.isKnown:
		return h.access, h.access.writes, true
	}
	return h.access, h.reused, len(h.access.writes) > 0 || len(h.reused) > 0 || h.hasConflicted
}

// habits contains those of a database by the Text of their labels. The zero value is ready for use.
type habits struct{ byText map[uint64]*habit }

// of returns the habit of a text with a label.
func (hs *habits) of(l label, text string) *habit {
	h := hs.byText[l.Text]
	if h == nil {
		if hs.byText == nil || len(hs.byText) >= maxRemembered {
			hs.byText = make(map[uint64]*habit)
		}
		h = &habit{table: l.table, inserts: l.Inserts, access: accessOf(text)}
		hs.byText[l.Text] = h
	}
	return h
}

// history contains the habits of the texts that a transaction has executed, each once.
type history []executed

type executed struct {
	habit *habit
	// isReused reports that a later statement of this transaction has collided with the text.
	isReused bool
}

// add learns from the next statement of the transaction.
func (y *history) add(next *habit) {
	for i, earlier := range *y {
		switch h := earlier.habit; {
		case h.table != next.table, h == next:
		case h.inserts:
			h.hasConflicted = h.hasConflicted || next.inserts && next.hasConflicted
		case h.access.collides(next.access):
			h.reused, (*y)[i].isReused = h.reused.union(h.access.collisions(next.access)), true
		}
	}
	if !slices.ContainsFunc(*y, func(e executed) bool { return e.habit == next }) {
		*y = append(*y, executed{habit: next})
	}
}

// hasReused reports whether a later statement has collided with a text.
func (y history) hasReused(h *habit) bool { return slices.Contains(y, executed{h, true}) }
