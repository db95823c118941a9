package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/shell/internal/backupdir"
	"github.com/rsqld/rsqld/shell/repl"
)

// restoreAll restores a backup of all databases into a running cluster.
type restoreAll struct {
	enabled, keepTokens bool
	match               string

	env    *Environment
	backup *backupdir.Backup
}

func (a *restoreAll) flags(flags *pflag.FlagSet) {
	flags.BoolVar(&a.enabled, "all", false, "restore the databases, limits, settings and users in the directory of backup --all")
	flags.BoolVar(&a.keepTokens, "keep-tokens", false, "with --all: "+keepTokensUsage)
	flags.Var(commaList{(*nonEmpty)(&a.match)}, "match", "with --all: only the databases whose names match one of the `PATTERNS`, and the users bound to them")
	withoutVariables(flags, "all", "keep-tokens", "match")
}

// memberSettings describe the members of a cluster, which a backup does not contain.
var memberSettings = []string{engine.SettingLeaders, engine.SettingTargetVoters, engine.SettingReplaceAfter}

func (a *restoreAll) run(ctx context.Context, e *Environment, t target, dir string, yes bool) (err error) {
	ctx, stop := e.untilSignal(ctx, &exit{exitInterrupted, errors.New("interrupted")}, os.Interrupt, syscall.SIGTERM)
	defer stop()
	a.env = e
	if a.backup, err = backupdir.Open(dir); err != nil {
		return err
	}
	r := new(clusterRestore)
	r.file = func(d restore.Database) (engine.Restorable, error) { return a.file(r.present, d) }
	if r.saved, err = a.selectSaved(); err != nil {
		return err
	}
	if t, err = e.resolve(t); err != nil {
		return err
	}
	if r.campaign, err = e.beginCampaign(ctx, t, nil); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if r.present, _, err = r.inventory(ctx); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	if err := a.confirm(ctx, t, r, yes); err != nil {
		return err
	}
	r.progress = startProgress(e.Stderr, "restoring the settings")
	defer r.progress.stop()
	users := &userRestore{campaign: r.campaign, present: r.present, keepTokens: a.keepTokens}
	var key []byte
	if a.keepTokens {
		key, err = a.backup.RestoreKey()
	}
	if err == nil {
		err = users.prepare(r.saved, key)
	}
	if err != nil {
		return fmt.Errorf("keeping the tokens: %w; nothing was changed", err)
	}
	if err := r.run(ctx); err != nil {
		return fmt.Errorf("%w; %d of %d databases are restored, and no user: the same command begins again",
			err, len(r.done), len(r.saved.Databases))
	}
	// The users come last, so that no client writes to a database before it is restored.
	err = users.run(ctx, r.restored())
	if err != nil && !errors.Is(err, errOtherRights) {
		return fmt.Errorf("%w; %d of %d databases are restored, but not all users: the same command begins again",
			err, len(r.done), len(r.saved.Databases))
	}
	r.progress.stop()
	return errors.Join(err, a.summarize(r))
}

// file returns the content of a database, unless its name belongs to another database with other users now.
func (a *restoreAll) file(present restore.Inventory, d restore.Database) (engine.Restorable, error) {
	file, err := a.backup.File(d.Name)
	if others := a.otherUsers(present, d); err == nil && others != nil && present.Cluster == a.backup.Cluster {
		err = fmt.Errorf("the name belongs to another database now, which %s can read: drop that one, or use `rsqld restore --database NAME %s`",
			repl.SomeNames(others), file.Path)
	}
	return file, err
}

// otherUsers returns the users who would get the rows of a saved database only because theirs has the same name.
func (a *restoreAll) otherUsers(present restore.Inventory, d restore.Database) (names []string) {
	hasID := func(other restore.Database) bool { return other.ID == d.ID }
	if present.Cluster == a.backup.Cluster && slices.ContainsFunc(present.Databases, hasID) {
		return nil
	}
	for _, u := range present.Users {
		isSaved := func(saved restore.User) bool { return saved.Name == u.Name && saved.Database == d.Name }
		if u.Database == d.Name && !slices.ContainsFunc(a.backup.Users, isSaved) {
			names = append(names, u.Name)
		}
	}
	return names
}

// selectSaved returns what is restored of a backup.
func (a *restoreAll) selectSaved() (restore.Inventory, error) {
	saved := a.backup.Inventory
	if a.match != "" {
		names, err := matching(databaseNames(saved), strings.Split(a.match, ","), "the manifest of the backup has the names")
		saved = restrict(saved, func(d restore.Database) bool { return slices.Contains(names, d.Name) })
		saved.Settings = nil
		saved.Users = slices.DeleteFunc(saved.Users, func(u restore.User) bool { return u.Database == "" })
		return saved, err
	}
	saved.Settings = maps.Clone(saved.Settings)
	for _, name := range memberSettings {
		if value, isSet := saved.Settings[name]; isSet {
			fmt.Fprintf(a.env.Stderr, "note: the cluster keeps its setting %s; in the backup it is %s\n", name, repl.Visible(value))
			delete(saved.Settings, name)
		}
	}
	return saved, nil
}

// confirm prints what will be replaced, and asks unless yes is set.
func (a *restoreAll) confirm(ctx context.Context, t target, r *clusterRestore, yes bool) error {
	fmt.Fprintf(a.env.Stderr, "the backup of %s from cluster %.8s brings databases: %d, users: %d\n",
		a.backup.Time.Format(time.RFC3339), repl.Visible(a.backup.Cluster), len(r.saved.Databases), len(r.saved.Users))
	if a.backup.Superseded {
		fmt.Fprintln(a.env.Stderr, "warning: a later backup is running, has failed or was interrupted; this is the last complete one")
	}
	existing := databaseNames(r.present)
	replaced := slices.DeleteFunc(databaseNames(r.saved), func(name string) bool { return !slices.Contains(existing, name) })
	if len(replaced) > 0 {
		fmt.Fprintf(a.env.Stderr, "all content of these databases will be replaced: %s\n", repl.SomeNames(replaced))
	}
	var others []string
	for _, d := range r.saved.Databases {
		others = append(others, a.otherUsers(r.present, d)...)
	}
	if others != nil && r.present.Cluster != a.backup.Cluster {
		fmt.Fprintf(a.env.Stderr, "warning: these users are not in the backup, and will read its rows: %s\n", repl.SomeNames(others))
	}
	kept := maps.Clone(r.present.Settings)
	maps.DeleteFunc(kept, func(name, _ string) bool { return a.backup.Settings[name] != "" })
	if a.match == "" && len(kept) > 0 {
		fmt.Fprintf(a.env.Stderr, "note: the cluster keeps these settings, which the backup lacks: %s\n", strings.Join(pairsOf(kept), " "))
	}
	if yes {
		return nil
	}
	agreed, err := a.env.confirm(ctx, "restore it into "+t.shown()+"? [y/N] ")
	if err == nil && !agreed {
		return errors.New("nothing was changed")
	}
	return err
}

// summarize prints what is restored, and returns an error that names what is not.
func (a *restoreAll) summarize(r *clusterRestore) (err error) {
	users := r.restored().Users
	fmt.Fprintf(a.env.Stderr, "restored databases: %d, users: %d\n", len(r.done), len(users))
	if !a.keepTokens && slices.ContainsFunc(users, func(u restore.User) bool { return len(u.Tokens) > 0 }) {
		fmt.Fprintln(a.env.Stderr, "note: no token was restored: `rsqld user token NAME` creates one, and --keep-tokens restores the saved ones")
	}
	if len(r.failures) > 0 {
		err = fmt.Errorf("some databases and their users are not restored; after the repair, restore only them with --match %s",
			strings.Join(slices.Sorted(maps.Keys(r.failures)), ","))
	}
	if a.match == "" && len(a.backup.Failed) > 0 {
		err = errors.Join(err, fmt.Errorf("this backup is incomplete: restore %s from an earlier one, with --match",
			repl.Visible(repl.SomeNames(a.backup.Failed))))
	}
	return err
}
