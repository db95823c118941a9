package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/transport/identity"
)

// restoreArchive restores a moment to a file, to a new cluster or to a running one.
func (e *Environment) restoreArchive(ctx context.Context, j *archiveJob) error {
	o := j.options
	for _, path := range []string{o.output, o.data} {
		if _, err := os.Lstat(path); path != "" && !errors.Is(err, fs.ErrNotExist) {
			return usageError("%s exists already: choose another path", path)
		}
	}
	if o.output == "" && o.data == "" && !o.yes && !(e.StdinTerminal && e.StderrTerminal) {
		return usageError("this replaces the whole database of the cluster at %s: confirm it with --yes, or use -o FILE or --data DIR", j.cluster.address)
	}
	j.progress.set("reading the snapshot")
	restored, err := j.restorer.Restore(ctx, j.history, j.moment)
	if err != nil {
		return err
	}
	index, at := restored.Applied(), time.Unix(0, restored.LastTime()).UTC()
	old := formerCluster{restored.ChangedSettings(), restored.Users().All(), restored.Members()}
	file := cmp.Or(o.output, filepath.Join(j.restorer.Dir, "restored.sqlite"))
	if err := errors.Join(saveBackup(ctx, restored, file, j.progress), restored.Close()); err != nil {
		return err
	}
	j.progress.stop() // the restore of a file reports its own
	fmt.Fprintf(e.Stdout, "restored the state after entry %d, of %s, in epoch %s\n", index, at.Format(time.RFC3339Nano), j.history.Epoch)
	switch {
	case o.output != "":
		old.printSettings(e.Stdout, "a file has no settings; the cluster had")
	case o.data != "":
		if err = e.foundFrom(ctx, o.data, file, old.settings); err == nil {
			old.printSteps(e.Stdout, o.data)
		}
	default:
		if err = e.restore(ctx, j.cluster, file, o.yes); err == nil {
			old.printSettings(e.Stdout, "the running cluster keeps its settings; at that moment they were")
		}
	}
	return err
}

// saveBackup writes a plain SQLite file with the content of a database. Only its owner can read it.
func saveBackup(ctx context.Context, restored *engine.Engine, path string, progress *archiveProgress) (err error) {
	backup, err := restored.Backup(ctx, progress.backup)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, backup.Close()) }()
	progress.set("writing " + path)
	if err := os.Remove(path + ".part"); err != nil && !errors.Is(err, fs.ErrNotExist) { // of an interrupted restore
		return err
	}
	part, err := os.OpenFile(path+".part", os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = io.Copy(part, io.NewSectionReader(backup, 0, backup.Bytes)); err == nil {
		err = part.Sync()
	}
	if err = errors.Join(err, part.Close()); err == nil {
		err = os.Rename(part.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(part.Name()))
	}
	return nil
}

// foundFrom founds a new cluster in a data directory with the content of a file. The directory appears when it is complete.
func (e *Environment) foundFrom(ctx context.Context, dir, file string, settings map[string]string) error {
	outer := filepath.Clean(dir) + ".part"
	if err := os.RemoveAll(outer); err != nil { // of an interrupted restore
		return err
	}
	part := filepath.Join(outer, filepath.Base(dir)) // the last element is the name of the node
	n, err := e.open(ctx, db.Config{Data: part, Listen: "127.0.0.1:0", Settings: settings})
	if err != nil {
		return err
	}
	t := target{address: n.Address(), credential: filepath.Join(part, "admin.pem"), leader: true}
	err = e.restore(ctx, t, file, true)
	if err = errors.Join(err, n.Close(ctx)); err == nil {
		err = errors.Join(os.Rename(part, dir), os.Remove(outer))
	}
	return err
}

// formerCluster is what the archived cluster had besides its tables.
type formerCluster struct {
	settings map[string]string // those that are not the defaults
	users    []engine.User
	members  []engine.Member
}

func (c formerCluster) printSettings(w io.Writer, what string) {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(c.settings)) {
		pairs = append(pairs, name+"="+c.settings[name])
	}
	if pairs != nil {
		fmt.Fprintf(w, "%s: %s\n", what, strings.Join(pairs, " "))
	}
}

// printSteps prints what the operator must do until the new cluster replaces the former one.
func (c formerCluster) printSteps(w io.Writer, dir string) {
	c.printSettings(w, "restored the settings")
	fmt.Fprintf(w, "start the new cluster: rsqld --data %s --listen HOST:PORT --archive NEW-ADDRESS\n", dir)
	fmt.Fprintln(w, "members, users, tokens and certificates are not restored, and must be added again:")
	fmt.Fprintf(w, "  clients need the new certificate authority; the administrator's credential is %s\n", filepath.Join(dir, "admin.pem"))
	if len(c.members) > 1 {
		fmt.Fprintf(w, "  the cluster had %d members: join the others with empty directories and a new join token\n", len(c.members))
	}
	for _, u := range c.users {
		switch {
		case u.Disabled:
			fmt.Fprintf(w, "  the user %s was disabled\n", u.Name)
		case u.Expires != 0:
			fmt.Fprintf(w, "  rsqld user add %s --role %v   # was valid until %s\n", u.Name, identity.Role(u.Role), time.Unix(0, u.Expires).UTC().Format(time.RFC3339))
		default:
			fmt.Fprintf(w, "  rsqld user add %s --role %v\n", u.Name, identity.Role(u.Role))
		}
	}
	if c.settings[engine.SettingKeepChanges] != "" {
		fmt.Fprintln(w, "  the change feed begins again: its clients need a new copy of their tables")
	}
}
