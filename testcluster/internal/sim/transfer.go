package sim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	chunks "github.com/rsqld/rsqld/snapshot"
)

// Snapshots are transferred in chunks, separate from the messages. The receiver is the real one (snapshot.Arrivals) on
// the node's disk and requests the chunks that it lacks. A transfer can end at any chunk: at random, when one of the
// processes ends, when the connection is cut, or when it stalls. The received chunks remain for the next transfer from
// any sender. Some transfers take so long that the leader changes and offers a newer snapshot.

const (
	// snapshotDir is the directory for received snapshots on a node's disk.
	snapshotDir = "/snapshots"
	// snapshotChunk is the size of a chunk in bytes. A snapshot has about ten chunks.
	snapshotChunk = 32
	// snapshotDelay is the mean time until a snapshot is offered, and until a chunk arrives. It is twenty times as long
	// for slow transfers.
	snapshotDelay = 4 * time.Millisecond
	// snapshotLimit is how long the sender waits for the receiver. snapshotStall is how long the receiver waits for a
	// chunk.
	snapshotLimit = 4 * time.Second
	snapshotStall = 2 * time.Second
	// snapshotCut is the probability per chunk that a transfer is interrupted.
	snapshotCut = 0.02
)

// errSnapshot is the error of a failed transfer.
var errSnapshot = errors.New("simulated transfer: interrupted or timed out")

// snapshots implements replica.Snapshots: it sends snapshots of a node and installs received ones.
type snapshots struct{ *node }

// transfer is a snapshot that is being transferred from one process to another.
type transfer struct {
	from, to *node
	life     uint64 // of the sender
	manifest chunks.Manifest
	content  []byte
	delay    time.Duration
	// ended reports that the sender no longer waits.
	ended bool

	// The fields below belong to the receiver. steps is the number of received chunks.
	in    *chunks.Incoming
	steps int
}

// Send implements replica.Snapshots.
func (c snapshots) Send(to raft.ID) {
	n := c.node
	content, err := n.machine.Snapshot()
	var b []byte
	if err == nil {
		b, err = io.ReadAll(io.NewSectionReader(content, 0, content.Meta().Size))
	}
	if err != nil {
		n.world.fail("snapshot", "node %d: %v", n.id, err)
		return
	}
	w := n.world
	t := &transfer{from: n, to: w.node(to), life: n.life, manifest: chunks.Describe(content.Meta(), b, snapshotChunk), content: b, delay: snapshotDelay}
	if w.network.chance.IntN(5) == 0 {
		t.delay *= 20
	}
	w.after(snapshotLimit, func() { t.end(errSnapshot) })
	offers := 1
	if happens(w.network.chance, w.swarm.duplicate) {
		offers++
	}
	for range offers {
		w.network.carry(n.id, to, exponential(w.network.chance, t.delay), func() { t.to.offered(t) })
	}
}

// end reports the result to the sender.
func (t *transfer) end(err error) {
	if t.ended {
		return
	}
	t.ended = true
	t.from.later(t.life, 0, func() {
		t.from.handler.SnapshotSent(t.to.id, err)
		t.from.processUnlessPaused()
	})
}

// answer sends the result to the sender. It is lost if the connection is cut.
func (t *transfer) answer(err error) {
	w := t.from.world
	w.network.carry(t.to.id, t.from.id, exponential(w.network.chance, w.swarm.delay), func() { t.end(err) })
}

// offered begins to receive a snapshot.
func (n *node) offered(offer *transfer) {
	if !n.up {
		return
	}
	t := *offer // a snapshot may be offered twice
	n.later(n.life, 0, func() {
		in, err := n.arrivals.Receive(t.manifest)
		if err != nil {
			offer.answer(err)
			return
		}
		t.in = in
		if err := in.Recall(context.Background()); err != nil {
			n.drop(&t, offer)
			return
		}
		n.world.counts.SnapshotBytesKept += int(in.Sources().Kept)
		n.fetch(&t, offer)
	})
}

// fetch receives one chunk after another, and then passes the snapshot to the consensus core.
func (n *node) fetch(t, offer *transfer) {
	w := n.world
	lacks := t.in.Lacks()
	if len(lacks) == 0 {
		n.arrived(t, offer)
		return
	}
	step, done := t.steps, false
	n.later(n.life, snapshotStall, func() {
		if !done && t.steps == step {
			done = true
			n.drop(t, offer)
		}
	})
	life := n.life
	w.network.carry(t.from.id, n.id, exponential(w.network.chance, t.delay), func() {
		n.later(life, 0, func() {
			if done || offer.ended || t.from.life != t.life || happens(w.network.chance, snapshotCut) {
				if !done {
					done = true
					n.drop(t, offer)
				}
				return
			}
			done = true
			t.steps++
			offset, length := t.manifest.Extent(lacks[0])
			if err := t.in.Put(context.Background(), lacks[0], nil, t.content[offset:][:length]); err != nil {
				n.drop(t, offer)
				return
			}
			n.fetch(t, offer)
		})
	})
}

// drop ends an incomplete transfer.
func (n *node) drop(t, offer *transfer) {
	n.world.counts.SnapshotCuts++
	if err := t.in.Close(); err != nil && !n.disk.Dead() {
		n.world.note(n.id, "closes a snapshot: %v", err)
	}
	offer.answer(errSnapshot)
}

// arrived passes a complete snapshot to the process.
func (n *node) arrived(t, offer *transfer) {
	err := t.in.Finish()
	var b []byte
	if err == nil {
		b, err = io.ReadAll(io.NewSectionReader(t.in, 0, t.manifest.Size))
	}
	if err != nil {
		n.drop(t, offer)
		return
	}
	if err := t.in.Close(); err != nil {
		n.world.note(n.id, "closes a snapshot: %v", err)
	}
	meta := t.manifest.SnapshotMeta
	n.world.note(n.id, "is offered a snapshot of %v, log ends at %v", meta.Applied, n.shadow.last())
	switch err := n.handler.SnapshotArrived(meta, bytes.NewReader(b)); {
	case err == nil:
		n.installing = offer.answer
	case errors.Is(err, raft.ErrStale):
		offer.answer(nil)
	default:
		offer.answer(err)
	}
	n.processUnlessPaused()
}

var _ replica.Snapshots = snapshots{}
