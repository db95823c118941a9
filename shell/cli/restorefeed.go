package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/restore"
)

// keepChanges is the setting that turns the change feed on.
const keepChanges = "changes.keep"

// errRunningFeed refuses a restore that would let the consumers of another cluster read a running feed.
var errRunningFeed = errors.New("nothing was changed, because consumers with the saved tokens would skip changes " +
	"in the running change feed of this cluster: omit --keep-tokens, and give them new tokens after they have been " +
	"reset; or run `rsqld set " + keepChanges + "=off` first, after which all consumers must copy their tables again")

// holdFeed changes the settings of saved so that a restore into another cluster does not turn the change feed on, and
// no restore changes a running one. It returns a note for the operator, or "". keep is the setting in the backup, which
// saved lacks if it has only some databases.
//
// The log of that cluster uses the indexes of the saved one again, and no node can tell from which of the two a
// consumer has its position. With the feed on, a consumer that returns late would skip changes without an error. To
// turn a running feed off would delete the changes of all databases. So the restore is refused if it gives such a
// consumer access to a running feed.
func holdFeed(saved *restore.Inventory, keep string, present restore.Inventory, keepsTokens bool) (string, error) {
	isOn := func(keep string) bool { return cmp.Or(keep, "off") != "off" }
	const reset = "consumers would skip changes here with their positions in the cluster of the backup: " +
		"make them copy their tables again"
	isRunning := isOn(present.Settings[keepChanges])
	if isRunning { // a shorter time would delete changes that the consumers have not read
		delete(saved.Settings, keepChanges)
	}
	switch {
	case saved.Cluster == present.Cluster || !isOn(keep):
		return "", nil
	case !isRunning:
		delete(saved.Settings, keepChanges)
		return fmt.Sprintf("the change feed is off after this restore, because %s, and then run `rsqld set %s=%s`",
			reset, keepChanges, keep), nil
	case keepsTokens && !hasTokensOf(present, *saved):
		return "", errRunningFeed
	}
	return "the change feed stays on, but " + reset, nil
}

// hasTokensOf reports whether a cluster has all saved tokens already, from an earlier restore.
func hasTokensOf(present, saved restore.Inventory) bool {
	hashes := func(in restore.Inventory) (all []string) {
		for _, u := range in.Users {
			for _, t := range u.Tokens {
				all = append(all, t.SHA256)
			}
		}
		return all
	}
	known := hashes(present)
	return !slices.ContainsFunc(hashes(saved), func(hash string) bool { return !slices.Contains(known, hash) })
}
