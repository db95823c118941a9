package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/measure"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// listDatabases implements the verb that lists the databases, and for a bound user only its own, without its load. It needs no quorum.
func (c *caller) listDatabases(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	ad := c.admin
	var work map[engine.DatabaseID]measure.Work
	if !c.bound {
		work = ad.clusterWork(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, ad.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	_ = ad.progress.CatchUpBriefly(ctx) // without a leader, the list is as old as the node's data
	t := &session.Table{Columns: []string{"name", "id", "bytes", "max_bytes", "users", "reads", "writes", "seconds"}}
	users := ad.boundUsers()
	for _, d := range ad.databases.Databases() {
		if !c.bound || d.ID == c.session.Database().ID {
			load := []any{nil, nil, nil}
			if w := work[d.ID]; !c.bound {
				load = []any{w.Reads, w.Writes, float64(w.Time.Milliseconds()) / 1000}
			}
			t.Rows = append(t.Rows, append([]any{d.Name, int64(d.ID), ad.report.Bytes(d.ID), orNull(ad.report.MaxBytes(d)), users[d.Name]}, load...))
		}
	}
	return t, nil
}

// boundUsers returns the number of users that are bound to each database.
func (ad *Admin) boundUsers() map[string]int64 {
	counts := make(map[string]int64)
	for _, u := range ad.engine.Users().All() {
		counts[u.Database]++
	}
	return counts
}

// orNull returns a value for a row, or nil for the zero value.
func orNull[T int64 | string](value T) any {
	if value == *new(T) {
		return nil
	}
	return value
}

// databaseRequest contains the arguments of the verb database.
type databaseRequest struct {
	action, name string
	// number is the maximum size, or for a drop the id. It is 0 if it is not specified.
	number int64
	// from is the database that a creation copies, or empty.
	from string
}

// databaseActions contains for each action the prefix of its number, and its form for errors.
var databaseActions = map[string]struct{ prefix, form string }{
	"create": {"max_bytes=", "create NAME [max_bytes=BYTES] [from=NAME]"},
	"drop":   {"id=", "drop NAME [id=ID]"},
	"limit":  {"", "limit NAME BYTES"},
}

// parseDatabaseRequest parses one to four arguments.
func parseDatabaseRequest(args []string) (r databaseRequest, err error) {
	r.action = args[0]
	action, known := databaseActions[r.action]
	switch {
	case !known:
		return r, fmt.Errorf("%.64q is not an action of database: use create, drop or limit, or the command databases for a list", r.action)
	case len(args) < 2, len(args) < 3 && r.action == "limit":
		return r, fmt.Errorf("an argument is missing: use database %s", action.form)
	}
	r.name = args[1]
	if err := engine.CheckDatabaseName(r.name); err != nil {
		return r, err
	}
	if r.action == "drop" && r.name == engine.DefaultDatabase {
		return r, errors.New(`the database "default" cannot be dropped, because it contains the members, users and settings: drop its tables instead`)
	}
	if from, is := strings.CutPrefix(args[len(args)-1], "from="); is && r.action == "create" {
		if err := engine.CheckDatabaseName(from); err != nil {
			return r, err
		}
		r.from, args = from, args[:len(args)-1]
	}
	if len(args) < 3 {
		return r, nil
	}
	if len(args) > 3 {
		return r, fmt.Errorf("%.64q is not valid here: use database %s", args[3], action.form)
	}
	digits, ok := strings.CutPrefix(args[2], action.prefix)
	number, err := strconv.ParseUint(digits, 10, 63)
	if !ok || err != nil || number == 0 && r.action == "drop" {
		return r, fmt.Errorf("%.64q is not valid here: use database %s, with a whole number", args[2], action.form)
	}
	r.number = int64(number)
	return r, nil
}

// database implements the verb that creates, drops and limits databases.
func (c *caller) database(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	r, err := parseDatabaseRequest(args)
	if err != nil {
		return nil, fault.Protocol("%v", err)
	}
	if r.action == "create" {
		return c.admin.createDatabase(ctx, term, r)
	}
	d, failed := c.admin.sessions.Find(ctx, r.name)
	switch {
	case failed != nil:
		return nil, failed
	case r.action == "limit":
		d.MaxBytes = r.number
		return c.admin.limitDatabase(ctx, term, d)
	case r.number != 0 && engine.DatabaseID(r.number) != d.ID:
		return nil, fault.NoDatabase("the database %q has the id %d, not %d, so it was not dropped: `rsqld database list` shows the databases", d.Name, d.ID, r.number)
	}
	return c.admin.dropDatabase(ctx, term, d)
}

func (ad *Admin) createDatabase(ctx context.Context, term raft.Term, r databaseRequest) (*session.Table, *fault.Error) {
	var id engine.DatabaseID
	var failed *fault.Error
	if r.from == "" {
		id, failed = ad.stores.Create(ctx, term, &commandpb.CreateDatabase{Name: r.name, MaxBytes: r.number})
	} else if from, missing := ad.sessions.Find(ctx, r.from); missing != nil {
		return nil, missing
	} else {
		id, failed = ad.stores.Copier().Copy(ctx, term, from, r.name, cmp.Or(r.number, from.MaxBytes))
	}
	return &session.Table{Columns: []string{"name", "id"}, Rows: [][]any{{r.name, int64(id)}}}, failed
}

// dropDatabase drops a database. The result contains the number of users that were removed with it.
func (ad *Admin) dropDatabase(ctx context.Context, term raft.Term, d engine.Database) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: []string{"name", "id", "users"}, Rows: [][]any{{d.Name, int64(d.ID), ad.boundUsers()[d.Name]}}}
	return t, ad.stores.Drop(ctx, term, d)
}

// limitDatabase stores d.MaxBytes. The result contains the limit that applies afterwards.
func (ad *Admin) limitDatabase(ctx context.Context, term raft.Term, d engine.Database) (*session.Table, *fault.Error) {
	failed := ad.stores.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_LimitDatabase{
		LimitDatabase: &commandpb.LimitDatabase{Id: uint64(d.ID), MaxBytes: d.MaxBytes}}})
	return &session.Table{Columns: []string{"name", "max_bytes"}, Rows: [][]any{{d.Name, orNull(ad.report.MaxBytes(d))}}}, failed
}
