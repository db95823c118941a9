package heal

import (
	"os"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/files"
)

// Yield implements files.Keeper. It deletes the oldest files of replacedDir that are no longer evidence, but only if
// that frees enough.
func (k *Keeper) Yield(bytes int64) (hasFreed bool) {
	var chosen []string
	r := k.History.current.Load()
	for _, in := range r.Incidents {
		if bytes <= 0 || in.Kept == "" || slices.Contains(chosen, in.Kept) || r.needs(in.Kept) {
			continue
		}
		if info, err := os.Stat(k.Dir.File(in.Kept)); err == nil { // the operator may have deleted it
			chosen, bytes = append(chosen, in.Kept), bytes-info.Size()
		}
	}
	if bytes > 0 {
		return false
	}
	for _, kept := range chosen {
		files.RemoveDatabase(k.Dir.File(kept))
		k.Log.Warn("deleted a replaced database to make room for a copy; a consistency check has confirmed its healing",
			"node", k.Self, "file", k.Dir.File(kept))
	}
	k.History.change(func(r *records) {
		for i, in := range r.Incidents {
			if slices.Contains(chosen, in.Kept) {
				r.Incidents[i].Kept = ""
			}
		}
	})
	return true
}

// needs reports whether a kept file may contain rows that exist nowhere else. That is so until a check has confirmed
// its replacement, and forever if clients have received its results or no majority has refuted it.
func (r *records) needs(kept string) bool {
	return slices.ContainsFunc(r.Incidents, func(in Incident) bool {
		o := r.Origins[in.Database]
		isConfirmed := !in.IsOpen() && o.Source == 0 && o.Confirmed > o.Received
		return in.Kept == kept && (!isConfirmed || in.Acknowledged || in.Kind == Disputed)
	})
}
