package heal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/verdict"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/incident"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/snapshot"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
)

// Config contains what a Healer depends on.
type Config struct {
	Arrivals      *snapshot.Arrivals
	Cluster       *cluster.Cluster
	ClusterID     identity.Cluster
	Endpoint      *transport.Endpoint
	Databases     *engine.Set
	Incidents     *incident.List
	Judge         *Judge
	Keeper        *Keeper
	Life          *task.Lifetime
	Log           *slog.Logger
	Quarantine    *Quarantine
	Replica       *replica.Replica
	Self          datadir.Node
	UpdateFitness func()
	Versions      cluster.Versions
	Volume        *disk.Volume

	// The options are those of db.Config.
	DiskReserve int64
}

// Healer requests a snapshot if this node's database cannot follow the log, and sends snapshots to peers.
type Healer struct {
	arrivals      *snapshot.Arrivals
	cluster       *cluster.Cluster
	clusterID     identity.Cluster
	endpoint      *transport.Endpoint
	databases     *engine.Set
	incidents     *incident.List
	judge         *Judge
	keeper        *Keeper
	life          *task.Lifetime
	log           *slog.Logger
	quarantine    *Quarantine
	replica       *replica.Replica
	self          datadir.Node
	updateFitness func()
	versions      cluster.Versions
	volume        *disk.Volume

	diskReserve int64

	requests requests
	// published is the state of the History that publishHealings has last seen.
	published *records
	// led is the last index that this node was seen to apply as the leader. compared is that of the last conclusive
	// comparison of chains.
	led, compared atomic.Uint64
}

// New returns a Healer. It starts no goroutine.
func New(c Config) *Healer {
	return &Healer{
		arrivals: c.Arrivals, cluster: c.Cluster, clusterID: c.ClusterID, databases: c.Databases, endpoint: c.Endpoint,
		judge: c.Judge, life: c.Life, log: c.Log, quarantine: c.Quarantine, replica: c.Replica, self: c.Self,
		updateFitness: c.UpdateFitness, versions: c.Versions, volume: c.Volume, diskReserve: c.DiskReserve,
		keeper: c.Keeper, incidents: c.Incidents,
	}
}

// A node that cannot apply an entry repeats the attempt (package raft/replica). If that does not help, it requests a
// snapshot from another member. The snapshot replaces only the database: the term, the vote and the log are intact.

const (
	// healInterval is the interval at which a node checks whether it can apply entries.
	healInterval = time.Second
	// healDelay is how long applying must fail before the node requests a snapshot. If the content of the database is
	// damaged, or if this program does not contain the version of old entries, there is no delay.
	healDelay = 30 * time.Second
	// fullDelay is the same if the disk is full. The node then requests only a snapshot that fits, see room.go.
	fullDelay = 3 * time.Second
	// minHealRetry is the delay after the first request. Each further delay is twice as long, up to maxHealRetry.
	minHealRetry = 5 * time.Second
	maxHealRetry = 10 * time.Minute
	// snapshotRequestTimeout limits the time in which a peer has to answer a request.
	snapshotRequestTimeout = 5 * time.Second
	// snapshotWait limits the time in which a peer has to apply the entries that the requested snapshot must contain.
	snapshotWait = 10 * time.Second
)

// requests is the state of the requests for snapshots, those of this node and those of its peers.
type requests struct {
	// needs reports that this node accepts a snapshot even if it contains no entry that its database has not applied.
	needs atomic.Bool
	// asked is the node that received the last request.
	asked atomic.Uint64
	// served is the node to which this one is sending a requested snapshot, or 0.
	served atomic.Uint64

	// Only the goroutine of Run uses the fields below. failingSince is when applying began to fail. nextRequest is the
	// earliest time of the next request.
	failingSince, nextRequest time.Time
	retryDelay                time.Duration
	// suspect is the generation for which the node has last sought a snapshot because of damage that a read has found, or
	// empty. promised reports whether a peer has agreed to send one.
	suspect  string
	promised bool
	// resume ends the pause of pauseForSnapshot, or is nil.
	resume func()
}

// Run replaces this node's database when necessary, until the node closes.
func (hl *Healer) Run(ctx context.Context) {
	for {
		hl.healOnce(ctx, time.Now())
		if !task.Sleep(ctx, transport.UntilNext(healInterval)) {
			return
		}
	}
}

func (hl *Healer) healOnce(ctx context.Context, now time.Time) {
	h := &hl.requests
	hl.discardObsolete()
	hl.quarantineAbandoned()
	hl.reviewDamage(ctx)
	hl.updateFitness() // reads may have found damage
	hl.pauseForSnapshot(ctx)
	hl.keeper.settle(hl.replica.ApplyErr())
	hl.publishHealings()
	quarantined, failed := hl.databases.Quarantined(), hl.failure()
	if errors.Is(failed, model.ErrUpgrade) || errors.Is(failed, verdict.ErrAwaited) {
		return // a snapshot does not help
	}
	if hl.replica.Status().Diverged {
		return // the leader sends a snapshot unasked
	}
	if failed == nil {
		if h.needs.Swap(false) {
			hl.replica.NeedSnapshot(false)
		}
		h.failingSince = time.Time{}
		if hl.quarantine.removeQuarantineFile() {
			hl.updateFitness()
		}
		return
	}
	if h.failingSince.IsZero() {
		h.failingSince, h.nextRequest, h.retryDelay = now, now, minHealRetry
		if hl.leads() && quarantined == nil && len(hl.donors()) > 0 {
			return // it hands over first
		}
	}
	full, delay := hl.volume.LacksSpace(failed), healDelay
	switch {
	case quarantined != nil, model.Damaged(failed), errors.Is(failed, model.ErrVersion), errors.Is(failed, errRefuted):
		delay = 0
	case full:
		delay = fullDelay
	}
	if now.Sub(h.failingSince) >= delay && !now.Before(h.nextRequest) {
		hl.requestSnapshot(ctx, now, failed, full || hl.quarantine.hasDroppedRows())
	}
}

func (hl *Healer) leads() bool {
	leader, _, _ := hl.replica.Leader()
	return leader == hl.self.Node
}

var errPaused = errors.New("this node waits for a snapshot that replaces its damaged database")

// pauseForSnapshot applies no entries while default is damaged and a voter can replace it. Entries may not meet the
// damage, and each snapshot would be out of date when it arrives.
func (hl *Healer) pauseForSnapshot(ctx context.Context) {
	h, isDamaged := &hl.requests, hl.databases.Default().Damage() != nil
	switch {
	case h.resume == nil:
		if isDamaged && !hl.leads() && len(hl.fittingDonors(ctx, hl.donors())) > 0 {
			h.resume = hl.databases.Suspend(errPaused)
		}
	case !isDamaged || len(hl.askExtents(ctx, hl.replica.Status().Configuration)) == 0:
		h.resume()
		h.resume = nil
	}
}

// failure returns why the database default cannot be used or cannot follow the log, or nil.
func (hl *Healer) failure() error {
	return cmp.Or(hl.databases.Quarantined(), hl.databases.Default().Damage(), hl.replica.ApplyErr())
}

// noteFailure makes the next snapshot a healing, unless this node only lacks entries, space, a version or a verdict.
func (hl *Healer) noteFailure() {
	hl.quarantineAbandoned()
	switch failed := hl.failure(); {
	case failed == nil, files.Full(failed), hl.volume.LacksSpace(failed), errors.Is(failed, verdict.ErrAwaited):
	case errors.Is(failed, model.ErrVersion), errors.Is(failed, model.ErrUpgrade), errors.Is(failed, errPaused):
	default:
		hl.keeper.noteFault(failed)
	}
}

// Incidents answers the verb incidents.
func (hl *Healer) Incidents() (list []IncidentRow) {
	for _, in := range hl.keeper.History.Incidents() {
		list = append(list, IncidentRow{in})
	}
	return list
}

// reviewDamage dismisses damage that reads have found if no snapshot repairs it: no peer has one without damage, or the
// damage has returned with it. All nodes may have an index that disagrees with its table, and they must remain ready.
func (hl *Healer) reviewDamage(ctx context.Context) {
	h := &hl.requests
	awaitsSnapshot := h.promised && h.suspect == hl.databases.Generation()
	if h.suspect != "" && !awaitsSnapshot && hl.databases.Default().Damage() != nil {
		hl.databases.Default().DismissDamage(ctx)
	}
}

// requestSnapshot asks the donors for a snapshot until one agrees. tight reports whether the disk may be too small for it.
func (hl *Healer) requestSnapshot(ctx context.Context, now time.Time, failed error, tight bool) {
	if _, isArriving := hl.endpoint.ReceivingSnapshot(); isArriving && hl.requests.promised {
		return
	}
	h := &hl.requests
	h.needs.Store(true)
	hl.replica.NeedSnapshot(true)
	if h.promised = false; hl.databases.Default().Damage() != nil {
		h.suspect = hl.databases.Generation()
	}
	donors := hl.donors()
	if tight {
		donors = hl.fittingDonors(ctx, donors)
	}
	if len(donors) == 0 {
		return // the next check may find one
	}
	h.nextRequest, h.retryDelay = now.Add(h.retryDelay), min(2*h.retryDelay, maxHealRetry)
	for _, donor := range donors {
		h.asked.Store(uint64(donor))
		bounded, cancel := context.WithTimeout(ctx, snapshotRequestTimeout)
		refused := hl.cluster.Tell(bounded, donor, "snapshot", strconv.FormatUint(uint64(hl.databases.Applied()), 10))
		cancel()
		if refused == nil {
			h.promised = true
			hl.log.Warn("this node's database cannot follow the log: requested a snapshot", "node", hl.self.Node, "peer", donor, "err", failed)
			return
		}
		hl.log.Info("a peer refused to send a snapshot", "node", hl.self.Node, "peer", donor, "err", refused)
	}
}

// donors returns the connected nodes that may have a correct database, with the leader first.
func (hl *Healer) donors() []raft.ID {
	status := hl.replica.Status()
	donors := hl.judge.withExecutors(slices.Clone(status.Configuration.Voters))
	if q := (datadir.Quarantine{}); errors.As(hl.databases.Quarantined(), &q) {
		donors = q.Donors(donors)
	}
	donors = slices.DeleteFunc(donors, func(id raft.ID) bool { return id == hl.self.Node || !hl.endpoint.Connected(id) })
	if i := slices.Index(donors, status.Leader); i > 0 {
		donors = slices.Concat(donors[i:i+1], donors[:i], donors[i+1:])
	}
	return donors
}

// OfferSnapshot begins to send a snapshot of an index or a later one to a peer that has requested it.
func (hl *Healer) OfferSnapshot(peer raft.ID, index raft.Index) *fault.Error {
	if err := hl.failure(); err != nil {
		return fault.Busy(fmt.Sprintf("this node cannot send a snapshot: %v", err))
	}
	if doubt := hl.judge.DoubtIn(model.DefaultID); doubt != nil {
		return fault.Busy(fmt.Sprintf("this node cannot execute entry %d either", doubt.Index))
	}
	if !hl.requests.served.CompareAndSwap(0, uint64(peer)) {
		if hl.requests.served.Load() == uint64(peer) {
			return nil // a refusal would make the peer ask another node for a second one
		}
		return fault.Busy("this node is sending another snapshot")
	}
	hl.life.Go(func() {
		defer hl.requests.served.Store(0)
		if err := hl.sendRequestedSnapshot(peer, index); err != nil {
			hl.log.Warn("cannot send the snapshot that a peer requested", "node", hl.self.Node, "peer", peer, "err", err)
		}
	})
	return nil
}

// sendRequestedSnapshot sends a snapshot of an index or a later one to a peer.
func (hl *Healer) sendRequestedSnapshot(to raft.ID, index raft.Index) error {
	ctx, cancel := context.WithTimeout(hl.life.Context(), snapshotWait)
	defer cancel()
	if err := hl.replica.WaitApplied(ctx, index); err != nil {
		return err
	}
	image, err := hl.databases.Snapshot()
	if err != nil {
		return err
	}
	defer image.Close()
	hl.log.Info("sending the snapshot that a peer requested", "peer", to, "index", image.Meta().Applied.Index, "bytes", image.Meta().Size)
	return hl.SendSnapshot(hl.life.Context(), to, image)
}
