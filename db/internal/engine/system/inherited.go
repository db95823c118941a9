package system

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// inherited is what a named database takes from default instead of storing it. Entries that change it are barriers, so
// it is the same for an entry on all replicas, also in a replay.
type inherited struct {
	limits    model.Settings
	execution model.Execution
	timeSet   raft.Index
	maxSize   int64
}

// inheritedBy returns what a database inherits. s is the state of default.
func (s *State) inheritedBy(id model.DatabaseID) inherited {
	return inherited{s.limitsOf(id), s.Execution, s.timeSet, s.maxSizeOf(id)}
}

// Inherit adds to the state of a file what it does not store. parent is the state of default, which may be s.
func (s *State) Inherit(parent *State, id model.DatabaseID) {
	h := parent.inheritedBy(id)
	s.Settings, s.Limits, s.Execution = parent.Settings, h.limits, h.execution
	s.timeSet, s.MaxSize = h.timeSet, h.maxSize
	if id != model.DefaultID && s.Base.Applied.Index < s.timeSet {
		s.Time = 0 // the clock of the next entry replaces it
	}
}

// IsCurrentWith reports whether the state of a database has what it would inherit from parent now.
func (s *State) IsCurrentWith(parent *State, id model.DatabaseID) bool {
	return parent.inheritedBy(id) == inherited{s.Limits, s.Execution, s.timeSet, s.MaxSize}
}
