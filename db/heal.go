package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

// A node that cannot apply an entry repeats the attempt (package raft/replica). If that does not help, it requests a
// snapshot from another member. The snapshot replaces only the database: the term, the vote and the log are intact.

const (
	// healInterval is the interval at which a node checks whether it can apply entries.
	healInterval = time.Second
	// healDelay is how long applying must fail before the node requests a snapshot. If the content of the database is
	// damaged, or if this program does not contain the version of old entries, there is no delay.
	healDelay = 30 * time.Second
	// fullDelay is the same if the disk is full. The node then requests only a snapshot that fits, see snapshotroom.go.
	fullDelay = 3 * time.Second
	// minHealRetry is the delay after the first request. Each further delay is twice as long, up to maxHealRetry.
	minHealRetry = 5 * time.Second
	maxHealRetry = 10 * time.Minute
	// snapshotRequestTimeout limits the time in which a peer has to answer a request.
	snapshotRequestTimeout = 5 * time.Second
	// snapshotWait limits the time in which a peer has to apply the entries that the requested snapshot must contain.
	snapshotWait = 10 * time.Second
)

// healer is the state of the requests for snapshots, those of this node and those of its peers.
type healer struct {
	// needs reports that this node accepts a snapshot even if it contains no entry that its database has not applied.
	needs atomic.Bool
	// asked is the node that received the last request.
	asked atomic.Uint64
	// sending is held while this node sends a requested snapshot.
	sending sync.Mutex

	// Only the goroutine of heal uses the fields below. failingSince is when applying began to fail. nextRequest is the
	// earliest time of the next request.
	failingSince, nextRequest time.Time
	retryDelay                time.Duration
}

// heal replaces this node's database when necessary, until the node closes.
func (n *Node) heal(ctx context.Context) {
	for {
		n.healOnce(ctx, time.Now())
		if !task.Sleep(ctx, transport.UntilNext(healInterval)) {
			return
		}
	}
}

func (n *Node) healOnce(ctx context.Context, now time.Time) {
	h := &n.requests
	n.discardObsolete()
	quarantined := n.engine.Quarantined()
	failed := cmp.Or(quarantined, n.engine.Damage(), n.replica.ApplyErr())
	if panicked := (*engine.PanicError)(nil); errors.As(failed, &panicked) {
		n.replica.Fail(panicked)
		return
	}
	if errors.Is(failed, engine.ErrUpgrade) {
		return // a snapshot does not help
	}
	if failed == nil {
		if h.needs.Swap(false) {
			n.replica.NeedSnapshot(false)
		}
		h.failingSince = time.Time{}
		n.released()
		return
	}
	if h.failingSince.IsZero() {
		h.failingSince, h.nextRequest, h.retryDelay = now, now, minHealRetry
	}
	full, delay := n.volume.LacksSpace(failed), healDelay
	switch {
	case quarantined != nil, engine.Damaged(failed), errors.Is(failed, engine.ErrVersion):
		delay = 0
	case full:
		delay = fullDelay
	}
	if now.Sub(h.failingSince) >= delay && !now.Before(h.nextRequest) {
		n.requestSnapshot(ctx, now, failed, full || n.hasDroppedRows())
	}
}

// requestSnapshot asks the donors for a snapshot until one agrees. tight reports whether the disk may be too small for it.
func (n *Node) requestSnapshot(ctx context.Context, now time.Time, failed error, tight bool) {
	h := &n.requests
	h.needs.Store(true)
	n.replica.NeedSnapshot(true)
	donors := n.donors()
	if tight {
		donors = n.fittingDonors(ctx, donors)
	}
	if len(donors) == 0 {
		return // the next check may find one
	}
	h.nextRequest, h.retryDelay = now.Add(h.retryDelay), min(2*h.retryDelay, maxHealRetry)
	for _, donor := range donors {
		h.asked.Store(uint64(donor))
		bounded, cancel := context.WithTimeout(ctx, snapshotRequestTimeout)
		_, refused := n.cluster.Ask(bounded, donor, "snapshot", strconv.FormatUint(uint64(n.engine.Applied()), 10))
		cancel()
		if refused == nil {
			n.log.Warn("this node's database cannot follow the log: requested a snapshot", "node", n.self.Node, "peer", donor, "err", failed)
			return
		}
		n.log.Info("a peer refused to send a snapshot", "node", n.self.Node, "peer", donor, "err", refused)
	}
}

// donors returns the connected nodes that may have a correct database, with the leader first.
func (n *Node) donors() []raft.ID {
	status := n.replica.Status()
	donors := slices.Clone(status.Configuration.Voters)
	if q := (datadir.Quarantine{}); errors.As(n.engine.Quarantined(), &q) {
		donors = q.Donors(donors)
	}
	donors = slices.DeleteFunc(donors, func(id raft.ID) bool { return id == n.self.Node || !n.endpoint.Connected(id) })
	if i := slices.Index(donors, status.Leader); i > 0 {
		donors = slices.Concat(donors[i:i+1], donors[:i], donors[i+1:])
	}
	return donors
}

// snapshot implements the verb by which a peer requests a snapshot of an index or a later one. The answer confirms the
// request and precedes the snapshot.
func (s *session) snapshot(_ context.Context, _ raft.Term, args []string) (*table, *fault.Error) {
	index, err := strconv.ParseUint(args[0], 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", args[0])
	}
	return &table{}, s.node.offerSnapshot(s.peer, raft.Index(index))
}

// offerSnapshot begins to send a snapshot of an index or a later one to a peer that has requested it.
func (n *Node) offerSnapshot(peer raft.ID, index raft.Index) *fault.Error {
	if err := cmp.Or(n.engine.Quarantined(), n.engine.Damage(), n.replica.ApplyErr()); err != nil {
		return fault.Busy(fmt.Sprintf("this node cannot send a snapshot: %v", err))
	}
	if !n.requests.sending.TryLock() {
		return fault.Busy("this node is sending another snapshot")
	}
	n.life.Go(func() {
		defer n.requests.sending.Unlock()
		if err := n.sendRequestedSnapshot(peer, index); err != nil {
			n.log.Warn("cannot send the snapshot that a peer requested", "node", n.self.Node, "peer", peer, "err", err)
		}
	})
	return nil
}

// sendRequestedSnapshot sends a snapshot of an index or a later one to a peer.
func (n *Node) sendRequestedSnapshot(to raft.ID, index raft.Index) error {
	ctx, cancel := context.WithTimeout(n.life.Context(), snapshotWait)
	defer cancel()
	if err := n.replica.WaitApplied(ctx, index); err != nil {
		return err
	}
	image, err := n.engine.Snapshot()
	if err != nil {
		return err
	}
	defer image.Close()
	n.log.Info("sending the snapshot that a peer requested", "peer", to, "index", image.Meta().Applied.Index, "bytes", image.Meta().Size)
	return n.sendSnapshot(n.life.Context(), to, image)
}
