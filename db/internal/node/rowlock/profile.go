package rowlock

import "slices"

// SQLite has no FOR UPDATE, so the leader infers the intent of a statement. If a transaction reads a column and later
// writes it, or the other way round, the text of the earlier statement locks that column for both from then on.
// Otherwise two transactions would both pass that statement, and then wait for each other. A text that is not known yet
// locks all its columns for both.
//
// An insert locks the next id of its table, which every insert writes. It also reads that id if it gets no reserved id
// or its transaction sees the order of the ids, which its first conflict shows, or if it generates keys that must
// follow the order of the commits. Until a text has run, it is assumed to generate keys.

// profile is what the leader knows about a text. All fields are protected by Manager.mu.
type profile struct {
	table   uint64
	inserts bool
	mode    mode
	// reused contains the columns of mode with which a later statement of the same transaction has conflicted.
	reused columns
	// isKnown reports that a transaction with the text has ended, and hasConflicted that it was part of a conflict.
	isKnown, hasConflicted bool
	// hasRun reports that the insert was executed, and generatesKeys that SQLite has chosen a key for it.
	hasRun, generatesKeys bool
}

func (p *profile) mayGenerateKeys() bool { return p.inserts && (p.generatesKeys || !p.hasRun) }

// needs returns the mode that a statement requests, and the columns that its transaction will probably reuse. ok is
// false if it requests nothing. ordersIDs is the field of the Owner.
func (p *profile) needs(ordersIDs bool) (own mode, intent columns, ok bool) {
	switch {
	case p.inserts && (p.hasConflicted || ordersIDs && p.mayGenerateKeys()):
		return mode{allColumns, allColumns}, nil, true
	case p.inserts:
		return mode{writes: allColumns}, nil, true
	case !p.isKnown && len(p.mode.writes) == 0:
		return p.mode, p.mode.reads, true
	case !p.isKnown:
		return p.mode, p.mode.writes, true
	}
	return p.mode, p.reused, len(p.mode.writes) > 0 || len(p.reused) > 0 || p.hasConflicted
}

// profileOf returns the profile of a text with a label.
func (m *Manager) profileOf(l label, text string) *profile {
	p := m.profiles[l.Text]
	if p == nil {
		if m.profiles == nil || len(m.profiles) >= maxRemembered {
			m.profiles = make(map[uint64]*profile)
		}
		p = &profile{table: l.table, inserts: l.Inserts, mode: modeOf(text)}
		m.profiles[l.Text] = p
	}
	return p
}

// history contains the profiles of the texts that a transaction has executed, each once.
type history []executed

type executed struct {
	profile *profile
	// isReused reports that a later statement of this transaction has conflicted with the text.
	isReused bool
}

// add learns from the next statement of the transaction.
func (y *history) add(next *profile) {
	for i, earlier := range *y {
		switch p := earlier.profile; {
		case p.table != next.table, p == next:
		case p.inserts:
			p.hasConflicted = p.hasConflicted || next.inserts && next.hasConflicted
		case p.mode.conflicts(next.mode):
			p.reused, (*y)[i].isReused = p.reused.union(p.mode.conflicting(next.mode)), true
		}
	}
	if !slices.ContainsFunc(*y, func(e executed) bool { return e.profile == next }) {
		*y = append(*y, executed{profile: next})
	}
}
