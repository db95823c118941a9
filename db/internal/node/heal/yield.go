package heal

import (
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/files"
)

// expendable yields the files of replacedDir that are no longer evidence with their sizes, the oldest first.
func (k *Keeper) expendable(yield func(kept string, bytes int64) bool) {
	r, seen := k.History.current.Load(), make(map[string]bool)
	for _, in := range r.Incidents {
		if in.Kept == "" || seen[in.Kept] || r.needs(in.Kept) {
			continue
		}
		seen[in.Kept] = true
		// The operator may have deleted it.
		if bytes := files.DatabaseBytes(k.Dir.File(in.Kept)); bytes > 0 && !yield(in.Kept, bytes) {
			return
		}
	}
}

// Spare implements files.Holder.
func (k *Keeper) Spare() (bytes int64) {
	for _, size := range k.expendable {
		bytes += size
	}
	return bytes
}

// Release implements files.Holder.
func (k *Keeper) Release(bytes int64) {
	var chosen []string
	for kept, size := range k.expendable {
		if bytes > 0 {
			chosen, bytes = append(chosen, kept), bytes-size
		}
	}
	for _, kept := range chosen {
		files.RemoveDatabase(k.Dir.File(kept))
		k.Log.Warn("deleted a replaced database to make room; a consistency check has confirmed its repair",
			"node", k.Self, "file", k.Dir.File(kept))
	}
	k.History.change(func(r *records) {
		for i, in := range r.Incidents {
			if slices.Contains(chosen, in.Kept) {
				r.Incidents[i].Kept = ""
			}
		}
	})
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
