package migrate

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// readBytes is the size of the entries that are read from the log at a time.
const readBytes = 4 << 20

// replay executes entries of the first release.
type replay struct {
	state *state
	// sql executes statements in the database at path.
	sql  *executor
	path string
	// staged is the directory with the files of restores.
	staged string
}

// run executes the entries after the applied one, up to last.
func (r *replay) run(ctx context.Context, log *wal.WAL, last raft.Index) error {
	for r.state.base.Applied.Index < last {
		entries, err := log.Entries(r.state.base.Applied.Index+1, last, readBytes)
		if err != nil {
			return fmt.Errorf("reading the log: %w", err)
		}
		for _, entry := range entries {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err := r.entry(entry); err != nil {
				return fmt.Errorf("entry %d cannot be executed: %w; to let the old program execute it, start that program and stop it "+
					"with SIGTERM when it is ready", entry.ID.Index, err)
			}
			r.state.base.Applied = entry.ID
		}
		reached("entries")
	}
	return nil
}

// entry executes an entry. One that failed in the first release has no effect and is no error.
func (r *replay) entry(entry raft.Entry) (err error) {
	switch entry.Kind {
	case raft.EntryNoop:
		return nil
	case raft.EntryConfiguration:
		r.state.base.ConfigurationIndex = entry.ID.Index
		r.state.base.Configuration, err = raft.DecodeConfiguration(entry.Data)
		return err
	case raft.EntryCommand:
		c, err := decode(entry.Data)
		if err != nil {
			return err
		}
		return r.command(entry.ID.Index, c)
	}
	return fmt.Errorf("its kind %v is unknown", entry.Kind)
}

func (r *replay) command(index raft.Index, c oldCommand) error {
	s := r.state
	s.time = max(s.time, c.Time)
	if c.GetRestore() != nil { // it does not count as a write of its session
		return r.restore(c.file)
	}
	if !s.admit(c.Command) {
		return nil
	}
	switch body := c.Body.(type) {
	case *commandpb.Command_Script:
		return r.sql.script(s, c)
	case *commandpb.Command_Transaction:
		return r.sql.transaction(s, c)
	case *commandpb.Command_Bootstrap:
		s.bootstrap(body.Bootstrap)
	case *commandpb.Command_ChangeSettings:
		s.changeSettings(body.ChangeSettings.Settings)
	case *commandpb.Command_MintToken:
		s.mintToken(body.MintToken)
	case *commandpb.Command_UseToken:
		s.useToken(index, body.UseToken)
	case *commandpb.Command_SetMember:
		s.setMember(raft.ID(body.SetMember.Member.Id), body.SetMember.Member, body.SetMember.Removed)
	case *commandpb.Command_Recover:
		s.recover(body.Recover)
	}
	return nil // Abandon only uses up the number of a write, and Verify changes nothing
}

// restore replaces the database by the staged file with a SHA-256.
func (r *replay) restore(sum []byte) error {
	if err := r.sql.close(); err != nil {
		return err
	}
	if err := os.Remove(r.path); err != nil {
		return err
	}
	source, hash := filepath.Join(r.staged, fmt.Sprintf("%x.sqlite", sum)), sha256.New()
	err := durable.Create(source, r.path, hash)
	if err == nil && !bytes.Equal(hash.Sum(nil), sum) {
		err = errors.New("it is damaged")
	}
	if err != nil {
		return fmt.Errorf("it restores the file %s, which other nodes may have too: %w", source, err)
	}
	reached("restore")
	restored, err := openExecutor(r.path)
	if err == nil {
		r.sql = restored
	}
	return err
}
