package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft"
)

// archiveActions are the values of the argument ACTION.
var archiveActions = []string{"list", "verify", "restore"}

// restoreOptions are the flags of archive restore.
type restoreOptions struct {
	store        archiveStore
	time, work   string
	index        uint64
	output, data string
	yes          bool
}

func archiveCommand() command {
	return command{
		name: "archive", args: "ACTION ADDRESS", most: 2,
		summary: "list or verify an archive (start --archive), or restore the database as of any moment from it",
		define: func(flags *pflag.FlagSet) action {
			t := target{leader: true}
			var o restoreOptions
			flags.StringVar(&o.time, "time", "", "restore the state at `TIME`, such as 2026-12-17T14:02:00Z (default: the newest)")
			flags.Uint64Var(&o.index, "index", 0, "restore the state after the log entry with this `INDEX`")
			flags.StringVarP(&o.output, "output", "o", "", "write a plain SQLite file to `FILE`")
			flags.StringVar(&o.data, "data", "", "create the data directory `DIR` of a new cluster. Without --data and -o, the running cluster at --addr is restored")
			flags.StringVar(&o.work, "work", "", "`DIR` for temporary files; an interrupted restore with the same one continues (default: in the system's temporary directory)")
			flags.BoolVar(&o.yes, "yes", false, "do not ask before a running cluster is restored")
			o.store.flags(flags)
			t.flags(flags)
			return func(ctx context.Context, e *Environment, args []string) error { return e.archive(ctx, t, &o, args) }
		},
	}
}

func (e *Environment) archive(ctx context.Context, t target, o *restoreOptions, args []string) error {
	if len(args) < 2 || !slices.Contains(archiveActions, args[0]) {
		return usageError("usage: rsqld archive ACTION ADDRESS; the actions are %s", strings.Join(archiveActions, ", "))
	}
	moment, err := o.target()
	if err != nil {
		return err
	}
	store, err := o.store.open(args[1])
	if err != nil {
		return err
	}
	ctx, stop := e.untilSignal(ctx, &exit{exitInterrupted, errors.New("interrupted")}, os.Interrupt, syscall.SIGTERM)
	defer stop()
	histories, err := archive.Read(ctx, store)
	if err != nil {
		return err
	}
	if len(histories) == 0 {
		return fmt.Errorf("%s contains no archive", args[1])
	}
	if args[0] == "list" {
		return printHistories(e.Stdout, histories)
	}
	history, err := archive.Find(histories, moment)
	if err != nil {
		return err
	}
	dir, err := o.directory(history)
	if err != nil {
		return err
	}
	var config db.Config
	if e.Configure != nil {
		e.Configure(&config)
	}
	restorer := &archive.Restorer{Store: store, Program: db.ArchiveProgram(config.Versions), Dir: dir, Progress: e.archiveProgress(),
		Logger: newLogger(e.Stderr, "warn", "text")}
	if args[0] == "verify" {
		err = e.verifyArchive(ctx, restorer, history)
	} else {
		err = e.restoreArchive(ctx, t, o, restorer, history, moment)
	}
	if err != nil && o.work != "" {
		return fmt.Errorf("%w; the same command continues with the files in %s", err, dir)
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// directory returns the directory for the files of a restore, which is removed after it. Each history has one of its own in
// --work, so that no restore continues that of another cluster.
func (o *restoreOptions) directory(h *archive.History) (string, error) {
	if o.work != "" {
		return filepath.Join(o.work, "rsqld-restore-"+h.Cluster+"-"+h.Epoch), nil
	}
	return os.MkdirTemp("", "rsqld-restore-")
}

// target returns the moment that --time or --index selects.
func (o *restoreOptions) target() (t archive.Target, err error) {
	switch {
	case o.time != "" && o.index != 0:
		return t, usageError("--time and --index exclude each other")
	case o.output != "" && o.data != "":
		return t, usageError("--output and --data exclude each other")
	case o.time == "":
		return archive.Target{Index: raft.Index(o.index)}, nil
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999", "2006-01-02 15:04:05.999999999", "2006-01-02 15:04"} {
		if t.Time, err = time.ParseInLocation(layout, o.time, time.UTC); err != nil {
			continue
		}
		if t.Time.After(time.Now()) {
			return t, usageError("--time %s is in the future: without it, the newest state is restored", t.Time.Format(time.RFC3339))
		}
		return t, nil
	}
	return t, usageError("--time %q is not a time such as 2026-12-17T14:02:00Z or \"2026-12-17 14:02\" (UTC)", o.time)
}

func printHistories(w io.Writer, histories []archive.History) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "cluster\tepoch\tfrom\tto\tentries\tsnapshots\tsize")
	for i := range histories {
		h := &histories[i]
		if len(h.Ranges()) == 0 {
			fmt.Fprintf(table, "%.8s\t%s\t\t\tnone yet\t0\t%.1f MB\n", h.Cluster, h.Epoch, float64(h.Bytes)/(1<<20))
		}
		for _, r := range h.Ranges() {
			snapshots := 0
			for _, s := range h.Snapshots {
				if s.Index >= r.First && s.Index <= r.Last {
					snapshots++
				}
			}
			fmt.Fprintf(table, "%.8s\t%s\t%s\t%s\t%d to %d\t%d\t%.1f MB\n", h.Cluster, h.Epoch, r.From.Format(time.DateTime), r.To.Format(time.DateTime),
				r.First, r.Last, snapshots, float64(h.Bytes)/(1<<20))
		}
	}
	return table.Flush()
}

// archiveProgress returns a function that reports the progress of a restore to the user.
func (e *Environment) archiveProgress() func(archive.Progress) {
	shown := time.Now()
	return func(p archive.Progress) {
		if time.Since(shown) < time.Second {
			return
		}
		shown = time.Now()
		stage := ""
		if p.Index > 0 {
			stage = fmt.Sprintf(", at entry %d", p.Index)
		}
		fmt.Fprintf(e.Stderr, "%d of %d objects were read%s\n", p.Objects, p.Total, stage)
	}
}

// verifyArchive restores the newest state, checks the objects for all other moments, and records that in the archive.
func (e *Environment) verifyArchive(ctx context.Context, r *archive.Restorer, h *archive.History) error {
	restored, err := r.Restore(ctx, h, archive.Target{})
	if err == nil {
		var backup *engine.Backup
		backup, err = restored.Backup(ctx, func(engine.BackupState) {}) // checks the database
		if err == nil {
			err = backup.Close()
		}
		err = errors.Join(err, restored.Close())
	}
	if err == nil || errors.Is(err, archive.ErrDamaged) {
		if damaged := r.Check(ctx); damaged != nil {
			err = damaged
		}
	}
	if err != nil {
		return err
	}
	index := restored.Applied()
	if err := archive.RecordVerification(ctx, r.Store, h, index); err != nil {
		return err
	}
	fmt.Fprintf(e.Stdout, "the archive can be restored up to entry %d (%s)\n", index, h.Ranges()[len(h.Ranges())-1].To.Format(time.DateTime))
	return nil
}

func (e *Environment) restoreArchive(ctx context.Context, t target, o *restoreOptions, r *archive.Restorer, h *archive.History, moment archive.Target) error {
	for _, path := range []string{o.output, o.data} {
		if _, err := os.Stat(path); path != "" && !errors.Is(err, fs.ErrNotExist) {
			return usageError("%s exists already: choose another path", path)
		}
	}
	if o.output == "" && o.data == "" && !o.yes && !(e.StdinTerminal && e.StderrTerminal) {
		return usageError("this replaces the whole database of the cluster at %s: confirm it with --yes, or use -o FILE or --data DIR", t.address)
	}
	restored, err := r.Restore(ctx, h, moment)
	if err != nil {
		return err
	}
	index, at := restored.Applied(), time.Unix(0, restored.LastTime()).UTC()
	file := cmp.Or(o.output, filepath.Join(r.Dir, "restored.sqlite"))
	if err := errors.Join(saveBackup(ctx, restored, file), restored.Close()); err != nil {
		return err
	}
	fmt.Fprintf(e.Stdout, "restored the state after entry %d, of %s\n", index, at.Format(time.RFC3339Nano))
	switch {
	case o.output != "":
		return nil
	case o.data != "":
		return e.foundFrom(ctx, o.data, file)
	}
	return e.restore(ctx, t, file, o.yes)
}

// saveBackup writes a plain SQLite file with the content of a database.
func saveBackup(ctx context.Context, restored *engine.Engine, path string) error {
	backup, err := restored.Backup(ctx, func(engine.BackupState) {})
	if err != nil {
		return err
	}
	part, err := os.Create(path + ".part")
	if err == nil {
		_, err = io.Copy(part, io.NewSectionReader(backup, 0, backup.Bytes))
		if err == nil {
			err = part.Sync()
		}
		err = errors.Join(err, part.Close())
	}
	if err == nil {
		err = os.Rename(part.Name(), path)
	}
	return errors.Join(err, backup.Close())
}

// foundFrom founds a new cluster in a data directory with the content of a file. The directory appears when it is complete.
func (e *Environment) foundFrom(ctx context.Context, dir, file string) error {
	outer := filepath.Clean(dir) + ".part"
	if err := os.RemoveAll(outer); err != nil { // of an interrupted restore
		return err
	}
	part := filepath.Join(outer, filepath.Base(dir)) // the last element is the name of the node
	n, err := e.open(ctx, db.Config{Data: part, Listen: "127.0.0.1:0"})
	if err != nil {
		return err
	}
	t := target{address: n.Address(), credential: filepath.Join(part, "admin.pem"), leader: true}
	err = e.restore(ctx, t, file, true)
	if err = errors.Join(err, n.Close(ctx)); err == nil {
		err = errors.Join(os.Rename(part, dir), os.Remove(outer))
	}
	if err == nil {
		fmt.Fprintf(e.Stdout, "start the new cluster: rsqld --data %s --listen HOST:PORT\n", dir)
	}
	return err
}
