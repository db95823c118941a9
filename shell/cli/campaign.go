package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/shell/repl"
)

// campaign executes the steps of a backup or a restore of all databases. Each step may be repeated, so the loss of a
// node does not end it.
type campaign struct {
	cluster  cluster
	progress *stageProgress
}

const (
	stepAttempts = 3
	stepPause    = time.Second
)

// passingErrors are those that another attempt may not have.
var passingErrors = []error{
	driver.ErrBusy, driver.ErrNoQuorum, driver.ErrOutcomeUnknown, driver.ErrShuttingDown, driver.ErrUnreachable,
	driver.ErrStale,
}

// beginCampaign connects to a cluster. The caller must close the result.
func (e *Environment) beginCampaign(ctx context.Context, t target, progress *stageProgress) (campaign, error) {
	cluster, session, err := e.dial(ctx, t)
	if err != nil {
		return campaign{}, err
	}
	if err := session.Close(); err != nil {
		return campaign{}, errors.Join(err, cluster.Close())
	}
	return campaign{cluster, progress}, nil
}

func (c campaign) Close() error { return c.cluster.Close() }

// in executes a step in a session of a database. An empty name selects that of the user.
func (c campaign) in(ctx context.Context, database string, step func(repl.Client) error) error {
	for attempt := 1; ; attempt++ {
		session, err := openSession(ctx, c.cluster, database)
		if err == nil {
			err = step(session)
			_ = session.Close() // its error would not change the outcome of the step
		}
		if err == nil {
			return nil
		}
		passing := slices.ContainsFunc(passingErrors, func(kind error) bool { return errors.Is(err, kind) })
		if !passing || attempt == stepAttempts {
			return cmp.Or(context.Cause(ctx), err)
		}
		select {
		case <-time.After(stepPause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// control executes a verb about the cluster as a step.
func (c campaign) control(ctx context.Context, verb string, args ...string) error {
	return c.in(ctx, "", func(session repl.Client) error { return repl.Control(ctx, session, verb, args, nil) })
}

// inventory returns that of the cluster, and with the argument "key" its restore key if it makes one.
func (c campaign) inventory(ctx context.Context, args ...string) (in restore.Inventory, key []byte, err error) {
	var text string
	err = c.in(ctx, "", func(session repl.Client) error {
		_, err := control.New(session.Control).Visit(ctx, "inventory", args, func(row []any) error {
			text, key = fmt.Sprint(row[0]), fmt.Append(nil, row[len(row)-1])
			return nil
		})
		return err
	})
	switch {
	case errors.Is(err, driver.ErrDenied):
		return in, nil, usageError("--all needs an administrator who is not bound to a database (%w)", err)
	case errors.Is(err, control.ErrUnknownVerb):
		return in, nil, errors.New("--all needs release 0.3.0 or later on the nodes: upgrade them")
	case err != nil:
		return in, nil, err
	}
	return in, key, json.Unmarshal([]byte(text), &in)
}

// stopsAll returns an error if the failure of one database would also be that of the next one.
func (c campaign) stopsAll(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	request := driver.Request{SQL: "SELECT 1 FROM sqlite_schema LIMIT 1", Level: driver.LevelLinearizable}
	session, err := openSession(ctx, c.cluster, "")
	if err == nil {
		err = errors.Join(repl.Execute(ctx, session, request, nil), session.Close())
	}
	if err != nil {
		return fmt.Errorf("the cluster is not available: %w", err)
	}
	return nil
}

// controlOf returns restore.Sender.Control for a session.
func controlOf(session repl.Client) func(context.Context, string, []string, func([]any) error) (uint64, error) {
	return func(ctx context.Context, verb string, args []string, visit func([]any) error) (uint64, error) {
		results, err := session.Control(ctx, verb, args...)
		if err != nil {
			return 0, err
		}
		return restore.Visit(results, visit)
	}
}

// restrict returns an inventory with only some of its databases, and without the users who are bound to others.
func restrict(in restore.Inventory, keep func(restore.Database) bool) restore.Inventory {
	kept := map[string]bool{"": true}
	in.Databases = slices.DeleteFunc(slices.Clone(in.Databases), func(d restore.Database) bool {
		kept[d.Name] = keep(d)
		return !kept[d.Name]
	})
	in.Users = slices.DeleteFunc(slices.Clone(in.Users), func(u restore.User) bool { return !kept[u.Database] })
	return in
}

func databaseNames(in restore.Inventory) (names []string) {
	for _, d := range in.Databases {
		names = append(names, d.Name)
	}
	return names
}
