package heal

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/survey"
	"github.com/rsqld/rsqld/raft"
)

// replacedDir contains the files that healings have replaced, because even a majority can be wrong.
const replacedDir = "replaced"

// KeeperConfig contains what a Keeper depends on.
type KeeperConfig struct {
	Databases *engine.Set
	Dir       *datadir.Dir
	History   *History
	Log       *slog.Logger
	Self      raft.ID
	Volume    *disk.Volume

	DiskReserve int64
}

// Keeper witnesses each replacement of a database file, whatever has caused it. It keeps the old file of a healing, and
// records where the new one comes from. It implements files.Keeper.
type Keeper struct {
	KeeperConfig
	// sender and donor are the nodes whose snapshot and whose copy of one database were last received.
	sender, donor atomic.Uint64
	// campaigned is the last term in which this node is known to have voted for itself.
	campaigned atomic.Uint64
	// judging is shared while an incident is open and its database still usable, so that settle does not close it.
	judging sync.RWMutex
	// received holds a signal when a file from another node has become usable.
	received chan struct{}
	// obstacles contains the error of the last attempt to repair a database, by its ID.
	obstacles sync.Map
	// lackOfRoom is the result of the last attempt to make room for a snapshot, or nil before the first.
	lackOfRoom atomic.Pointer[error]
}

// NewKeeper returns the Keeper of a Set that has not applied anything yet. It starts no goroutine.
func NewKeeper(c KeeperConfig) *Keeper {
	k := &Keeper{KeeperConfig: c, received: make(chan struct{}, 1)}
	c.History.change(func(r *records) {
		for id, o := range r.Origins { // a crash or a recovery may have undone entries
			o.Received = min(o.Received, c.Databases.Applied())
			r.Origins[id] = o
		}
	})
	c.Databases.UseKeeper(k)
	engine.DiskOf(c.Databases).Holders.Set(files.ReplacedFiles, k)
	return k
}

// nameOf returns the name of a database, or "" if it does not exist.
func (k *Keeper) nameOf(id model.DatabaseID) string {
	return k.Databases.Default().State().Databases().ByID[id].Name
}

// inAll returns an incident once for each database.
func (k *Keeper) inAll(in Incident) (all []Incident) {
	for _, d := range k.Databases.Databases() {
		in.Database, in.Name = d.ID, d.Name
		all = append(all, in)
	}
	return all
}

// noteFault opens an incident for a fault that makes this node need a snapshot, unless it has one.
func (k *Keeper) noteFault(fault error) {
	in := Incident{Name: model.DefaultDatabase, Kind: Damaged, Reason: fault.Error(), Found: k.Databases.Applied()}
	switch q, isStored := errors.AsType[datadir.Quarantine](fault); {
	case !isStored:
		k.History.open(in)
	case !q.Dropped && k.Trusts(model.DefaultID): // the file does not tell which database differs
		in.Kind = Diverged
		k.History.open(k.inAll(in)...)
	}
}

// Trusts implements files.Keeper.
func (k *Keeper) Trusts(id model.DatabaseID) bool {
	in := k.History.current.Load().openOf(id)
	return in == nil || in.Kind == Disputed
}

// Replacing implements files.Keeper.
func (k *Keeper) Replacing(rp files.Replacement) {
	var source raft.ID
	switch rp.Cause {
	case files.BySnapshot:
		source = raft.ID(k.sender.Load())
	case files.ByCopy:
		source = raft.ID(k.donor.Load())
	}
	for id := range rp.Old {
		if damage := k.Databases.DamageOf(id); damage != nil {
			k.History.open(Incident{
				Database: id, Name: k.nameOf(id), Kind: Damaged, Reason: damage.Error(), Found: k.Databases.Applied(),
			})
		}
	}
	k.noteOverruled(rp.Old)
	kept := k.keep(rp)
	k.History.change(func(r *records) {
		for id := range rp.Old {
			old := r.Origins[id]
			r.Origins[id] = origin{
				Source: source, Earlier: old.Source, Received: rp.Index, Confirmed: old.Confirmed,
				IsFirst: old.IsFirst || k.Databases.Applied() == 0,
			}
			if in := r.openOf(id); in != nil {
				in.Replaced, in.Kept = true, cmp.Or(in.Kept, kept[id])
			}
		}
	})
}

// keep keeps the files that are in question, and all that the healing of default takes with it. It returns their paths
// in the data directory. A failure does not prevent the healing.
func (k *Keeper) keep(rp files.Replacement) map[model.DatabaseID]string {
	if q, _ := errors.AsType[datadir.Quarantine](k.Databases.Quarantined()); q.Dropped {
		return nil
	}
	r, old, kept := k.History.current.Load(), maps.Clone(rp.Old), make(map[model.DatabaseID]string)
	healsDefault := rp.Cause == files.BySnapshot && !k.Trusts(model.DefaultID)
	var bytes int64
	for id, g := range old {
		in := r.openOf(id)
		// After an unfinished repair, the node's own file is kept already, and the present one is the copy of a peer.
		// If no newer copy takes its place, it may be the last intact one.
		isRetry := in != nil && in.Kept != "" && r.Origins[id].Source != 0 && !slices.Contains(rp.Lacking, id)
		if g.Size() == 0 || !healsDefault && (in == nil || isRetry) {
			delete(old, id)
		} else {
			bytes += g.Size()
		}
	}
	free, _, unknown := k.Volume.Space()
	if unknown == nil && free < k.DiskReserve && free+bytes >= k.DiskReserve && !k.History.hasDispute() {
		k.Log.Warn("the replaced databases are not kept, because the disk would be full",
			"node", k.Self, "bytes", bytes)
		return nil
	}
	for id, g := range old {
		name := cmp.Or(k.nameOf(id), fmt.Sprint(uint64(id)))
		file, err := g.Keep(k.Dir.File(replacedDir), name)
		if err != nil {
			k.Log.Warn("cannot keep a database that is replaced", "node", k.Self, "database", name, "err", err)
			continue
		}
		kept[id] = path.Join(replacedDir, filepath.Base(file))
		k.Log.Warn("kept a database that is replaced; delete it when you no longer need it",
			"node", k.Self, "file", file)
	}
	return kept
}

// settle closes the incidents of databases that are usable again or were dropped. applyErr is that of the replica.
func (k *Keeper) settle(applyErr error) {
	isOver := func(in Incident) bool {
		return in.IsOpen() && (in.Kind != Disputed || in.Replaced || k.nameOf(in.Database) == "") &&
			cmp.Or(applyErr, k.Databases.Quarantined(), k.Databases.DamageOf(in.Database)) == nil &&
			k.Databases.Applied() >= k.History.originOf(in.Database).Received
	}
	if !slices.ContainsFunc(k.History.Incidents(), isOver) || !k.judging.TryLock() {
		return // the Healer calls it every second
	}
	defer k.judging.Unlock()
	k.History.change(func(r *records) {
		for i, in := range r.Incidents {
			if isOver(in) {
				r.Incidents[i].Repaired = k.Databases.Applied()
			}
		}
	})
}

// forgetDropped removes the origins of the databases that no longer exist. The ID of a database is its first entry.
func (k *Keeper) forgetDropped() {
	applied := k.Databases.Applied()
	k.History.change(func(r *records) {
		maps.DeleteFunc(r.Origins, func(id model.DatabaseID, _ origin) bool {
			return raft.Index(id) <= applied && k.nameOf(id) == ""
		})
	})
}

// finish must be called when a file from another node has become usable.
func (k *Keeper) finish(applyErr error) {
	k.settle(applyErr)
	model.Notify(k.received)
}

// Received returns a channel that holds a signal when Unconfirmed has more databases. It is for one receiver.
func (k *Keeper) Received() <-chan struct{} { return k.received }

// Unconfirmed returns the usable databases that are copies from another node which no check has confirmed, and the
// applied index at which the last one has arrived.
func (k *Keeper) Unconfirmed() (names []string, received raft.Index) {
	for id, o := range k.History.current.Load().Origins {
		if o.Source != 0 && k.nameOf(id) != "" && k.Databases.Outage(id) == nil {
			names, received = append(names, k.nameOf(id)), max(received, o.Received)
		}
	}
	slices.Sort(names)
	return names, received
}

// CheckFirstCopy returns an error while no consistency check has confirmed the data with which this node has begun.
func (k *Keeper) CheckFirstCopy() error {
	for id, o := range k.History.current.Load().Origins {
		if name := k.nameOf(id); o.IsFirst && name != "" && k.Databases.Outage(id) == nil {
			return fmt.Errorf("no comparison with the other voters has confirmed its copy of the database %s yet: "+
				"replace no further disk; if this lasts, `rsqld status` names the cause", name)
		}
	}
	return nil
}

// Warnings describes the copies of this node that are in question.
func (k *Keeper) Warnings() (found []control.Warning) {
	unconfirmed, _ := k.Unconfirmed()
	for _, in := range k.History.Incidents() {
		if in.isDispute() {
			unconfirmed = slices.DeleteFunc(unconfirmed, func(name string) bool { return name == in.Name })
			found = append(found, control.Warning{
				Check:  string(survey.Disputed),
				Text:   fmt.Sprintf("its copy of the database %s has no majority: %s", in.Name, in.Reason),
				Remedy: disputeRemedy,
			})
		}
	}
	if len(unconfirmed) > 0 {
		found = append(found, control.Warning{
			Check:  string(survey.NotCompared),
			Text:   "has copies from another node that are not compared yet: " + survey.List(unconfirmed),
			Remedy: "wait for the comparison before you remove a node; `rsqld verify` shows what prevents it",
		})
	}
	return found
}

// LackOfRoom returns why this node has refused the last snapshot that was offered to it, or nil if it had the space.
func (k *Keeper) LackOfRoom() error {
	if err := k.lackOfRoom.Load(); err != nil {
		return *err
	}
	return nil
}

// Obstacle returns why the last attempt to repair a damaged database has failed, or nil.
func (k *Keeper) Obstacle(id model.DatabaseID) error {
	stored, _ := k.obstacles.Load(id)
	err, _ := stored.(error)
	return err
}
