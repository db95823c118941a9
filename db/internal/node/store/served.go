package store

import (
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
)

// A cluster that was stopped with an old release begins below model.ServedVersion. These versions have known losses, so
// they execute only what the log already has. The leader leaves them at once, and SQL that writes waits for that.

// Unserved tells why the cluster of a database default accepts no SQL that writes, and what to do, or returns "".
func Unserved(root *engine.Engine) (text, remedy string) {
	version := root.Execution()
	if model.IsServed(version) {
		return "", ""
	}
	text = fmt.Sprintf("the cluster uses execution version %d, and writes need version %d", version, model.ServedVersion)
	if root.ManualUpgrade() {
		return text, "run `rsqld set cluster.upgrade=auto`"
	}
	return text, "start a majority of the voters with this release; the leader then upgrades the cluster, " +
		"after the repair of any damaged database; if that cannot be repaired now, run `rsqld upgrade`"
}

// awaitServed waits until the cluster accepts SQL that writes. It fails at once if only the operator can bring that about.
func (sh *shared) awaitServed(ctx context.Context) *fault.Error {
	root := sh.databases.Default()
	if model.IsServed(root.Execution()) {
		return nil
	}
	ctx, cancel := sh.cluster.Bounded(ctx)
	defer cancel()
	for {
		applied := sh.replica.Applied()
		switch text, remedy := Unserved(root); {
		case text == "":
			return nil
		case root.ManualUpgrade():
			return fault.Denied("%s: %s", text, remedy)
		case sh.replica.WaitApplied(ctx, applied+1) != nil:
			return fault.Busy(text + ": try again when the leader has upgraded it; `rsqld status` says what it waits for")
		}
	}
}
