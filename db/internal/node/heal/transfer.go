package heal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/snapshot"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

// SendSnapshot transfers a snapshot to a peer.
func (hl *Healer) SendSnapshot(ctx context.Context, to raft.ID, content raft.SnapshotReader) error {
	image, is := content.(*snapshot.Image)
	if !is {
		return fmt.Errorf("sending a snapshot to node %d: unexpected type %T", to, content)
	}
	manifest, err := encodeManifest(image.Manifest(), hl.databases.Default().Execution())
	if err != nil {
		return err
	}
	began := time.Now()
	tally, err := hl.endpoint.SendSnapshot(ctx, to, manifest, image.Source())
	hl.log.Info("the transfer of a snapshot ended", watch.Hidden,
		"node", hl.self.Node, "peer", to, "index", manifest.Applied.GetIndex(),
		"bytes", manifest.Size, "differing", tally.Content, "wire", tally.Wire, "whole", err == nil, "dur", time.Since(began))
	if errors.Is(err, transport.ErrSnapshotRefused) && hl.hasShrunkSince(image) {
		return fmt.Errorf("%w; %w, because the databases have shrunk", err, replica.ErrSnapshotObsolete)
	}
	return err
}

// hasShrunkSince reports whether a new snapshot would be smaller than an image, so that a peer may have space for it.
func (hl *Healer) hasShrunkSince(image *snapshot.Image) bool {
	bytes, _, unknown := hl.databases.SnapshotSize()
	return unknown == nil && bytes+snapshot.ChunkSize < image.Meta().Size
}

// discardObsolete removes the received parts of a snapshot if this node has applied the log beyond it.
func (hl *Healer) discardObsolete() {
	if err := hl.arrivals.Discard(hl.databases.Applied()); err != nil {
		hl.log.Warn("cannot remove an obsolete snapshot", "node", hl.self.Node, "err", err)
	}
}

// ReceiveSnapshot is the OnSnapshot callback of the transport.
func (hl *Healer) ReceiveSnapshot(from raft.ID, encoded *peerpb.SnapshotManifest) (transport.SnapshotSink, error) {
	if !hl.expectsSnapshot(from) {
		return nil, fmt.Errorf("node %d has not requested a snapshot from node %d, which is not the leader", hl.self.Node, from)
	}
	if _, exists := hl.versions.Number(encoded.Execution); !exists {
		return nil, fmt.Errorf("%w with version %d", model.ErrVersion, encoded.Execution)
	}
	manifest, err := decodeManifest(encoded)
	if err != nil {
		return nil, err
	}
	manifest.Cluster = hl.clusterID
	if has := hl.databases.Applied(); manifest.Applied.Index < has || manifest.Applied.Index == has && !hl.requests.needs.Load() {
		return nil, nil
	}
	hl.learnOverrulings(hl.life.Context())
	in, err := hl.arrivals.Receive(manifest)
	if err != nil {
		return nil, err
	}
	hl.log.Info("receiving a snapshot", "node", hl.self.Node, "peer", from, "index", manifest.Applied.Index, "bytes", manifest.Size)
	return &sink{Incoming: in, healer: hl, from: from}, nil
}

// expectsSnapshot reports whether a node may send a snapshot: the leader, or a node from which this one has requested it.
func (hl *Healer) expectsSnapshot(from raft.ID) bool {
	leader, _, _ := hl.replica.Leader()
	return from == leader || from == raft.ID(hl.requests.asked.Load())
}

// sink receives a snapshot.
type sink struct {
	*snapshot.Incoming
	healer *Healer
	from   raft.ID
	// resume lets the engine apply entries again. It is nil if the sink has not suspended that.
	resume func()
}

// Prepare implements transport.SnapshotSink. It makes room on the disk, and collects the chunks that exist on this node,
// from an earlier transfer and from its database. If the database cannot be read, which may be the reason for the snapshot,
// the peer sends all chunks.
func (s *sink) Prepare(ctx context.Context) error {
	if failed := s.healer.replica.ApplyErr(); files.Full(failed) {
		s.resume = s.healer.databases.Suspend(errAwaitsSnapshot)
	}
	s.healer.noteFailure() // before rows may be dropped
	if err := s.Recall(ctx); err != nil {
		return err
	}
	err := s.healer.makeRoom(ctx, s.Unwritten())
	if s.healer.keeper.lackOfRoom.Store(new(err)); err != nil {
		return err
	}
	err = s.healer.databases.Gather(ctx, s.Incoming)
	if err != nil && ctx.Err() == nil {
		s.healer.log.Warn("the complete snapshot must be transferred", "node", s.healer.self.Node, "peer", s.from, "err", err)
		return nil
	}
	return err
}

// errAwaitsSnapshot is the reason why a node with a full disk applies no entries while it receives a snapshot.
var errAwaitsSnapshot = fmt.Errorf("this node is receiving a snapshot: %w", &sqlite.Error{Code: sqlite.CodeFull, Extended: sqlite.CodeFull,
	Offset: -1, Message: "database or disk is full"})

// Close implements transport.SnapshotSink.
func (s *sink) Close() error {
	if s.resume != nil {
		s.resume()
	}
	return s.Incoming.Close()
}

// Install implements transport.SnapshotSink.
func (s *sink) Install() error {
	if err := s.Finish(); err != nil {
		return err
	}
	from := s.Sources()
	s.healer.log.Info("a snapshot has arrived", watch.Hidden,
		"node", s.healer.self.Node, "peer", s.from, "index", s.Meta().Applied.Index,
		"bytes", s.Meta().Size, "kept", from.Kept, "own", from.Own, "received", from.Received)
	s.healer.noteFailure()
	s.healer.keeper.sender.Store(uint64(s.from))
	err := s.healer.replica.InstallSnapshot(s.Meta(), s.Incoming)
	s.healer.keeper.finish(s.healer.replica.ApplyErr())
	if errors.Is(err, raft.ErrStale) { // the node has applied the log beyond the snapshot
		return nil
	}
	return err
}

func encodeManifest(m *snapshot.Manifest, execution uint32) (*peerpb.SnapshotManifest, error) {
	configuration, err := m.Configuration.AppendBinary(nil)
	if err != nil {
		return nil, fmt.Errorf("encoding the configuration in a snapshot: %w", err)
	}
	encoded := &peerpb.SnapshotManifest{
		Applied:            &peerpb.EntryID{Term: uint64(m.Applied.Term), Index: uint64(m.Applied.Index)},
		ConfigurationIndex: uint64(m.ConfigurationIndex), Configuration: configuration, Size: uint64(m.Size),
		Execution: execution, Hashes: m.PackHashes(),
	}
	return encoded, nil
}

// decodeManifest returns an error if the manifest is not one of encodeManifest.
func decodeManifest(encoded *peerpb.SnapshotManifest) (m snapshot.Manifest, err error) {
	m.Applied = raft.EntryID{Term: raft.Term(encoded.Applied.GetTerm()), Index: raft.Index(encoded.Applied.GetIndex())}
	m.ConfigurationIndex, m.Size = raft.Index(encoded.ConfigurationIndex), int64(encoded.Size)
	if m.Configuration, err = raft.DecodeConfiguration(encoded.Configuration); err != nil {
		return m, fmt.Errorf("%w: %w", snapshot.ErrManifest, err)
	}
	return m, m.UnpackHashes(encoded.Hashes)
}
