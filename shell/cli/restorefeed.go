package cli

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/restore"
)

// keepChanges is the setting that turns the change feed on.
const keepChanges = "changes.keep"

// holdFeed changes the settings of saved so that a restore into another cluster leaves the change feed off, and returns
// a note for the operator, or "". keep is the setting in the backup, which saved lacks if it has only some databases.
//
// The log of that cluster uses the indexes of the saved one again, and no node can tell from which of the two a
// consumer has its position. With the feed on, a consumer that returns late would skip changes without an error. So a
// feed that is on stays on only if the restore gives no such consumer its access back.
func holdFeed(saved *restore.Inventory, keep string, present restore.Inventory, keepsTokens bool) (note string) {
	isOn := func(keep string) bool { return cmp.Or(keep, "off") != "off" }
	if saved.Cluster == present.Cluster || !isOn(keep) {
		return ""
	}
	const reset = "consumers would skip changes here with their positions in the cluster of the backup: " +
		"make them copy their tables again"
	wasOn := isOn(present.Settings[keepChanges])
	if wasOn && (!keepsTokens || hasTokensOf(present, *saved)) {
		return "the change feed stays on, but " + reset
	}
	delete(saved.Settings, keepChanges)
	if wasOn {
		if saved.Settings == nil {
			saved.Settings = make(map[string]string)
		}
		saved.Settings[keepChanges] = "off"
	}
	return fmt.Sprintf("the change feed is off after this restore, because %s, and then run `rsqld set %s=%s`",
		reset, keepChanges, keep)
}

// hasTokensOf reports whether an earlier restore has given a cluster the saved tokens, of which there must be one.
func hasTokensOf(present, saved restore.Inventory) bool {
	hashes := func(in restore.Inventory) (all []string) {
		for _, u := range in.Users {
			for _, t := range u.Tokens {
				all = append(all, t.SHA256)
			}
		}
		return all
	}
	known, wanted := hashes(present), hashes(saved)
	return wanted != nil && !slices.ContainsFunc(wanted, func(hash string) bool { return !slices.Contains(known, hash) })
}
