package heal

import (
	"fmt"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/incident"
)

// quarantineAbandoned quarantines this node if Raft has found that the cluster has another history. The snapshot of the
// leader is then a healing, which keeps the old files.
func (hl *Healer) quarantineAbandoned() {
	generation, status := hl.databases.Generation(), hl.replica.Status()
	// Databases beyond the commit index are those of the snapshot, which the status shows a moment later.
	if !status.Diverged || hl.databases.Quarantined() != nil || hl.databases.Applied() > status.Commit {
		return
	}
	chain := hexChain(hl.databases.Chain().Hash)
	q := datadir.Quarantine{Index: status.Commit, Mine: chain, Others: chain, Generation: generation, Abandoned: true}
	hl.incidents.Record(incident.Event{
		Kind: incident.AbandonedWrites, Key: fmt.Sprint(hl.self.Node, status.Last), Node: hl.self.Name,
		Text: fmt.Sprintf("had another history than the leader up to entry %d, as after a return to older disks, "+
			"and discards the writes that the leader lacks", status.Last.Index),
		Remedy: "compare the rows with the files in " + replacedDir + "/ of its data directory",
	})
	hl.quarantine.enter(model.Chain{}, q)
}
