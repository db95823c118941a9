package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/shell/repl"
)

// clusterRestore gives a running cluster the settings and the databases of an inventory.
type clusterRestore struct {
	campaign
	// present is what the cluster had before.
	saved, present restore.Inventory
	// file returns the content of a database.
	file func(restore.Database) (engine.Restorable, error)

	done []string
	// failures contains the error of each database that has failed.
	failures map[string]error
}

// run restores the settings and the databases. It continues after an error that concerns only one database.
func (r *clusterRestore) run(ctx context.Context) error {
	r.failures = make(map[string]error)
	// The limit may have been lowered below the number of databases.
	during := maps.Clone(r.saved.Settings)
	if most, err := strconv.Atoi(during[engine.SettingMaxDatabases]); err == nil {
		all := slices.Concat(databaseNames(r.saved), databaseNames(r.present))
		slices.Sort(all)
		during[engine.SettingMaxDatabases] = strconv.Itoa(max(most, len(slices.Compact(all))-1))
	}
	if err := r.set(ctx, during, r.present.Settings); err != nil {
		return err
	}
	for i, d := range r.saved.Databases {
		label := fmt.Sprintf("%d/%d %s", i+1, len(r.saved.Databases), d.Name)
		err := r.restoreDatabase(ctx, d, label)
		if err == nil {
			r.done = append(r.done, d.Name)
			r.progress.printf("%s: restored\n", label)
			continue
		}
		if errors.Is(err, driver.ErrDiskFull) {
			return fmt.Errorf("database %s: %w", d.Name, err)
		}
		if stop := r.stopsAll(ctx); stop != nil {
			return stop
		}
		r.failures[d.Name] = err
		r.progress.printf("%s: failed: %s\n", label, repl.Visible(err.Error()))
	}
	return r.set(ctx, r.saved.Settings, during)
}

// set changes the settings that differ from the present ones.
func (r *clusterRestore) set(ctx context.Context, wanted, present map[string]string) error {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		if wanted[name] != present[name] {
			pairs = append(pairs, name+"="+wanted[name])
		}
	}
	if pairs == nil {
		return nil
	}
	if err := r.control(ctx, "set", pairs...); err != nil {
		return fmt.Errorf("restoring the settings: %w", err)
	}
	return nil
}

func (r *clusterRestore) restoreDatabase(ctx context.Context, d restore.Database, label string) error {
	r.progress.set(label + ": reading")
	file, err := r.file(d)
	if err != nil {
		return err
	}
	limit := d.MaxBytes
	common := cmp.Or(r.saved.Settings[engine.SettingDatabaseBytes], r.present.Settings[engine.SettingDatabaseBytes])
	commonBytes, _ := strconv.ParseInt(common, 10, 64) // 0 for off
	if most := cmp.Or(limit, commonBytes); most > 0 && file.Size > most {
		limit = file.Size // until it is restored
	}
	present, err := r.provide(ctx, d.Name, limit)
	if err != nil {
		return err
	}
	err = r.in(ctx, d.Name, func(session repl.Client) error {
		sender := restore.Sender{
			Control: controlOf(session), File: file,
			Sent:  func(bytes int64) { r.progress.set(fmt.Sprintf("%s: %d of %d bytes", label, bytes, file.Size)) },
			Stage: func(stage string) { r.progress.set(label + ": " + repl.Visible(stage)) },
		}
		_, err := sender.Send(ctx)
		return err
	})
	final := d.MaxBytes
	if err != nil && present.Name != "" {
		final = present.MaxBytes
	}
	if limit != final {
		err = errors.Join(err, r.limit(context.WithoutCancel(ctx), d.Name, final))
	}
	if err != nil {
		return err
	}
	own := make(map[string]string)
	for _, name := range engine.SettingsOf(d.Name) {
		own[name] = d.Settings[name]
	}
	return r.set(ctx, own, present.Settings)
}

// provide makes a database exist with a limit. It returns the database as it was before, or zero.
func (r *clusterRestore) provide(ctx context.Context, name string, limit int64) (present restore.Database, err error) {
	if i := slices.IndexFunc(r.present.Databases, func(d restore.Database) bool { return d.Name == name }); i >= 0 {
		if present = r.present.Databases[i]; present.MaxBytes != limit {
			err = r.limit(ctx, name, limit)
		}
		return present, err
	}
	isRepeated := false
	return present, r.in(ctx, "", func(session repl.Client) error {
		err := repl.Control(ctx, session, "database", []string{"create", name, fmt.Sprint("max_bytes=", limit)}, nil)
		if isRepeated && errors.Is(err, driver.ErrUnique) {
			return nil
		}
		isRepeated = true
		return err
	})
}

func (r *clusterRestore) limit(ctx context.Context, database string, bytes int64) error {
	return r.control(ctx, "database", "limit", database, fmt.Sprint(bytes))
}

// restored returns the part of the inventory whose databases are restored.
func (r *clusterRestore) restored() restore.Inventory {
	return restrict(r.saved, func(d restore.Database) bool { return slices.Contains(r.done, d.Name) })
}
