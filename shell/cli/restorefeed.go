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
// a note for the operator, or "".
//
// The log of that cluster uses the indexes of the saved one again, and no node can tell from which of the two a
// consumer has its position. With the feed on, a consumer that returns late would skip changes without an error. Only a
// cluster that may have consumers of its own keeps a feed that is on.
func holdFeed(saved *restore.Inventory, present restore.Inventory) (note string) {
	isOn := func(in restore.Inventory) bool { return cmp.Or(in.Settings[keepChanges], "off") != "off" }
	if saved.Cluster == present.Cluster || !isOn(*saved) {
		return ""
	}
	const reset = "consumers would skip changes here with their positions in the cluster of the backup: " +
		"make them copy their tables again"
	if isOn(present) && slices.ContainsFunc(present.Users, func(u restore.User) bool { return !u.IsFirstAdmin() }) {
		return "the change feed stays on, but " + reset
	}
	keep := saved.Settings[keepChanges]
	if delete(saved.Settings, keepChanges); isOn(present) {
		saved.Settings[keepChanges] = "off"
	}
	return fmt.Sprintf("the change feed is off after this restore, because %s, and then run `rsqld set %s=%s`",
		reset, keepChanges, keep)
}
