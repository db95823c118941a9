package db

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/internal/node/admin"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/incident"
	"github.com/rsqld/rsqld/raft"
)

// archiveWitness implements archive.Witness: it turns what happens to the archive into incidents.
type archiveWitness struct {
	node *Node
	// address contains the arguments that name the store in a command, as far as it tells them.
	address string

	mu sync.Mutex // guards the fields below
	// hasSeen reports that the store has had the archive of this cluster, also before the start.
	hasSeen bool
	// gaps are the present ones, and hasOpenGap reports that one reaches the newest entry.
	gaps       []incident.Event
	hasOpenGap bool
	// keeps contains the last known --archive-keep of other members.
	keeps map[raft.ID]time.Duration
}

func newArchiveWitness(n *Node) *archiveWitness {
	w := &archiveWitness{node: n, address: "ADDRESS", keeps: make(map[raft.ID]time.Duration)}
	if named, is := n.config.Archive.(fmt.Stringer); is && named.String() != "" {
		w.address = named.String()
	}
	known, err := n.dir.Archive()
	if err != nil {
		n.log.Warn("this node cannot tell whether its archive has existed before", "node", n.self.Node, "err", err)
	}
	w.hasSeen = known == w.address // another address is the operator's decision
	return w
}

func (w *archiveWitness) Claimed(wasEmpty bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if wasEmpty && w.hasSeen {
		w.Emptied()
	}
	if !w.hasSeen {
		w.hasSeen = w.node.dir.SaveArchive(w.address) == nil // the disk may be full, and each upload tries again
	}
}

func (w *archiveWitness) Emptied() {
	w.node.incidents.Record(incident.Event{
		Kind: incident.RestartedArchive, Node: w.node.cluster.MemberName(w.node.self.Node),
		Text: "has found the archive emptied or not mounted, and has begun it again",
		Remedy: fmt.Sprintf("check the storage; `rsqld archive list %s` shows which moments can be restored",
			w.address),
	})
}

func (w *archiveWitness) Lacks(epoch string, gaps []archive.Gap, end raft.Index) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gaps, w.hasOpenGap = nil, false
	for _, g := range gaps {
		if g.Last >= end { // it grows until the next snapshot
			w.hasOpenGap = true
			continue
		}
		e := incident.Event{
			Kind: incident.ArchiveGap, Key: fmt.Sprint(epoch, " ", g.Last), // its beginning expires first
			Text:   fmt.Sprintf("the archive has a gap: the entries %d to %d cannot be restored", g.First, g.Last),
			Remedy: fmt.Sprintf("`rsqld archive list %s` shows which moments can be restored", w.address),
		}
		w.node.incidents.Record(e)
		w.gaps = append(w.gaps, e)
	}
}

// acceptsGaps reports whether an administrator has acknowledged all that the archive lacks.
func (w *archiveWitness) acceptsGaps() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	isOpen := func(e incident.Event) bool { return !w.node.incidents.Record(e) }
	return w.gaps != nil && !w.hasOpenGap && !slices.ContainsFunc(w.gaps, isOpen)
}

func (w *archiveWitness) Abandoned(epoch string, end raft.Index) {
	w.node.incidents.Record(incident.Event{
		Kind: incident.AbandonedWrites, Key: epoch,
		Text: fmt.Sprintf("the archive has writes that this cluster lacks, as after a recovery or a return to older "+
			"disks: its epoch %s continues up to entry %d", epoch, end),
		Remedy: fmt.Sprintf("before they expire, save them with `rsqld archive restore %s --epoch %s --into NAME`, "+
			"for each --database, and compare", w.address, epoch),
	})
}

// LongestKeep asks all members, so that the flag of the leader alone deletes nothing. It needs the value of each voter.
func (w *archiveWitness) LongestKeep(ctx context.Context) (longest time.Duration, _ error) {
	n := w.node
	configuration := n.replica.Status().Configuration
	for _, id := range configuration.Members() {
		if id == n.self.Node {
			continue
		}
		keep, err := w.keepOf(ctx, id)
		if err != nil && configuration.Voter(id) {
			return 0, fmt.Errorf("the --archive-keep of %s is unknown: %w", n.cluster.MemberName(id), err)
		}
		longest = max(longest, keep)
	}
	return longest, nil
}

// keepOf returns the --archive-keep of a member, or the last one that it has told. It is 0 without an archive.
func (w *archiveWitness) keepOf(ctx context.Context, id raft.ID) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	why := errors.New("it is not connected")
	var answer admin.Retention
	if w.node.endpoint.Connected(id) {
		var failed *fault.Error
		if answer, failed = cluster.QueryOne[admin.Retention](ctx, w.node.cluster, id, "retention"); failed == nil {
			why = nil
		} else {
			why = failed
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if why == nil {
		w.keeps[id] = answer.Keep
	}
	if keep, isKnown := w.keeps[id]; isKnown {
		return keep, nil
	}
	return 0, why
}
