package sim

import (
	"fmt"

	"github.com/rsqld/rsqld/raft"
)

// shadow is the expected state of a node's log according to its writes. It contains the entries after base with hashes
// of their contents.
type shadow struct {
	hard    raft.HardState
	base    raft.EntryID
	entries []shadowEntry
	// configurations contains the configuration as of base and those in the entries, ordered by index.
	configurations []raft.ConfigurationAt
	// repaired reports that hard is unknown because a repair has determined it.
	repaired bool
}

// shadowEntry is the ID of an entry and the hash of its content.
type shadowEntry struct {
	id   raft.EntryID
	hash uint64
}

func (s *shadow) last() raft.EntryID {
	if len(s.entries) == 0 {
		return s.base
	}
	return s.entries[len(s.entries)-1].id
}

// entryAt returns the entry at an index if the log contains it.
func (s *shadow) entryAt(index raft.Index) (shadowEntry, bool) {
	if index <= s.base.Index || index > s.last().Index {
		return shadowEntry{}, false
	}
	return s.entries[index-s.base.Index-1], true
}

// holds reports whether the log contains an entry or has compacted it.
func (s *shadow) holds(id raft.EntryID) bool {
	e, found := s.entryAt(id.Index)
	return found && e.id == id || id.Index <= s.base.Index
}

// configuration returns the current configuration.
func (s *shadow) configuration() raft.ConfigurationAt {
	if len(s.configurations) == 0 {
		return raft.ConfigurationAt{}
	}
	return s.configurations[len(s.configurations)-1]
}

// apply applies a write.
func (s *shadow) apply(w *World, write *raft.Write) {
	s.hard = write.HardState
	if base := write.Snapshot; base != nil && !s.holds(base.Applied) {
		s.base, s.entries = base.Applied, nil
		s.configurations = []raft.ConfigurationAt{{Index: base.ConfigurationIndex, Configuration: base.Configuration}}
	}
	if from := write.TruncateFrom; from > s.base.Index && from <= s.last().Index {
		s.entries = s.entries[:from-s.base.Index-1]
		for len(s.configurations) > 0 && s.configuration().Index >= from {
			s.configurations = s.configurations[:len(s.configurations)-1]
		}
	}
	for i := range write.Entries {
		e := &write.Entries[i]
		if e.ID.Index != s.last().Index+1 {
			w.fail("contiguous-writes", "entry %v was written after %v", e.ID, s.last())
			return
		}
		s.entries = append(s.entries, shadowEntry{e.ID, mixEntry(0, e)})
		if e.Kind == raft.EntryConfiguration {
			c, err := raft.DecodeConfiguration(e.Data)
			if err != nil {
				w.fail("contiguous-writes", "entry %v contains no valid configuration: %v", e.ID, err)
			}
			s.configurations = append(s.configurations, raft.ConfigurationAt{Index: e.ID.Index, Configuration: c})
		}
	}
}

// rebase removes the entries up to base and those after last.
func (s *shadow) rebase(base, last raft.EntryID) {
	var kept []shadowEntry
	for _, e := range s.entries {
		if e.id.Index > base.Index && e.id.Index <= last.Index {
			kept = append(kept, e)
		}
	}
	s.base, s.entries = base, kept
	for len(s.configurations) > 0 && s.configuration().Index > max(base.Index, last.Index) {
		s.configurations = s.configurations[:len(s.configurations)-1]
	}
}

// clone returns an independent copy.
func (s *shadow) clone() shadow {
	c := *s
	c.entries = append([]shadowEntry(nil), s.entries...)
	c.configurations = append([]raft.ConfigurationAt(nil), s.configurations...)
	return c
}

// differs describes the difference between a recovered log and s, or returns "".
func (s *shadow) differs(hard raft.HardState, log *raft.Log) string {
	switch {
	case hard != s.hard:
		return fmt.Sprintf("the hard state is %+v, but %+v was written", hard, s.hard)
	case log.Last != s.last():
		return fmt.Sprintf("the log ends at %v, but entries up to %v were written", log.Last, s.last())
	}
	for i, run := range log.Runs {
		end := log.Last.Index
		if i+1 < len(log.Runs) {
			end = log.Runs[i+1].First - 1
		}
		for index := run.First; index <= end; index++ {
			if e, found := s.entryAt(index); found && e.id.Term != run.Term {
				return fmt.Sprintf("entry %d has the term %d, but %v was written", index, run.Term, e.id)
			}
		}
	}
	for i := range log.Tail {
		if e, found := s.entryAt(log.Tail[i].ID.Index); found && e.hash != mixEntry(0, &log.Tail[i]) {
			return fmt.Sprintf("entry %v does not have the written content", e.id)
		}
	}
	return ""
}

// promises contains what a node has sent to others and must therefore remember durably.
type promises struct {
	term  raft.Term
	votes map[raft.Term]raft.ID
	acked raft.EntryID
}
