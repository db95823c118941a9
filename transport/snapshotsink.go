package transport

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/transport/internal/sqlconn"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

// serveSnapshot receives a snapshot from the peer.
func (l *link) serveSnapshot(s *Stream) {
	s.receiver.Kept = keptChunk
	receiver := snapshotReceiver{stall: l.endpoint.config.Limits.SnapshotStall, stream: s}
	defer receiver.reading.Wait() // the read ends with the stream
	defer s.finish(sqlconn.FinishTimeout)
	manifest := new(peerpb.SnapshotManifest)
	if err := s.recvWithin(l.endpoint.config.Limits.SnapshotStall, manifest, maxManifest); err != nil {
		l.closeIfMalformed(err)
		return
	}
	sink, refusal := l.openSink(manifest)
	if sink == nil {
		_ = errors.Join(s.Send(refusal), s.Flush()) // without this answer the peer repeats the request
		return
	}
	receipt := new(peerpb.SnapshotReceipt)
	receiver.sink = sink
	l.endpoint.arriving.Store(&receiver.progress)
	defer l.endpoint.arriving.CompareAndSwap(&receiver.progress, nil)
	err := receiver.receive()
	l.closeIfMalformed(err)
	if err := errors.Join(err, sink.Close()); err != nil {
		l.endpoint.log.Warn("a snapshot was not installed", "node", l.endpoint.self, "peer", l.peer, "err", err)
		receipt.Error = err.Error()[:min(len(err.Error()), maxReceipt/2)]
	} else {
		receipt.Installed = true
	}
	_ = s.Send(receipt) // without the receipt the peer asks for the position of this node
}

// openSink calls Config.OnSnapshot. If it returns no sink, it returns the answer for the sender.
func (l *link) openSink(manifest *peerpb.SnapshotManifest) (SnapshotSink, *peerpb.SnapshotWant) {
	open := l.endpoint.config.OnSnapshot
	if open == nil {
		return nil, &peerpb.SnapshotWant{Error: "it accepts no snapshots"}
	}
	sink, err := open(l.peer, manifest)
	switch {
	case err != nil:
		return nil, &peerpb.SnapshotWant{Error: err.Error()}
	case sink == nil:
		return nil, &peerpb.SnapshotWant{Nothing: true}
	}
	return sink, nil
}

// snapshotReceiver is one transfer of a snapshot from a peer. It receives and decompresses a chunk while the previous
// one is verified and written.
type snapshotReceiver struct {
	stall    time.Duration
	stream   snapshotStream
	sink     SnapshotSink
	outlines [snapshotBatch][]byte
	progress snapshotProgress
	// reading is the receiving goroutine, which ends no later than the stream.
	reading sync.WaitGroup
}

// snapshotProgress counts the chunks of a transfer. wanted is 0 until the missing ones are known.
type snapshotProgress struct{ wanted, stored atomic.Int64 }

// ReceivingSnapshot reports whether this node receives or installs a snapshot, and which percentage of the missing
// chunks it has stored.
func (e *Endpoint) ReceivingSnapshot() (percent int, receiving bool) {
	p := e.arriving.Load()
	if p == nil {
		return 0, false
	}
	return int(100 * p.stored.Load() / max(1, p.wanted.Load())), true
}

// arrivedChunk is a received chunk or an error.
type arrivedChunk struct {
	number          int
	blocks, content []byte
	err             error
}

// receive requests and stores the missing chunks and installs the snapshot.
func (r *snapshotReceiver) receive() (err error) {
	if err := r.prepare(); err != nil {
		return err
	}
	lacks := r.sink.Lacks()
	r.progress.wanted.Store(int64(len(lacks)))
	batches := slices.Collect(slices.Chunk(lacks, snapshotBatch))
	if len(batches) == 0 {
		batches = [][]int{nil} // the sender waits for a last request
	}
	arrived, failed := make(chan arrivedChunk), make(chan struct{})
	defer close(failed)
	r.reading.Go(func() { r.read(len(lacks), arrived, failed) })
	asked := 0
	for i, batch := range batches {
		for ; asked < min(i+snapshotAhead, len(batches)); asked++ {
			if err := r.ask(batches[asked], asked == len(batches)-1); err != nil {
				return err
			}
		}
		for range batch {
			chunk := <-arrived
			if chunk.err == nil {
				chunk.err = r.sink.Put(r.stream.Context(), chunk.number, chunk.blocks, chunk.content)
			}
			if chunk.err != nil {
				return chunk.err
			}
			r.progress.stored.Add(1)
		}
	}
	return r.sink.Install()
}

// prepare prepares the sink and sends empty requests meanwhile, so that the sender does not time out.
func (r *snapshotReceiver) prepare() error {
	ctx, cancel := context.WithCancelCause(r.stream.Context())
	defer cancel(nil)
	var sending sync.WaitGroup
	done := make(chan struct{})
	sending.Go(func() {
		ticker := time.NewTicker(r.stall / 4)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
			}
			if err := errors.Join(r.stream.Send(&peerpb.SnapshotWant{}), r.stream.Flush()); err != nil {
				cancel(err)
				return
			}
		}
	})
	err := r.sink.Prepare(ctx)
	close(done)
	sending.Wait()
	return err
}

// ask requests some chunks.
func (r *snapshotReceiver) ask(chunks []int, last bool) error {
	want := &peerpb.SnapshotWant{Last: last}
	for i, number := range chunks {
		outline, err := r.sink.Outline(number, r.outlines[i][:0])
		if err != nil {
			return err
		}
		r.outlines[i] = outline
		want.Chunks = append(want.Chunks, &peerpb.SnapshotWant_Wish{Number: uint32(number), Outline: outline})
	}
	return errors.Join(r.stream.Send(want), r.stream.Flush())
}

// read receives the given number of chunks or until an error. It reuses the memory of each chunk for the second next
// one.
func (r *snapshotReceiver) read(chunks int, arrived chan<- arrivedChunk, failed <-chan struct{}) {
	var places [2]incomingChunk
	defer places[0].close()
	defer places[1].close()
	for i := range chunks {
		chunk := places[i%len(places)].receive(r.stream, r.stall)
		select {
		case arrived <- chunk:
		case <-failed:
			return
		}
		if chunk.err != nil {
			return
		}
	}
}

// incomingChunk holds the buffers of a chunk.
type incomingChunk struct {
	message  peerpb.SnapshotChunk
	unpacker *unpacker
}

// receive receives a chunk.
func (c *incomingChunk) receive(stream snapshotStream, stall time.Duration) (chunk arrivedChunk) {
	defer func() {
		if value := recover(); value != nil {
			chunk.err = panicError(value)
		}
	}()
	if c.unpacker == nil {
		if c.unpacker, chunk.err = newUnpacker(); chunk.err != nil {
			return chunk
		}
	}
	if chunk.err = stream.recvWithin(stall, &c.message, maxChunk); chunk.err != nil {
		if errors.Is(chunk.err, sqlconn.ErrFirstFrame) {
			chunk.err = errStalled
		}
		return chunk
	}
	chunk.number, chunk.blocks = int(c.message.Number), c.message.Blocks
	chunk.content, chunk.err = c.unpacker.unpack(&c.message)
	return chunk
}

func (c *incomingChunk) close() {
	if c.unpacker != nil {
		c.unpacker.close()
	}
}
