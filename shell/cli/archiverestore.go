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
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/shell/internal/wholefile"
	"github.com/rsqld/rsqld/shell/repl"
)

// archivedCopy is the name of a temporary file in messages.
const archivedCopy = "the archived copy"

// restoreArchive restores a moment to a file, to a new cluster or to a running one.
func (e *Environment) restoreArchive(ctx context.Context, j *archiveJob) (err error) {
	o := j.options
	named, err := j.cluster.selected()
	if err != nil {
		return err
	}
	// The database of a bound user must not receive the content of default, so the target always has a name.
	j.cluster.database = cmp.Or(named, engine.DefaultDatabase)
	if err := e.checkDestination(j); err != nil {
		return err
	}
	if named != "" || o.data == "" {
		j.restorer.Database = j.cluster.database
	}
	j.progress.set("reading the snapshot")
	set, err := j.restorer.RestoreSet(ctx, j.history, j.moment)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	d, err := e.chooseDatabase(ctx, j, set, j.cluster.database)
	if err != nil {
		return err
	}
	file := cmp.Or(o.output, filepath.Join(j.restorer.Dir, "restored.sqlite"))
	if o.data == "" {
		if err := saveBackup(ctx, set, d, file, j.progress); err != nil {
			return err
		}
	}
	j.progress.stop() // the restore of a file reports its own
	e.printRestored(j, set, named)
	root := set.Default()
	old := formerCluster{root.ChangedSettings(), root.DatabaseSettings(), root.Users().All(), root.Members()}
	switch {
	case o.output != "":
		if old.printSettings(e.Stdout, "a file has no settings; the cluster had", d); d.ID != engine.DefaultID {
			old.printReturn(e.Stdout, d, file)
		}
	case o.data != "":
		f := founding{set: set, databases: set.Databases(), former: old, file: file, progress: j.progress}
		if named != "" {
			f.databases = []engine.Database{d}
		}
		if err = e.foundFrom(ctx, o.data, &f); err == nil {
			old.printSteps(e.Stdout, o.data, f.databases)
			err = f.omissions()
		}
	default:
		if err := e.confirmOtherDatabase(ctx, j, d); err != nil {
			return err
		}
		if err = e.restore(ctx, j.cluster, file, archivedCopy, o.yes); err == nil {
			old.printSettings(e.Stdout, "the running cluster keeps its settings; at that moment they were", d)
		}
	}
	return err
}

// checkDestination returns an error if a restore would replace something without the user's consent. It resolves the target of
// a restore into a running cluster.
func (e *Environment) checkDestination(j *archiveJob) (err error) {
	o := j.options
	for _, path := range []string{o.output, o.data} {
		if _, err := os.Lstat(path); path != "" && !errors.Is(err, fs.ErrNotExist) {
			return usageError("%s exists already: choose another path", path)
		}
	}
	if o.output != "" || o.data != "" {
		return nil
	}
	if j.cluster, err = e.resolve(j.cluster); err != nil {
		return err
	}
	if !o.yes && !(e.StdinTerminal && e.StderrTerminal) {
		return usageError("this replaces the whole database %s of %s: confirm it with --yes, or use -o FILE or --data DIR",
			j.cluster.database, j.cluster.shown())
	}
	return nil
}

// confirmOtherDatabase warns if the name of d belongs to another database in the running cluster, and asks unless --yes is given.
// It asks the cluster, because the archive may not contain the drop yet.
func (e *Environment) confirmOtherDatabase(ctx context.Context, j *archiveJob, d engine.Database) error {
	if d.ID == engine.DefaultID {
		return nil
	}
	cluster, session, err := e.dial(ctx, j.cluster)
	if errors.Is(err, driver.ErrNoDatabase) {
		return nil // the restore names the remedy
	} else if err != nil {
		return err
	}
	id := int64(d.ID)
	err = repl.Control(ctx, session, "databases", nil, func(row []any) {
		if len(row) >= 2 && row[0] == d.Name {
			id, _ = row[1].(int64)
		}
	})
	if err = errors.Join(err, session.Close(), cluster.Close()); err != nil || id == int64(d.ID) {
		return err
	}
	fmt.Fprintf(e.Stderr, "warning: the name %s belongs to another database now, with the id %d. The restored one has the id %d, "+
		"and was dropped or is from another cluster. The present users of %[1]s will read its rows.\n", d.Name, id, d.ID)
	if j.options.yes {
		return nil
	}
	agreed, err := e.confirm(ctx, "restore it into the other database of "+j.cluster.shown()+"? [y/N] ")
	if err == nil && !agreed {
		return errors.New("nothing was changed")
	}
	return err
}

// printRestored prints the moment of a restore, and the databases that it omits although the user has named none.
func (e *Environment) printRestored(j *archiveJob, set *engine.Set, named string) {
	what := "the state"
	if named != "" {
		what += " of database " + named
	}
	at := time.Unix(0, set.LastTime()).UTC()
	fmt.Fprintf(e.Stdout, "restored %s after entry %d, of %s, in epoch %s\n", what, set.Applied(), at.Format(time.RFC3339Nano), j.history.Epoch)
	if others := set.Databases()[1:]; named == "" && j.options.data == "" && len(others) > 0 {
		fmt.Fprintf(e.Stderr, "note: this is only the database default, without %s; --database NAME restores another one\n", repl.SomeNames(namesOf(others)))
	}
}

// saveBackup writes a plain SQLite file with the content of a database. Only its owner can read it.
func saveBackup(ctx context.Context, set *engine.Set, d engine.Database, path string, progress *archiveProgress) (err error) {
	backup, err := backUp(ctx, set, d, progress)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, backup.Close()) }()
	progress.set("writing " + path)
	file, err := wholefile.Restart(path)
	if err != nil {
		return err
	}
	if _, err := io.Copy(file, io.NewSectionReader(backup, 0, backup.Bytes)); err != nil {
		return errors.Join(err, file.Drop())
	}
	return file.Finish()
}

// founding is the content of a new cluster.
type founding struct {
	set       *engine.Set
	databases []engine.Database
	former    formerCluster
	// file is a path for the copy of one database.
	file     string
	progress *archiveProgress
	// damage contains the errors of the databases that were omitted, and removed from databases.
	damage []error
}

// omissions returns an error that names the databases which the new cluster lacks, or nil.
func (f *founding) omissions() error {
	if f.damage == nil {
		return nil
	}
	return fmt.Errorf("the new cluster is complete except for these databases; restore each from an earlier moment, with --database and --time:\n%w",
		errors.Join(f.damage...))
}

// foundFrom founds a new cluster in a data directory. The directory appears when it is complete.
func (e *Environment) foundFrom(ctx context.Context, dir string, f *founding) error {
	outer := filepath.Clean(dir) + ".part"
	if err := os.RemoveAll(outer); err != nil { // of an interrupted restore
		return err
	}
	// A limit may have been lowered below what exists, so the limits are set last.
	initial := maps.Clone(f.former.settings)
	var limits []string
	for name, highest := range map[string]string{engine.SettingMaxDatabases: "10000", engine.SettingDatabaseBytes: "off"} {
		if value, changed := initial[name]; changed {
			initial[name], limits = highest, append(limits, name+"="+value)
		}
	}
	part := filepath.Join(outer, filepath.Base(dir)) // the last element is the name of the node
	n, err := e.open(ctx, db.Config{Data: part, Listen: "127.0.0.1:0", Settings: initial})
	if err != nil {
		return err
	}
	t := target{address: n.Address(), credential: filepath.Join(part, "admin.pem"), leader: true}
	if err = e.copyDatabases(ctx, t, f); err == nil && limits != nil {
		_, err = e.ask(ctx, t, "set", limits...)
	}
	if err = errors.Join(err, n.Close(ctx)); err == nil {
		err = errors.Join(os.Rename(part, dir), os.Remove(outer), wal.OS().SyncDir(filepath.Dir(outer)))
	}
	return err
}

// copyDatabases gives a new cluster the databases that are not damaged. It fails if there is none.
func (e *Environment) copyDatabases(ctx context.Context, cluster target, f *founding) error {
	var copied []engine.Database
	for _, d := range f.databases {
		err := saveBackup(ctx, f.set, d, f.file, f.progress)
		if isDamage(err) {
			f.damage = append(f.damage, err)
			continue
		}
		if err == nil {
			err = e.copyDatabase(ctx, cluster, f, d)
		}
		if err != nil {
			return err
		}
		copied = append(copied, d)
	}
	if f.databases = copied; copied == nil {
		return errors.Join(f.damage...)
	}
	return nil
}

// copyDatabase gives a new cluster a database with the content of f.file, its limit and its settings.
func (e *Environment) copyDatabase(ctx context.Context, cluster target, f *founding, d engine.Database) (err error) {
	if d.ID != engine.DefaultID {
		err = e.runDot(ctx, cluster, ".database", "create", d.Name)
	}
	if t := cluster; err == nil {
		t.database = d.Name
		err = e.restore(ctx, t, f.file, archivedCopy, true)
	}
	if err == nil && d.MaxBytes != 0 {
		err = e.runDot(ctx, cluster, ".database", "limit", d.Name, fmt.Sprint(d.MaxBytes))
	}
	if pairs := f.former.settingsOf(d); err == nil && pairs != nil {
		_, err = e.ask(ctx, cluster, "set", pairs...)
	}
	return err
}
