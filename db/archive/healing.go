package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// Healing states that a node has had a wrong copy of a database. The archive needs a snapshot after it, and the
// snapshots that the node has taken of that copy are suspect.
type Healing struct {
	Node     raft.ID
	Database model.DatabaseID
	// The copy may have been wrong at the entries from First to Last. If First is after Last, no snapshot is suspect.
	First, Last raft.Index
	Time        time.Time
}

// healing is a Healing in an archive.
type healing struct {
	first, last raft.Index
	name        string
	// content is nil before readHealings, and if it is unreadable. Then it concerns all nodes and databases.
	content *archivepb.Healing
}

// covers reports whether a snapshot may have been taken of the wrong copy. Other members report their own healings,
// but an unknown or former one may have passed its damage on.
func (g healing) covers(s Snapshot) bool {
	return g.first <= s.Index && s.Index <= g.last && !slices.Contains(g.content.GetOthers(), s.node) &&
		g.content.GetDatabase() <= uint64(s.Index) // the id is the entry that has created it
}

func (g healing) String() string {
	if g.content == nil {
		return fmt.Sprintf("a node was repaired at entry %d", g.last)
	}
	return fmt.Sprintf("node %d had a wrong copy of the database %s", g.content.Node, g.content.Name)
}

// isSuspect reports whether any database in a snapshot may be wrong.
func (h *History) isSuspect(s Snapshot) bool {
	return slices.ContainsFunc(h.healings, func(g healing) bool { return g.covers(s) })
}

// suspicion returns why a database in a snapshot may be wrong, or nil.
func (h *History) suspicion(s Snapshot, id model.DatabaseID) error {
	for _, g := range h.healings {
		if g.covers(s) && raft.Index(id) <= s.Index && (g.content == nil || g.content.Database == uint64(id)) {
			return fmt.Errorf("the snapshot of entry %d (%s) is suspect, because %v", s.Index, s.name, g)
		}
	}
	return nil
}

// Suspects describes the snapshots that may contain a wrong copy of a database. Inspect must precede it.
func (h *History) Suspects() (found []string) {
	for _, s := range h.Snapshots {
		for _, g := range h.healings {
			if g.covers(s) {
				found = append(found, fmt.Sprintf("the snapshot of entry %d is suspect, because %v", s.Index, g))
			}
		}
	}
	return slices.Compact(found) // a node may report the beginning and the end
}

// afterHealings returns the first entry that follows all healings, or 0.
func (h *History) afterHealings() (index raft.Index) {
	for _, g := range h.healings {
		index = max(index, g.last+1)
	}
	return index
}

// hasOutlived reports whether all snapshots up to the last entry of a healing have expired.
func (h *History) hasOutlived(last raft.Index) bool {
	return len(h.Snapshots) > 0 && last < h.Snapshots[0].Index
}

// readHealings reads the contents of the healings.
func (h *History) readHealings(ctx context.Context, store Store) error {
	for i := range h.healings {
		content := new(archivepb.Healing)
		if err := get(ctx, store, h.healings[i].name, content); err == nil {
			h.healings[i].content = content
		} else if !isUnreadable(err) {
			return err
		}
	}
	return nil
}

// readAuthors reads what is needed to tell which snapshots are suspect. Without healings, that is nothing.
func (h *History) readAuthors(ctx context.Context, store Store) error {
	if err := h.readHealings(ctx, store); err != nil {
		return err
	}
	for i, s := range h.Snapshots {
		if s.node != 0 || !h.isSuspect(s) {
			continue
		}
		var m archivepb.Snapshot
		if err := get(ctx, store, s.name+manifest, &m); err != nil && !isUnreadable(err) {
			return err
		}
		h.Snapshots[i].node = m.Node
	}
	return nil
}

var errNotWriting = errors.New("this node does not write the archive at the moment")

// Record stores a healing of any member, unless the archive has it. From then on, every leader knows that a snapshot
// is due. It needs Config.Member and Config.Databases.
func (u *Uploader) Record(ctx context.Context, g Healing) error {
	if !u.current().writing {
		return errNotWriting
	}
	if ahead, err := u.isAhead(ctx, g.Last); err != nil {
		return err
	} else if ahead {
		return fmt.Errorf("node %d reports a repair at entry %d, which is not committed", g.Node, g.Last)
	}
	m := &archivepb.Healing{
		Origin: u.config.Program.origin(), Node: uint64(g.Node), Database: uint64(g.Database),
		Name: fmt.Sprint("with the id ", uint64(g.Database)),
	}
	for _, d := range u.config.Databases() {
		if d.ID == g.Database {
			m.Name = d.Name
		}
	}
	for _, id := range u.config.Member.Members() {
		if id != g.Node {
			m.Others = append(m.Others, uint64(id))
		}
	}
	name := fmt.Sprintf("%s-%016x-%016x", objectName(u.prefix(), healedDir, g.First, g.Last, g.Time), m.Node, m.Database)
	if _, err := put(ctx, u.store, name, m); err != nil {
		return err
	}
	u.require(g.Last + 1)
	return nil
}

// reporter tells the leader of the healings of this node. After a start it repeats all, so it needs no file.
type reporter struct {
	*shared
	reported map[Healing]bool
	failures int
}

// step returns only an error that lasts, because there is no leader during an election.
func (r *reporter) step(ctx context.Context) error {
	for _, g := range r.config.Member.Healings() {
		if r.reported[g] {
			continue
		}
		if err := r.config.Member.Report(ctx, g); err != nil {
			if r.failures++; r.failures < slowIntervals {
				return nil
			}
			return fmt.Errorf("reporting a repair to the leader: %w", err)
		}
		r.reported[g], r.failures = true, 0
	}
	return nil
}
