package offline

import (
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// A recovery can skip an entry that no node can execute. It replaces the entry by one that does nothing, and writes the
// entries after it again in the term of the recovery. All nodes that join the recovered cluster therefore execute the same
// entries.
//
// Other databases than that of the entry may have executed later entries. These keep their effect, because databases do not
// affect each other, and because the replacement has the database and the time of the entry. The entries up to the newest
// executed one also keep their terms, which the files contain. No node with the former entry is in the new epoch.

// Skips returns an error if a recovery from this copy cannot skip the entry. Recover also checks the content of the entry.
func (c *Copy) Skips(index raft.Index) error {
	switch {
	case c.Applied.Index >= index:
		return c.executedError(index)
	case index <= c.Base.Index || index > c.Last.Index:
		return fmt.Errorf("the log in %s has no entry %d: it has %d to %d", c.Dir, index, c.Base.Index+1, c.Last.Index)
	}
	return nil
}

func (c *Copy) executedError(index raft.Index) error {
	return fmt.Errorf("%s has executed entry %d: recover the cluster from it without --skip", c.Dir, index)
}

// checkSkip returns an error if the survivor cannot replace an entry, or if a database of any copy contains it.
func checkSkip(d *datadir.Dir, survivor *Copy, index raft.Index, copies []Copy, files wal.Files) error {
	if err := survivor.Skips(index); err != nil {
		return err
	}
	log, _, err := wal.Open(survivor.logOptions(d, files))
	if err != nil {
		return fmt.Errorf("opening the log: %w", err)
	}
	_, database, err := replacement(log, index, survivor.Last.Index)
	if err = errors.Join(err, log.Close()); err != nil {
		return err
	}
	contains := func(f File) bool { return f.ID == database && f.Applied >= index }
	for _, c := range append([]Copy{*survivor}, copies...) {
		if c.Epoch == survivor.Epoch && (c.Applied.Index >= index || slices.ContainsFunc(c.files, contains)) {
			return c.executedError(index)
		}
	}
	return nil
}

// skip extends the record of a recovery so that it replaces the entry at index. newest is Copy.Newest.
func skip(log *wal.WAL, index, newest, last raft.Index, record *raft.Write) error {
	again, _, err := replacement(log, index, last)
	for i := range again {
		if again[i].ID.Index > newest {
			again[i].ID.Term = record.HardState.Term
		}
	}
	record.TruncateFrom, record.Entries = index, append(again, record.Entries...)
	return err
}

// replacement returns the entries that replace those from index to last, and the database of the first one.
func replacement(log *wal.WAL, index, last raft.Index) (again []raft.Entry, database model.DatabaseID, err error) {
	bytes := 0
	for next := index; next <= last; next = again[len(again)-1].ID.Index + 1 {
		entries, err := log.Entries(next, last, wal.MaxRecord/2)
		if err != nil {
			return nil, 0, fmt.Errorf("reading entries %v: %w", raft.Range{First: next, Last: last}, err)
		}
		for _, entry := range entries {
			bytes += len(entry.Data)
		}
		if again = append(again, entries...); bytes > wal.MaxRecord/2 {
			return nil, 0, fmt.Errorf("entry %d cannot be skipped: more than %d MiB of entries follow it", index, wal.MaxRecord>>21)
		}
	}
	c, err := skipped(again[0])
	if err == nil {
		again[0].Data, err = command.Encode(c)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("entry %d cannot be skipped: %w", index, err)
	}
	for i := range again {
		if again[i].Data, err = unchained(again[i], c.Database); err != nil {
			return nil, 0, fmt.Errorf("entry %d cannot be skipped: entry %d: %w", index, again[i].ID.Index, err)
		}
	}
	return again, model.DatabaseID(c.Database), nil
}

// unchained returns the data of an entry that does not name the result chain before it. Skipping an entry changes the chain of
// its database, for which all later pipelined commits would be refused. Their statements must still have the recorded outcomes.
// The entries of other databases must not change, because they may have been executed.
func unchained(entry raft.Entry, database uint64) ([]byte, error) {
	if entry.Kind != raft.EntryCommand {
		return entry.Data, nil
	}
	c, err := command.Decode(entry.Data)
	if err != nil {
		return nil, err
	}
	t := c.GetTransaction()
	if t == nil || t.Chain == nil || c.Database != database {
		return entry.Data, nil
	}
	t.Chain = nil
	return command.Encode(c)
}

// skipped returns a command with the session of the entry's command that does nothing. A client that repeats its request
// learns that the request was not executed.
func skipped(entry raft.Entry) (*commandpb.Command, error) {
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
	c.Budget, c.Rehearsed, c.Body = nil, nil, &commandpb.Command_Abandon{Abandon: new(commandpb.Abandon)}
	if len(c.Session) == 0 {
		c.Body = &commandpb.Command_Script{Script: new(commandpb.Script)}
	}
	return c, nil
}
