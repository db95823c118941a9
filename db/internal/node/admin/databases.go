package admin

import (
	"cmp"
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/measure"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
)

// listDatabases implements the verb that lists the databases, and for a bound user only its own, without its load. It needs no quorum.
func (c *caller) listDatabases(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	ad := c.admin
	var work map[model.DatabaseID]measure.Work
	if !c.bound {
		work = ad.clusterWork(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, ad.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	_ = ad.progress.CatchUpBriefly(ctx) // without a leader, the list is as old as the node's data
	var list []control.Database
	users := ad.boundUsers()
	for _, d := range ad.databases.Databases() {
		if c.bound && d.ID != c.session.Database().ID {
			continue
		}
		row := control.Database{
			DatabaseKey: keyOf(d), Bytes: ad.report.Bytes(d.ID), MaxBytes: ad.report.MaxBytes(d), Users: users[d.Name],
		}
		if w := work[d.ID]; !c.bound {
			row.Reads, row.Writes, row.Seconds = &w.Reads, &w.Writes, new(float64(w.Time.Milliseconds())/1000)
		}
		list = append(list, row)
	}
	return rows.Encode(list...), nil
}

func keyOf(d model.Database) control.DatabaseKey {
	return control.DatabaseKey{Name: d.Name, ID: uint64(d.ID)}
}

// boundUsers returns the number of users that are bound to each database.
func (ad *Admin) boundUsers() map[string]int {
	counts := make(map[string]int)
	for _, u := range ad.engine.Users().All() {
		counts[u.Database]++
	}
	return counts
}

// databaseRequest contains the arguments of the verb database.
type databaseRequest struct {
	action, name string
	control.DatabaseOptions
}

func parseDatabaseRequest(args []string) (r databaseRequest, err error) {
	r.action = args[0]
	r.name, r.DatabaseOptions, err = control.ParseDatabaseOptions(r.action, args[1:])
	switch {
	case err != nil:
		return r, err
	case r.action == "drop" && r.name == model.DefaultDatabase:
		return r, errors.New(`the database "default" cannot be dropped, because it contains the members, users and ` +
			`settings: drop its tables instead`)
	case r.From != "":
		err = model.CheckDatabaseName(r.From)
	}
	return r, cmp.Or(model.CheckDatabaseName(r.name), err)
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
		d.MaxBytes = r.MaxBytes
		return c.admin.limitDatabase(ctx, term, d)
	case r.ID != 0 && model.DatabaseID(r.ID) != d.ID:
		return nil, fault.NoDatabase("the database %q has the id %d, not %d, so it was not dropped: `rsqld database list` shows the databases", d.Name, d.ID, r.ID)
	}
	return c.admin.dropDatabase(ctx, term, d)
}

func (ad *Admin) createDatabase(ctx context.Context, term raft.Term, r databaseRequest) (*session.Table, *fault.Error) {
	var id model.DatabaseID
	var failed *fault.Error
	if r.From == "" {
		id, failed = ad.stores.Create(ctx, term, &commandpb.CreateDatabase{Name: r.name, MaxBytes: r.MaxBytes})
	} else if from, missing := ad.sessions.Find(ctx, r.From); missing != nil {
		return nil, missing
	} else {
		id, failed = ad.stores.Copier().Copy(ctx, term, from, r.name, cmp.Or(r.MaxBytes, from.MaxBytes))
	}
	return rows.Encode(control.DatabaseKey{Name: r.name, ID: uint64(id)}), failed
}

// dropDatabase drops a database. The result contains the number of users that were removed with it.
func (ad *Admin) dropDatabase(ctx context.Context, term raft.Term, d model.Database) (*session.Table, *fault.Error) {
	type dropped struct {
		control.DatabaseKey
		Users int `column:"users"`
	}
	t := rows.Encode(dropped{keyOf(d), ad.boundUsers()[d.Name]})
	return t, ad.stores.Drop(ctx, term, d)
}

// limitDatabase stores d.MaxBytes. The result contains the limit that applies afterwards.
func (ad *Admin) limitDatabase(ctx context.Context, term raft.Term, d model.Database) (*session.Table, *fault.Error) {
	failed := ad.stores.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_LimitDatabase{
		LimitDatabase: &commandpb.LimitDatabase{Id: uint64(d.ID), MaxBytes: d.MaxBytes}}})
	type limit struct {
		Name     string `column:"name"`
		MaxBytes int64  `column:"max_bytes,null"`
	}
	return rows.Encode(limit{d.Name, ad.report.MaxBytes(d)}), failed
}
