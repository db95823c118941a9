package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	// vacuumPages is the maximum number of pages that one entry returns to the file system.
	vacuumPages = 512
	// vacuumWork is the number of pages that an entry may always examine. This takes about 20 ms.
	vacuumWork = 20_000_000
	// vacuumTime is the time that an entry with more pages may take longer than the fastest one. Other writes wait meanwhile.
	vacuumTime = 10 * time.Millisecond
	// vacuumPause is the time between two entries if no client waits for them.
	vacuumPause = 20 * time.Millisecond
)

// vacuumer returns unused pages to the file system, in entries with PRAGMA incremental_vacuum. The files of all nodes
// therefore keep equal pages. SQLite may examine all unused pages for each of them, but usually finds it soon. Therefore the
// number of pages grows while entries are fast. The zero value is ready to use.
type vacuumer struct {
	// pages is the number of pages of the next entry, or 0 before the first.
	pages int64
	// returned is the sum of the pages of all entries.
	returned int64
	// fastest is the shortest time of an entry, which is mostly that of its replication.
	fastest time.Duration
}

// vacuumNeed returns the most space that an entry needs which returns so many pages of a database with a size.
func vacuumNeed(pages, size int64) uint64 {
	const (
		// A move changes the page at both places, its parent, and up to three pages of the free list.
		perMove = 6
		// It also changes the pointer map for both places and for each child. A page of that map has this many
		// entries, and no page has as many children.
		mapEntries = sqlite.PageSize / 5
		// ownPages is for the header and the tables of the engine.
		ownPages = 16
	)
	mapPages := min(size/sqlite.PageSize/mapEntries+1, pages*mapEntries)
	return uint64(pages*perMove+mapPages+ownPages) * writer.FrameBytes
}

// fit reduces the pages of the next entry until it needs at most so many bytes, or has one page.
func (v *vacuumer) fit(size int64, bytes uint64) {
	v.pages = max(v.pages, 1)
	for v.pages > 1 && vacuumNeed(v.pages, size) > bytes {
		v.pages /= 2
	}
}

// step proposes an entry. It returns the number of pages that remain unused.
func (v *vacuumer) step(ctx context.Context, st *Store, term raft.Term) (unused int64, index raft.Index, failed *fault.Error) {
	size := st.engine.Size()
	// Half of the space remains for deletions, until a checkpoint has emptied the write-ahead log.
	v.fit(size, st.disk.Tightest(vacuumNeed(1, size))/2)
	sql := fmt.Sprintf("PRAGMA incremental_vacuum(%d); PRAGMA freelist_count", v.pages)
	began := time.Now()
	c := &commandpb.Command{Body: &commandpb.Command_Script{
		Script: &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: sql}}}}}
	result, _, failed := st.proposeChanges(ctx, submission{term: term, command: c, need: vacuumNeed(v.pages, size)})
	result, failed = fault.Succeeded(result, failed)
	if failed != nil {
		return 0, 0, failed
	}
	count, err := wire.DecodeRows(result.Statements[len(result.Statements)-1].Rows, 1, 1)
	if err != nil {
		return 0, 0, fault.FromEngine(err)
	}
	v.returned += v.pages
	took := time.Since(began)
	if v.fastest == 0 || took < v.fastest {
		v.fastest = took
	}
	if took < v.fastest+vacuumTime {
		v.pages *= 2
	} else {
		v.pages /= 2
	}
	unused = count[0][0].(int64)
	v.pages = min(max(v.pages, vacuumWork/(unused+1)), vacuumPages)
	return unused, result.Index, nil
}

// Vacuum executes a VACUUM. It returns as many pages as are unused when it begins, so that it ends although other clients
// delete rows. If it fails, the pages that it has already returned stay with the file system.
func (st *Store) Vacuum(ctx context.Context, term raft.Term) (raft.Index, *fault.Error) {
	var v vacuumer
	unused, index, failed := v.step(ctx, st, term)
	for all := v.returned + unused; v.returned < all && unused > 0 && failed == nil; {
		unused, index, failed = v.step(ctx, st, term)
	}
	return index, failed
}

// restingBytes is the size from which the leader opens a database to look for unused pages.
const restingBytes = 4 << 20

// shortage is a period in which this node is the leader and a member has little space. The zero value is none.
type shortage struct {
	hasBegun bool
	// unexamined contains named databases that may have unused pages. Only an open database knows, so each gets one entry.
	unexamined []model.Database
}

// next returns a database that may have unused pages.
func (s *shortage) next(databases *engine.Set) (id model.DatabaseID, found bool) {
	if !s.hasBegun {
		isSmall := func(d model.Database) bool { return d.ID == model.DefaultID || databases.SizeOf(d.ID) < restingBytes }
		s.hasBegun, s.unexamined = true, slices.DeleteFunc(databases.Databases(), isSmall)
	}
	for _, e := range databases.Awake() {
		if unused, ok := e.Unused(); ok && unused > 0 {
			return e.ID(), true
		}
	}
	if len(s.unexamined) == 0 {
		return 0, false
	}
	id, s.unexamined = s.unexamined[0].ID, s.unexamined[1:]
	return id, true
}

// vacuumShort returns unused pages to the file system if this node is the leader and a member has little space. more
// reports whether there may be further pages.
func (ss *Stores) vacuumShort(ctx context.Context, s *shortage) (more bool) {
	leader, term, _ := ss.replica.Leader()
	if leader != ss.self.Node || !slices.ContainsFunc(ss.cluster.Members(), func(m cluster.Member) bool { return disk.IsShort(ss.disk.SpaceOf(m.ID)) }) {
		*s = shortage{}
		return false
	}
	id, found := s.next(ss.databases)
	if !found {
		return false
	}
	st, failed := ss.Of(id)
	if failed == nil {
		_, _, failed = st.vacuumer.step(ForRoutine(ctx), st, term)
	}
	if failed != nil && ctx.Err() == nil {
		ss.log.Debug("cannot return unused pages to the file system", "node", ss.self.Node, "err", failed)
	}
	return failed == nil
}

// MaintainSpace checks the disk until the node closes, and truncates the database files after a VACUUM. While the node has little
// space, it returns the pages of deleted rows to the file system.
func (ss *Stores) MaintainSpace(ctx context.Context) {
	var short shortage
	for {
		rest := transport.UntilNext(disk.SpaceInterval)
		now := ss.disk.Check()
		ss.disk.KeepReserve(now)
		ss.updateFitness()
		if err := ss.quarantine.KeepBallast(now.Free); err != nil {
			ss.log.Debug("cannot create the ballast", "node", ss.self.Node, "err", err)
		}
		if disk.IsShort(now) {
			if err := ss.databases.Shrink(); err != nil && ctx.Err() == nil {
				ss.log.Debug("SQLite's write-ahead log cannot be moved into the database", "node", ss.self.Node, "err", err)
			}
		} else {
			ss.databases.Trim()
		}
		if ss.vacuumShort(ctx, &short) {
			rest = vacuumPause
		}
		if !task.Sleep(ctx, rest) {
			return
		}
	}
}
