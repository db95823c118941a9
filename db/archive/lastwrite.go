package archive

import (
	"errors"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// lastWrite remembers the time of the newest write in a log, so that no entry is read twice.
type lastWrite struct {
	time     time.Time
	searched raft.Index
}

// find returns the time of the newest applied write, or zero if the log has none.
func (w *lastWrite) find(source Source) (time.Time, error) {
	chain, _ := source.Applied()
	for index := chain.Index; index > w.searched; index-- {
		entries, err := source.Entries(index, index, 1)
		if errors.Is(err, wal.ErrCompacted) {
			break
		}
		if err != nil {
			return time.Time{}, err
		}
		if isWrite(entries[0]) {
			c, err := command.Decode(entries[0].Data)
			if err != nil {
				return time.Time{}, err
			}
			w.time = time.Unix(0, c.Time)
			break
		}
	}
	w.searched = chain.Index
	return w.time, nil
}

// isWrite reports whether an entry is anything else than the cluster's own upkeep.
func isWrite(e raft.Entry) bool {
	if e.Kind != raft.EntryCommand || len(e.Data) == 0 {
		return false
	}
	c, err := command.Decode(e.Data)
	if err != nil {
		return true
	}
	switch c.Body.(type) {
	case *commandpb.Command_Verify, *commandpb.Command_SetMember, *commandpb.Command_UseToken,
		*commandpb.Command_DropUpload, *commandpb.Command_SetExecution, *commandpb.Command_Verdict,
		*commandpb.Command_Failure:
		return false
	case *commandpb.Command_Script: // a leader returns unused pages by itself while a disk is short of space
		statements := c.GetScript().GetStatements()
		return len(c.Session) > 0 || len(statements) != 1 ||
			!strings.HasPrefix(statements[0].Sql, "PRAGMA incremental_vacuum(")
	}
	return true
}
