package disk

import (
	"math"

	"github.com/rsqld/rsqld/db/internal/engine"
)

// unusedPages remembers Engine.Unused of the databases whose files are open, because a busy one does not tell it.
type unusedPages map[*engine.Engine]int64

// measure returns the unused bytes that a write finds in whichever file it changes.
func (u *unusedPages) measure(open []*engine.Engine) (reusable int64) {
	now := make(unusedPages, len(open))
	reusable = math.MaxInt64
	for _, e := range open {
		bytes, ok := e.Unused()
		if !ok {
			bytes = (*u)[e]
		}
		now[e], reusable = bytes, min(reusable, max(0, bytes))
	}
	*u = now
	return reusable
}
