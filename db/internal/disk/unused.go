package disk

import (
	"math"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft"
)

// unusedPages remembers Engine.Unused of the databases whose files are open. The zero value is ready to use.
type unusedPages struct {
	of    map[*engine.Engine]unusedSample
	round uint64 // counts the calls of measure
}

// unusedSample is the result of Engine.Unused after the entry at an index. round is the last one in which the files were open.
type unusedSample struct {
	bytes int64
	index raft.Index
	round uint64
}

// measure returns the bytes by which the files still have to grow, and the unused bytes that a write finds in whichever file it
// changes. Unless exact is set, it examines a named database only after further entries, so that idle ones cost no system call.
func (u *unusedPages) measure(open []*engine.Engine, exact bool) (owed, reusable int64) {
	if u.round++; u.of == nil {
		u.of = make(map[*engine.Engine]unusedSample)
	}
	reusable = math.MaxInt64
	for _, e := range open {
		s := u.of[e]
		if index := e.Applied(); exact || index != s.index || e.ID() == engine.DefaultID {
			if bytes, ok := e.Unused(); ok {
				s.bytes, s.index = bytes, index
			}
		}
		s.round = u.round
		u.of[e] = s
		owed, reusable = owed+max(0, -s.bytes), min(reusable, max(0, s.bytes))
	}
	for e, s := range u.of {
		if s.round != u.round {
			delete(u.of, e)
		}
	}
	return owed, reusable
}
