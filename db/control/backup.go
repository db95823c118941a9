package control

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/rsqld/rsqld/db/internal/rows"
)

// BackupStage is a row of the first result of a backup or a dump, in which the node makes a copy on its own disk.
type BackupStage struct {
	// Stage is what the node does. The last one is "ready".
	Stage string `column:"stage"`
	// Index is the log index of the content.
	Index uint64 `column:"index"`
	// Bytes is the size of the copy.
	Bytes int64 `column:"bytes"`
	// Warning describes a flaw of the content, such as a violated constraint, or is empty.
	Warning string `column:"warning,null"`
}

// Ready reports whether the copy is complete.
func (s BackupStage) Ready() bool { return s.Stage == "ready" }

// BackupPiece is a row of the second result.
type BackupPiece struct {
	Bytes []byte `column:"piece"`
}

// BackupOptions contains the options of [Client.Backup].
type BackupOptions struct {
	// Local takes the state of the session's node, which needs no quorum but may be stale.
	Local bool
	// Quick does not compare the indexes with their tables.
	Quick bool
	// Progress, if not nil, is called about once a second and for each warning, all before the first write.
	Progress func(BackupStage)
}

// Backup writes the session's database as a SQLite file, and returns the log index of its content. After an error, what
// it has written is incomplete.
func (c Client) Backup(ctx context.Context, w io.Writer, o BackupOptions) (index uint64, err error) {
	args := []string{exportLevel(o.Local)}
	if o.Quick {
		args = append(args, "quick")
	}
	last, written, err := c.export(ctx, w, o.Progress, "backup", args)
	if err == nil && written != last.Bytes {
		return 0, fmt.Errorf("the node sent %d of %d bytes", written, last.Bytes)
	}
	return last.Index, err
}

// DumpOptions contains the options of [Client.Dump].
type DumpOptions struct {
	// Tables contains patterns as for LIKE. Without any, the dump has all tables.
	Tables []string
	// Local and Progress are as in BackupOptions.
	Local    bool
	Progress func(BackupStage)
}

// Dump is like Backup, but writes SQL text.
func (c Client) Dump(ctx context.Context, w io.Writer, o DumpOptions) (index uint64, err error) {
	last, _, err := c.export(ctx, w, o.Progress, "dump", append([]string{exportLevel(o.Local)}, o.Tables...))
	return last.Index, err
}

func exportLevel(local bool) string {
	if local {
		return "local"
	}
	return ""
}

func (c Client) export(
	ctx context.Context, w io.Writer, progress func(BackupStage), verb string, args []string,
) (last BackupStage, written int64, err error) {
	pieceColumn := rows.Columns[BackupPiece]()[0]
	_, err = c.each(ctx, verb, args, func(columns []string, row []any) (err error) {
		if !slices.Contains(columns, pieceColumn) {
			last, err = decode[BackupStage](verb, columns, row)
			if err == nil && progress != nil {
				progress(last)
			}
			return err
		}
		piece, err := decode[BackupPiece](verb, columns, row)
		if err != nil {
			return err
		}
		written += int64(len(piece.Bytes))
		_, err = w.Write(piece.Bytes)
		return err
	})
	if err == nil && !last.Ready() {
		err = fmt.Errorf("the node has ended the %s before its copy was complete", verb)
	}
	if err != nil {
		return BackupStage{}, 0, err
	}
	return last, written, nil
}

// Inventory is what a backup of all databases needs besides their content.
type Inventory struct {
	// JSON has the settings, databases and users, as in the manifest of such a backup.
	JSON string `column:"inventory"`
	// RestoreKey is empty unless it was requested and the cluster makes one. It is as secret as a credential.
	RestoreKey string `column:"restore_key"`
}

// Inventory returns that of the cluster. It needs an administrator who is not bound to a database.
func (c Client) Inventory(ctx context.Context, withKey bool) (Inventory, error) {
	if withKey {
		return queryOne[Inventory](ctx, c, "inventory", "key")
	}
	return queryOne[Inventory](ctx, c, "inventory")
}
