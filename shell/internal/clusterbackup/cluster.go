package clusterbackup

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
	"github.com/rsqld/rsqld/shell/internal/backupdir"
)

// Cluster is a running cluster, as an administrator uses it.
type Cluster struct {
	// Open opens a session in a database. An empty name selects that of the user.
	Open     func(ctx context.Context, database string) (*driver.Conn, error)
	Observer Observer
}

// Step is the work on one database or user. Numbers begin at 1.
type Step struct {
	Number, Total int
	Name          string
}

// Observer follows a backup or a restore. Its texts may come from a node.
type Observer interface {
	// Stage and Transferred report the progress of a step.
	Stage(s Step, stage string)
	Transferred(s Step, bytes, total int64)
	Warning(s Step, warning string)
	// One of these ends the step of a database.
	Saved(Step, backupdir.File)
	Dropped(Step)
	Restored(Step)
	Failed(Step, error)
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

// in executes a step in a session of a database. An empty name selects that of the user.
func (c Cluster) in(ctx context.Context, database string, step func(*driver.Conn) error) error {
	for attempt := 1; ; attempt++ {
		session, err := c.Open(ctx, database)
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

// administer executes verbs about the cluster as a step.
func (c Cluster) administer(ctx context.Context, step func(control.Client) error) error {
	return c.in(ctx, "", func(session *driver.Conn) error { return step(control.New(session.Control)) })
}

// tell executes a verb without an answer as a step.
func (c Cluster) tell(ctx context.Context, verb string, args ...string) error {
	return c.administer(ctx, func(admin control.Client) error {
		_, err := admin.Visit(ctx, verb, args, nil)
		return err
	})
}

// Inventory returns what the cluster has besides its rows.
func (c Cluster) Inventory(ctx context.Context) (restore.Inventory, error) {
	in, _, err := c.inventory(ctx, false)
	return in, err
}

// inventory can also return the restore key, if the cluster makes one.
func (c Cluster) inventory(ctx context.Context, withKey bool) (in restore.Inventory, key []byte, err error) {
	var answer control.Inventory
	err = c.administer(ctx, func(admin control.Client) (err error) {
		answer, err = admin.Inventory(ctx, withKey)
		return err
	})
	if err == nil {
		err = json.Unmarshal([]byte(answer.JSON), &in)
	}
	return in, []byte(answer.RestoreKey), err
}

// stopsAll returns an error if the failure of one database would also be that of the next one.
func (c Cluster) stopsAll(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	session, err := c.Open(ctx, "")
	if err == nil {
		err = errors.Join(confirmQuorum(ctx, session), session.Close())
	}
	if err != nil {
		return fmt.Errorf("the cluster is not available: %w", err)
	}
	return nil
}

// confirmQuorum executes a read that needs a quorum.
func confirmQuorum(ctx context.Context, session *driver.Conn) error {
	request := driver.Request{SQL: "SELECT 1 FROM sqlite_schema LIMIT 1", Level: driver.LevelLinearizable}
	results, err := session.Execute(ctx, request)
	if err == nil {
		_, err = restore.Visit(results, func([]any) error { return nil })
	}
	return err
}

// Restrict returns an inventory with only some of its databases, and without the users who are bound to others.
func Restrict(in restore.Inventory, keep func(restore.Database) bool) restore.Inventory {
	kept := map[string]bool{"": true}
	in.Databases = slices.DeleteFunc(slices.Clone(in.Databases), func(d restore.Database) bool {
		kept[d.Name] = keep(d)
		return !kept[d.Name]
	})
	in.Users = slices.DeleteFunc(slices.Clone(in.Users), func(u restore.User) bool { return !kept[u.Database] })
	return in
}

// DatabaseNames returns the names of the databases of an inventory.
func DatabaseNames(in restore.Inventory) (names []string) {
	for _, d := range in.Databases {
		names = append(names, d.Name)
	}
	return names
}

// databaseOf returns the database of an inventory that has a name.
func databaseOf(in restore.Inventory, name string) (_ restore.Database, exists bool) {
	i := slices.IndexFunc(in.Databases, func(d restore.Database) bool { return d.Name == name })
	if i < 0 {
		return restore.Database{}, false
	}
	return in.Databases[i], true
}
