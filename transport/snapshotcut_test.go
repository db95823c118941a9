package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

var errCut = errors.New("the stream is cut")

// wireOf contains both directions of a stream. It is cut after a number of bytes in one direction, which ends both.
type wireOf struct {
	mu      sync.Mutex
	moved   sync.Cond
	ends    [2]bytes.Buffer // data in transit, by the reading end
	through [2]int          // bytes written in each direction
	limit   [2]int          // number of bytes after which it is cut; negative: never
	frames  [2][]int        // offsets of the ends of the frames
	ctx     context.Context
	cut     context.CancelCauseFunc
}

func newWire(t *testing.T, direction, limit int) *wireOf {
	w := &wireOf{limit: [2]int{-1, -1}}
	w.moved.L = &w.mu
	w.limit[direction] = limit
	w.ctx, w.cut = context.WithCancelCause(t.Context())
	context.AfterFunc(w.ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.moved.Broadcast()
	})
	return w
}

// cutStream is one end of the wire. It reads ends[end] and writes the other one.
type cutStream struct {
	*wireOf
	end int
	in  *bufio.Reader
}

func (w *wireOf) stream(end int) *cutStream {
	s := &cutStream{wireOf: w, end: end}
	s.in = bufio.NewReader(s)
	return s
}

func (s *cutStream) Read(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.ends[s.end].Len() == 0 && s.ctx.Err() == nil {
		s.moved.Wait()
	}
	if s.ends[s.end].Len() == 0 {
		return 0, context.Cause(s.ctx)
	}
	return s.ends[s.end].Read(b)
}

func (s *cutStream) Send(m proto.Message) error {
	frame, err := wire.AppendFrame(nil, m)
	if err != nil {
		return err
	}
	to := 1 - s.end
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	if limit := s.limit[to]; limit >= 0 && s.through[to]+len(frame) > limit {
		s.ends[to].Write(frame[:limit-s.through[to]])
		s.cut(errCut)
		return errCut
	}
	s.ends[to].Write(frame)
	s.through[to] += len(frame)
	s.frames[to] = append(s.frames[to], s.through[to])
	s.moved.Broadcast()
	return nil
}

func (s *cutStream) recv(m proto.Message, limit int) error {
	frame, err := wire.ReadFrameBytes(s.in, limit, nil)
	if err != nil {
		return err
	}
	return proto.Unmarshal(frame, m)
}

func (s *cutStream) recvWithin(_ time.Duration, m proto.Message, limit int) error {
	return s.recv(m, limit)
}

func (s *cutStream) Context() context.Context { return s.ctx }
func (s *cutStream) Flush() error             { return nil }
func (s *cutStream) CloseWrite() error        { return nil }

// image contains the chunks of a snapshot. It is a SnapshotSource.
type image [][]byte

func (i image) Chunk(number int, _ []byte) (blocks, content []byte, err error) {
	return nil, i[number], nil
}

// arriving is a sink that keeps its chunks from one transfer to the next. TestArrivalsSurviveEveryCut in package snapshot proves
// that the sink of a node does so too.
type arriving struct {
	have      image
	installed bool
}

func (a *arriving) Prepare(context.Context) error                 { return nil }
func (a *arriving) Outline(_ int, outline []byte) ([]byte, error) { return outline, nil }
func (a *arriving) Install() error                                { a.installed = true; return nil }
func (a *arriving) Close() error                                  { return nil }

func (a *arriving) Lacks() (numbers []int) {
	for number, chunk := range a.have {
		if chunk == nil {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

func (a *arriving) Put(_ context.Context, number int, _, content []byte) error {
	a.have[number] = slices.Clone(content)
	return nil
}

// bringOver sends an image to a sink over a wire. It returns the sent amount and the errors of both ends.
func bringOver(w *wireOf, source image, sink *arriving) (SnapshotTally, error, error) {
	sender := snapshotSender{limits: Limits{}.withDefaults(), timer: time.AfterFunc(patience, func() { w.cut(errStalled) }), source: source, sum: new(tallies)}
	defer sender.timer.Stop()
	var received error
	var group sync.WaitGroup
	group.Go(func() {
		s := w.stream(1)
		if received = s.recv(new(peerpb.SnapshotManifest), maxManifest); received != nil {
			return
		}
		receiver := snapshotReceiver{stall: patience, stream: s, sink: sink}
		if received = receiver.receive(); received != nil {
			w.cut(errCut)
			return
		}
		if err := s.Send(&peerpb.SnapshotReceipt{Installed: true}); err != nil && !errors.Is(err, errCut) {
			received = err
		}
	})
	err := sender.send(w.stream(0), &peerpb.SnapshotManifest{Size: 1, Hashes: make([]byte, 96)})
	if err != nil {
		w.cut(errCut)
	}
	group.Wait()
	w.cut(errCut)
	return sender.tally, err, received
}

// If a stream is cut at any position in either direction, the next transfer sends only the missing chunks. The installed snapshot
// is exact.
func TestSnapshotIsCutAnywhere(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	source := image{make([]byte, maxContent), make([]byte, maxContent), make([]byte, 8192)}
	for _, chunk := range source {
		_, _ = rand.NewChaCha8([32]byte{byte(chance.Uint32())}).Read(chunk) // it never fails
	}
	whole := newWire(t, 0, -1)
	if _, err, received := bringOver(whole, source, &arriving{have: make(image, len(source))}); err != nil || received != nil {
		t.Fatalf("without a cut: %v, %v", err, received)
	}
	if len(whole.frames[1]) != 4 || len(whole.frames[0]) != 2 {
		t.Fatalf("frames end at %v", whole.frames)
	}
	for direction, frames := range whole.frames {
		var cuts []int
		begin := 0
		for _, end := range frames {
			cuts = append(cuts, begin, begin+1, (begin+end)/2, end-1)
			begin = end
		}
		for range 6 {
			cuts = append(cuts, chance.IntN(begin))
		}
		for _, cut := range cuts {
			cutOnce(t, source, direction, cut)
		}
	}
}

func cutOnce(t *testing.T, source image, direction, cut int) {
	t.Helper()
	sink := &arriving{have: make(image, len(source))}
	first, err, _ := bringOver(newWire(t, direction, cut), source, sink)
	if err == nil {
		t.Fatalf("direction %d, cut at %d: the sender did not notice", direction, cut)
	}
	second, err, received := bringOver(newWire(t, 0, -1), source, sink)
	if err != nil || received != nil {
		t.Fatalf("direction %d, cut at %d: %v, %v", direction, cut, err, received)
	}
	if first.Chunks+second.Chunks != len(source) {
		t.Errorf("direction %d, cut at %d: %d and %d chunks were sent of %d", direction, cut, first.Chunks, second.Chunks, len(source))
	}
	if !sink.installed || !slices.EqualFunc(sink.have, source, bytes.Equal) {
		t.Errorf("direction %d, cut at %d: the snapshot is not installed, or differs", direction, cut)
	}
}

// Compressible content is compressed, other content is sent unchanged, and both are received correctly. No input makes
// the receiver use more memory than a chunk needs.
func TestSnapshotPack(t *testing.T) {
	p, err := newPacker()
	if err != nil {
		t.Fatal(err)
	}
	u, err := newUnpacker()
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		u.close()
		if err := p.close(); err != nil {
			t.Error(err)
		}
	}()
	noise := make([]byte, maxContent)
	for i, source := 0, rand.NewPCG(1, 1); i < len(noise); i++ {
		noise[i] = byte(source.Uint64())
	}
	for name, content := range map[string][]byte{"noise": noise, "text": bytes.Repeat([]byte("text "), maxContent/5), "nothing": nil, "a byte": {7}} {
		chunk := &peerpb.SnapshotChunk{Content: content}
		p.pack(chunk)
		if packed := chunk.Unpacked != 0; packed != (name == "text") || packed && len(chunk.Content) > 1000 {
			t.Errorf("%s: %d bytes of %d", name, len(chunk.Content), len(content))
		}
		if got, err := u.unpack(chunk); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
	bomb := &peerpb.SnapshotChunk{Content: p.encoder.EncodeAll(make([]byte, 64<<20), nil)}
	for _, unpacked := range []uint32{1, maxContent, maxContent + 1, 64 << 20, 1<<32 - 1} {
		bomb.Unpacked = unpacked
		if got, err := u.unpack(bomb); !errors.Is(err, errPacked) {
			t.Errorf("a bomb that claims %d bytes: %d bytes, %v", unpacked, len(got), err)
		}
	}
}

// FuzzSnapshotUnpack: every chunk results in an error or in content of the size that the chunk specifies.
func FuzzSnapshotUnpack(f *testing.F) {
	p, err := newPacker()
	if err != nil {
		f.Fatal(err)
	}
	packed := p.encoder.EncodeAll(bytes.Repeat([]byte("seed"), 100), nil)
	if err := p.close(); err != nil {
		f.Fatal(err)
	}
	f.Add(packed, uint32(400))
	f.Add(packed, uint32(399))
	f.Add(packed[:len(packed)-1], uint32(400))
	f.Add(slices.Concat(packed, packed), uint32(800))
	f.Add([]byte{}, uint32(1<<31))
	f.Fuzz(func(t *testing.T, content []byte, unpacked uint32) {
		u, err := newUnpacker()
		if err != nil {
			t.Fatal(err)
		}
		defer u.close()
		got, err := u.unpack(&peerpb.SnapshotChunk{Content: content, Unpacked: unpacked})
		if err == nil && unpacked != 0 && len(got) != int(unpacked) {
			t.Errorf("%d bytes instead of %d", len(got), unpacked)
		}
		if err != nil && !errors.Is(err, errPacked) {
			t.Error(err)
		}
	})
}
