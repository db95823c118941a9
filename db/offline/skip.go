package offline

import (
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// A recovery can skip an entry that no node can execute. It replaces the entry by one that does nothing, and writes the
// entries after it again in the term of the recovery. All nodes that join the recovered cluster therefore execute the same
// entries.

// Skips returns an error if a recovery from this copy cannot skip the entry.
func (c *Copy) Skips(index raft.Index) error {
	switch {
	case c.Applied.Index >= index:
		return fmt.Errorf("%s has executed entry %d: recover the cluster from it without --skip", c.Dir, index)
	case index <= c.Base.Index || index > c.Last.Index:
		return fmt.Errorf("the log in %s has no entry %d: it has %d to %d", c.Dir, index, c.Base.Index+1, c.Last.Index)
	}
	return nil
}

// skip extends the record of a recovery so that it replaces the entry at index.
func skip(log *wal.WAL, index, last raft.Index, record *raft.Write) error {
	var again []raft.Entry
	bytes := 0
	for next := index; next <= last; next = again[len(again)-1].ID.Index + 1 {
		entries, err := log.Entries(next, last, wal.MaxRecord/2)
		if err != nil {
			return fmt.Errorf("reading entries %v: %w", raft.Range{First: next, Last: last}, err)
		}
		for _, entry := range entries {
			bytes += len(entry.Data)
		}
		if again = append(again, entries...); bytes > wal.MaxRecord/2 {
			return fmt.Errorf("entry %d cannot be skipped: more than %d MiB of entries follow it", index, wal.MaxRecord>>21)
		}
	}
	data, err := skipped(again[0])
	if err != nil {
		return fmt.Errorf("entry %d cannot be skipped: %w", index, err)
	}
	again[0].Data = data
	for i := range again {
		again[i].ID.Term = record.HardState.Term
		if again[i].Data, err = unchained(again[i]); err != nil {
			return fmt.Errorf("entry %d cannot be skipped: entry %d: %w", index, again[i].ID.Index, err)
		}
	}
	record.TruncateFrom, record.Entries = index, append(again, record.Entries...)
	return nil
}

// unchained returns the data of an entry that does not name the result chain before it. Skipping an entry changes the chain, for
// which all later pipelined commits would be refused. Their statements must still have the recorded outcomes.
func unchained(entry raft.Entry) ([]byte, error) {
	if entry.Kind != raft.EntryCommand {
		return entry.Data, nil
	}
	c, err := command.Decode(entry.Data)
	if err != nil {
		return nil, err
	}
	t := c.GetTransaction()
	if t == nil || t.Chain == nil {
		return entry.Data, nil
	}
	t.Chain = nil
	return command.Encode(c)
}

// skipped returns a command with the session of the entry's command that does nothing. A client that repeats its request
// learns that the request was not executed.
func skipped(entry raft.Entry) ([]byte, error) {
	if entry.Kind != raft.EntryCommand {
		return nil, errors.New("it is not a command")
	}
	c, err := command.Decode(entry.Data)
	if err != nil {
		return nil, err
	}
	switch c.Body.(type) {
	case *commandpb.Command_Script, *commandpb.Command_Transaction, *commandpb.Command_UploadPart, *commandpb.Command_Restore:
	default:
		return nil, fmt.Errorf("it changes the cluster and not its content (%T)", c.Body)
	}
	c.Budget, c.Body = nil, &commandpb.Command_Abandon{Abandon: new(commandpb.Abandon)}
	return command.Encode(c)
}
