package store

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
)

// ProposeVerdict appends a Verdict. It takes no write lock, which the failed entry may hold, and does not wait, because
// the applier may be its caller.
func (ss *Stores) ProposeVerdict(ctx context.Context, term raft.Term, c *commandpb.Command) *fault.Error {
	st, failed := ss.Of(model.DatabaseID(c.Database))
	if failed == nil {
		_, failed = st.queue(ctx, submission{term: term, command: c})
	}
	return failed
}

// protectWaiting refuses a command that would take from a waiting database what it needs to continue: its settings, or
// the room in the log for an election, a removal and the verdict.
func (st *Store) protectWaiting(c *commandpb.Command) *fault.Error {
	entry := model.Entry{Command: c}
	switch {
	case entry.IsBarrier():
		if err := st.databases.CheckWaiting(entry); err != nil {
			return fault.Denied("%v", err)
		}
	case c.GetScript() != nil, c.GetTransaction() != nil, c.GetUploadPart() != nil:
		for _, first := range st.databases.Waiting() {
			if st.logAfter(first) > st.logMaxBytes/2 {
				return fault.Denied("a database waits at entry %d, and the log since then has half of --log-max-bytes: "+
					"`rsqld status` names the remedy", first)
			}
		}
	}
	return nil
}
