package store

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/likecheck"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
)

// likeGate holds a change of the execution version that changes the meaning of LIKE and GLOB, while a database depends
// on the present one. The change rebuilds nothing, so queries would have wrong results afterwards.
//
// The gate reads the tables while writes continue, and keeps the engine.LikeStamp of each database that has passed. When
// the leader has stopped the writes for the change, it only has to compare the stamps. Every node checks its own copies
// beforehand, so that each can report the obstacle, and a new leader need not begin again.
type likeGate struct {
	databases *engine.Set
	// turn guards checked.
	turn    task.Turn
	checked map[model.DatabaseID]checkedDatabase
	// last is the result of the last check that has ended.
	last atomic.Pointer[obstacle]
	// due is the earliest time of the next check in the background. It belongs to Upgrader.Run.
	due time.Time
}

// checkedDatabase is the result of a check for a version, and the state that the database had before it.
type checkedDatabase struct {
	version  uint32
	stamp    engine.LikeStamp
	applied  raft.Index
	obstacle *obstacle
}

// An obstacle is the reason why the cluster cannot change to a version.
type obstacle struct {
	version      uint32
	text, remedy string
}

func (o *obstacle) refusal() *fault.Error {
	if o == nil {
		return nil
	}
	return fault.Protocol("%s; %s; then repeat this command", o.text, o.remedy)
}

// changesLike reports whether two versions give LIKE and GLOB different meanings.
func changesLike(from, to uint32) bool {
	return from != 0 && model.UniformLike.In(from) != model.UniformLike.In(to)
}

// longestCheckPause leaves half of a minute to the check that finds a repair.
const longestCheckPause = 30 * time.Second

// watch checks the databases unless it has done so recently, and reports whether they may change to a version. Its pauses
// are longer than its checks, because a database may keep its obstacle for days.
func (g *likeGate) watch(ctx context.Context, version uint32) (isOpen bool) {
	if began := time.Now(); !began.Before(g.due) {
		g.check(ctx, version)
		g.due = time.Now().Add(min(5*time.Since(began), longestCheckPause))
	}
	return g.obstacleTo(version) == nil
}

// obstacleTo returns what the last check has found for a version, or nil.
func (g *likeGate) obstacleTo(version uint32) *obstacle {
	if o := g.last.Load(); o != nil && o.version == version {
		return o
	}
	return nil
}

// check returns the first obstacle to a version, or nil. It reads only the databases whose result may have changed.
func (g *likeGate) check(ctx context.Context, version uint32) *obstacle {
	if g.turn.Take(ctx) != nil {
		return unchecked(version, "the databases", context.Cause(ctx))
	}
	defer g.turn.Release()
	found := settingObstacle(g.databases.Default(), version)
	databases := g.databases.Default().State().Databases().All // with the copies that are being made
	for i := 0; found == nil && i < len(databases); i++ {
		found = g.checkDatabase(ctx, databases[i], version)
	}
	if ctx.Err() == nil {
		g.last.Store(found)
	}
	return found
}

func (g *likeGate) checkDatabase(ctx context.Context, d model.Database, version uint32) *obstacle {
	e, err := g.databases.Engine(d.ID)
	if err == nil {
		now, before := checkedDatabase{version: version, stamp: e.LikeStamp(), applied: e.Applied()}, g.checked[d.ID]
		// Any write may be a repair.
		if before.version == version && before.stamp == now.stamp && (before.obstacle == nil || before.applied == now.applied) {
			return before.obstacle
		}
		var conflicts []likecheck.Conflict
		if conflicts, err = e.LikeConflicts(ctx, version); err == nil {
			now.obstacle = conflictObstacle(d.Name, conflicts, version)
			g.checked[d.ID] = now
			return now.obstacle
		}
	}
	if _, gone := g.databases.Load(d.ID); errors.Is(gone, model.ErrNoDatabase) {
		return nil
	}
	return unchecked(version, fmt.Sprintf("the database %q", d.Name), err)
}

// errChangedAgain ends a check for which writes would have to wait too long.
var errChangedAgain = errors.New("its definitions or its matching blobs have changed during the check")

// lockedCheckTime bounds the wait of writers for the databases that have changed since their check.
const lockedCheckTime = 100 * time.Millisecond

// confirm is check for a caller that has stopped all writes.
func (g *likeGate) confirm(ctx context.Context, version uint32) *obstacle {
	bounded, cancel := context.WithTimeoutCause(ctx, lockedCheckTime, errChangedAgain)
	defer cancel()
	found := g.check(bounded, version)
	if found != nil && ctx.Err() == nil {
		g.last.Store(found)
	}
	return found
}

func unchecked(version uint32, what string, cause error) *obstacle {
	remedy := "wait for the repair of a damaged database, or restore or drop it"
	if errors.Is(cause, errChangedAgain) {
		remedy = "if this lasts, pause these writes for a minute"
	}
	return &obstacle{version, fmt.Sprintf("execution version %d needs a check of the blobs in %s, which has not "+
		"succeeded: %v", version, what, cause), remedy}
}

// settingObstacle holds an upgrade with which the statements of a database would silently match more rows.
func settingObstacle(root *engine.Engine, version uint32) *obstacle {
	names := root.State().SkippingBlobs()
	if names == nil || !model.UniformLike.In(version) {
		return nil
	}
	return &obstacle{version,
		fmt.Sprintf("cannot switch to execution version %d: its LIKE and GLOB always match blobs, but the setting %s is off",
			version, names[0]),
		fmt.Sprintf("add typeof(column) <> 'blob' to the conditions that must skip blobs, and run `rsqld set %s=`", names[0]),
	}
}

// conflictObstacle describes the first of the conflicts, or returns nil if there is none.
func conflictObstacle(database string, conflicts []likecheck.Conflict, version uint32) *obstacle {
	if conflicts == nil {
		return nil
	}
	c, table := conflicts[0], sqltext.QuoteName(conflicts[0].Table)
	meaning, pragma := "match no blobs in indexes, constraints and generated columns", ""
	if model.UniformLike.In(version) { // without the pragma, a write fails for such a row
		meaning, pragma = "also match blobs in indexes, constraints and generated columns", "PRAGMA like_blobs=off; "
	}
	remedy := "rebuild the table without that expression"
	if c.IndexDiffers || c.IndexUnproven {
		remedy = "drop the indexes that depend on LIKE or GLOB, and create them again after the switch"
	}
	if c.TextColumn != "" { // OR ABORT overrides an ON CONFLICT REPLACE, which would delete rows
		remedy = fmt.Sprintf("store these blobs as text with `%sUPDATE OR ABORT %s SET %s = CAST(%[3]s AS TEXT) WHERE "+
			"typeof(%[3]s) = 'blob'` in that database, which also runs its triggers and ON UPDATE actions; if that fails, "+
			"or if they must remain blobs, %s", pragma, table, sqltext.QuoteName(c.TextColumn), remedy)
	}
	others := ""
	if len(conflicts) > 1 {
		others = fmt.Sprintf(" (%d tables of this database are affected)", len(conflicts))
	}
	return &obstacle{version,
		fmt.Sprintf("cannot switch to execution version %d: its LIKE and GLOB %s, and then %s in the table %s of the "+
			"database %q%s", version, meaning, c.Problem(), table, database, others),
		remedy,
	}
}
