package session

import (
	"cmp"
	"context"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/access"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// binding is the database of a session. It never changes: after a drop, a new database with the same name is another one.
type binding struct {
	database model.Database
	engine   *engine.Engine
	store    *store.Store
}

// Database returns the database of the session, as it was when the session began.
func (b *binding) Database() model.Database { return b.database }

// Engine returns the engine of the session's database.
func (b *binding) Engine() *engine.Engine { return b.engine }

// Store returns the store of the session's database.
func (b *binding) Store() *store.Store { return b.store }

// bind selects the database of a new session. A bound user does not learn whether another database exists.
func (sv *Server) bind(ctx context.Context, account *access.Account, hello *sqlpb.Hello) (binding, *fault.Error) {
	bound := sv.access.Bound(account)
	name := cmp.Or(hello.Database, bound, model.DefaultDatabase)
	if bound != "" && name != bound {
		return binding{}, fault.Forbidden("access denied for %s: the user may use only the database %q", account.Shown(), bound)
	}
	if bound == "" && name != model.DefaultDatabase && hello.DatabaseId == nil {
		sv.Refresh(ctx) // the credential of a bound user exists only together with its database
	}
	d, found, failed := sv.lookUp(ctx, name, hello.DatabaseId)
	switch {
	case failed != nil:
		return binding{}, failed
	case !found && (bound != "" || hello.DatabaseId != nil):
		return binding{}, droppedError(name)
	case !found:
		return binding{}, sv.unknownError(name)
	}
	st, failed := sv.stores.Of(d.ID)
	if failed != nil {
		return binding{}, failed
	}
	return binding{database: d, engine: st.Engine(), store: st}, nil
}

// Refresh gives a follower a moment to catch up, so that a new session does not get a database that has just been dropped and
// created again. It ignores a failure, because reads at level local need no leader.
func (sv *Server) Refresh(ctx context.Context) {
	if leader, _, _ := sv.replica.Leader(); leader == 0 || leader == sv.self.Node {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sv.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	_ = sv.progress.CatchUpBriefly(ctx)
}

// Find returns the database with a name. Its error may name other databases, so it is not for bound users.
func (sv *Server) Find(ctx context.Context, name string) (model.Database, *fault.Error) {
	d, found, failed := sv.lookUp(ctx, name, nil)
	if failed == nil && !found {
		failed = sv.unknownError(name)
	}
	return d, failed
}

// lookUp returns the database with a name, and with an id unless that is nil. This node may not have applied its creation yet, so
// it catches up with the leader before it reports that there is none.
func (sv *Server) lookUp(ctx context.Context, name string, id *uint64) (_ model.Database, found bool, _ *fault.Error) {
	if err := model.CheckDatabaseName(name); err != nil {
		return model.Database{}, false, nil
	}
	for caughtUp := false; ; caughtUp = true {
		if d, exists := sv.databases.Lookup(name); exists && (id == nil || *id == uint64(d.ID)) {
			return d, true, nil
		}
		failed := sv.stores.Default().RefuseQuarantined()
		if failed == nil && !caughtUp {
			failed = sv.cluster.AtLeader(ctx, func(raft.ID, raft.Term) *fault.Error { return sv.progress.CatchUpBriefly(ctx) })
		}
		if failed != nil || caughtUp {
			return model.Database{}, false, failed
		}
	}
}

// unknownError returns the error for a name that no database has.
func (sv *Server) unknownError(name string) *fault.Error {
	var names []string
	for _, d := range sv.databases.Databases() {
		names = append(names, d.Name)
	}
	if similar := sqltext.Nearest(name, names); similar != "" {
		return fault.NoDatabase("there is no database %.80q: did you mean %q?", name, similar)
	}
	return fault.NoDatabase("there is no database %.80q: `rsqld database list` shows the names", name)
}

// droppedError returns the error of a session whose database was dropped.
func droppedError(name string) *fault.Error {
	return fault.NoDatabase("the database %.80q of this session was dropped", name)
}
