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
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/shell/internal/repl"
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
	if own, knows := session.(interface{ Database() string }); knows && own.Database() != driver.DefaultDatabase {
		j.cluster.database = own.Database()
	}
	return errors.Join(session.Close(), cluster.Close())
}

// chooseDatabase returns the database that has a name at a restored moment. The error, or a note, leads to the other databases
// that have had the name.
func (e *Environment) chooseDatabase(ctx context.Context, j *archiveJob, restored *offline.Restored, name string) (restore.Database, error) {
	d, exists := restored.Lookup(name)
	if name == driver.DefaultDatabase {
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
		case event.history == j.history && event.Index > restored.Index:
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
	names := namesOf(restored.Databases)
	text := fmt.Sprintf("there is no database %s after entry %d, only %s", name, restored.Index, repl.SomeNames(names))
	if similar := sqltext.Nearest(name, names); others == nil && similar != "" {
		text += fmt.Sprintf("; did you mean %s?", similar)
	}
	return d, errors.New(strings.Join(append([]string{text}, others...), "\n"))
}

func namesOf(databases []restore.Database) (names []string) {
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
func checkDatabases(ctx context.Context, restored *offline.Restored, progress *stageProgress) (damage error) {
	for _, d := range restored.Databases {
		backup, err := backUp(ctx, restored, d, progress)
		if err == nil {
			err = backup.Close()
		}
		if err != nil && !offline.IsDamage(err) {
			return err
		}
		damage = errors.Join(damage, err)
	}
	return damage
}

// backUp returns the checked content of a database. The caller must close it.
func backUp(ctx context.Context, restored *offline.Restored, d restore.Database, progress *stageProgress) (*offline.Export, error) {
	backup, err := restored.Export(ctx, d, progress.set)
	if err != nil {
		return nil, err
	}
	progress.warnOf(d.Name, backup.Warnings)
	return backup, nil
}
