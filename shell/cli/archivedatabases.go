package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/internal/spelling"
	"github.com/rsqld/rsqld/shell/repl"
)

// archivedEvent is an event and the history that contains it.
type archivedEvent struct {
	archive.Event
	history *archive.History
}

// readEvents returns the events of all histories. No restore needs them, so damage is only a warning.
func (e *Environment) readEvents(ctx context.Context, store archive.Store, histories []archive.History) (all []archivedEvent, err error) {
	for i := range histories {
		events, err := histories[i].Events(ctx, store)
		if errors.Is(err, archive.ErrDamaged) {
			fmt.Fprintf(e.Stderr, "warning: some creations and drops of databases are not shown: %v\n", err)
		} else if err != nil {
			return nil, err
		}
		for _, event := range events {
			all = append(all, archivedEvent{event, &histories[i]})
		}
	}
	return all, nil
}

func printEvents(w io.Writer, events []archivedEvent) error {
	if len(events) == 0 {
		return nil
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\ndatabase\tid\tepoch\ttime\tentry\tevent")
	for _, e := range events {
		what := "created"
		if e.Drop {
			what = fmt.Sprintf("dropped; its last state is at --index %d", e.Index-1)
		}
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\t%d\t%s\n", e.Name, e.Database, e.history.Epoch, e.Time.Format(time.DateTime), e.Index, what)
	}
	return table.Flush()
}

// selectBoundDatabase selects the database of a bound user for a restore into a running cluster, unless the user has named one.
func (e *Environment) selectBoundDatabase(ctx context.Context, j *archiveJob) error {
	named, err := j.cluster.selected()
	if err != nil || j.options.output != "" || j.options.data != "" {
		return err
	}
	isChosen := named != "" || j.options.into != ""
	if !isChosen && !j.options.yes && !(e.StdinTerminal && e.StderrTerminal) {
		return usageError("this replaces a whole database of the cluster at %s: confirm it with --yes, "+
			"or use --into NAME, -o FILE or --data DIR", j.cluster.withoutToken())
	}
	if err := j.cluster.loadCredential(); err != nil {
		return err
	}
	j.cluster.restores = j.options.into == ""
	if !j.cluster.restores {
		j.cluster.inherited = notInherited // the database is only the source
	}
	if isChosen && j.cluster.inherited == notInherited {
		return nil
	}
	cluster, session, err := e.dial(ctx, j.cluster)
	if err != nil {
		return err
	}
	if own, knows := session.(interface{ Database() string }); knows && own.Database() != engine.DefaultDatabase {
		j.cluster.database = own.Database()
	}
	return errors.Join(session.Close(), cluster.Close())
}

// chooseDatabase returns the database that has a name at a restored moment. The error, or a note, leads to the other databases
// that have had the name.
func (e *Environment) chooseDatabase(ctx context.Context, j *archiveJob, set *engine.Set, name string) (engine.Database, error) {
	d, exists := set.Lookup(name)
	if name == engine.DefaultDatabase {
		return d, nil
	}
	events, err := e.readEvents(ctx, j.restorer.Store, j.histories)
	if err != nil {
		return d, err
	}
	var others []string
	for _, event := range slices.Backward(events) {
		switch {
		case event.Name != name || exists && event.Database == d.ID:
		case event.Drop:
			others = append(others, j.describeDrop(event))
		case event.history == j.history && event.Index > set.Applied():
			others = append(others, fmt.Sprintf("a database %s was created later, by entry %d at %s", name, event.Index, event.Time.Format(time.RFC3339)))
		}
	}
	const most = 5
	if len(others) > most {
		others = append(others[:most], "`rsqld archive list` shows the earlier ones")
	}
	if exists {
		if others != nil {
			fmt.Fprintf(e.Stderr, "note: this restores the database %s that entry %d created, and others have had its name:\n%s\n", name, d.ID, strings.Join(others, "\n"))
		}
		return d, nil
	}
	names := namesOf(set.Databases())
	text := fmt.Sprintf("there is no database %s after entry %d, only %s", name, set.Applied(), repl.SomeNames(names))
	if similar := spelling.Nearest(name, names); others == nil && similar != "" {
		text += fmt.Sprintf("; did you mean %s?", similar)
	}
	return d, errors.New(strings.Join(append([]string{text}, others...), "\n"))
}

func namesOf(databases []engine.Database) (names []string) {
	for _, d := range databases {
		names = append(names, d.Name)
	}
	return names
}

// describeDrop tells when a database was dropped, and how its last state is restored.
func (j *archiveJob) describeDrop(drop archivedEvent) string {
	text := fmt.Sprintf("the database %s that entry %d created was dropped by entry %d at %s", drop.Name, drop.Database, drop.Index, drop.Time.Format(time.RFC3339))
	last := archive.Target{Index: drop.Index - 1}
	if _, err := archive.Find([]archive.History{*drop.history}, last); err != nil {
		return fmt.Sprintf("%s; its last state, after entry %d, cannot be restored: %v", text, last.Index, err)
	}
	words := append([]string{"rsqld", "archive", "restore", j.address}, j.options.store.arguments()...)
	if len(j.histories) > 1 || j.options.epoch != "" {
		words = append(words, "--epoch", drop.history.Epoch)
	}
	words = append(words, "--database", drop.Name, "--index", fmt.Sprint(last.Index), "-o", drop.Name+".sqlite")
	return text + "; this restores its last state:\n  " + commandLine(words...)
}

// commandLine returns words as a line for a POSIX shell.
func commandLine(words ...string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@%+=:,./_-"
	quoted := slices.Clone(words)
	for i, word := range words {
		if word == "" || strings.Trim(word, plain) != "" {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

// checkDatabases checks the content of all databases. Its error names each one that is damaged.
func checkDatabases(ctx context.Context, set *engine.Set, progress *stageProgress) (damage error) {
	for _, d := range set.Databases() {
		backup, err := backUp(ctx, set, d, progress)
		if err == nil {
			err = backup.Close()
		}
		if err != nil && !isDamage(err) {
			return err
		}
		damage = errors.Join(damage, err)
	}
	return damage
}

// isDamage reports whether an error of backUp concerns only the content of its database.
func isDamage(err error) bool {
	return errors.Is(err, engine.ErrBackupDamaged) || engine.Damaged(err) || errors.Is(err, archive.ErrSuspect)
}

// backUp returns the checked content of a database. The caller must close it.
func backUp(ctx context.Context, set *engine.Set, d engine.Database, progress *stageProgress) (backup *engine.Export, err error) {
	database, err := set.Engine(d.ID)
	if outage := set.Outage(d.ID); outage != nil && outage.Entry() != 0 {
		return nil, fmt.Errorf("database %s cannot execute entry %d; restore it with --index %d: %w",
			d.Name, outage.Entry(), outage.Entry()-1, engine.ErrBackupDamaged)
	} else if outage != nil {
		return nil, fmt.Errorf("database %s was damaged or missing in each snapshot that leads to this moment: %w", d.Name, engine.ErrBackupDamaged)
	}
	if err == nil {
		backup, err = database.Export(ctx, func(s engine.BackupState) { progress.backup(d.Name, s) })
	}
	if err != nil {
		return nil, fmt.Errorf("database %s: %w", d.Name, err)
	}
	for _, warning := range backup.Warnings {
		progress.printf("warning: database %s: %s\n", d.Name, warning)
	}
	return backup, nil
}
