package transport

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/transport/internal/sqlconn"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// writeLog records the writes of several streams in order.
type writeLog struct {
	mu    sync.Mutex
	lines []string
}

func (b *writeLog) add(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lines = append(b.lines, line)
}

func (b *writeLog) drain() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	text := strings.Join(b.lines, " ")
	b.lines = nil
	return text
}

// recordedStream is a stream that writes to a writeLog. While full is true, flow control blocks it.
type recordedStream struct {
	log    *writeLog
	full   bool
	opened chan struct{}
	err    error
}

func (s *recordedStream) TryWriteAll(p []byte) error {
	if s.full {
		return quic.ErrWouldBlock
	}
	_, err := s.Write(p)
	return err
}

func (s *recordedStream) Write(p []byte) (int, error) {
	if s.opened != nil {
		<-s.opened
	}
	if s.err != nil {
		return 0, s.err
	}
	s.log.add(string(p))
	return len(p), nil
}

// Only the first stream that adds frames writes. It writes the frames of all streams in the order in which they were
// added.
func TestFlusherWritesForAll(t *testing.T) {
	var f flusher
	var b writeLog
	one, two := &lane{to: &recordedStream{log: &b}}, &lane{to: &recordedStream{log: &b}}
	got := []bool{f.add(one, []byte("a")), f.add(two, []byte("b")), f.add(one, []byte("c"))}
	if !slices.Equal(got, []bool{true, false, false}) {
		t.Errorf("to write are %v, want the first alone", got)
	}
	if got := b.drain(); got != "" {
		t.Errorf("%q was written by those who add", got)
	}
	f.write()
	if got := b.drain(); got != "a b c" {
		t.Errorf("wrote %q, want all in order", got)
	}
	f.flush(two, []byte("d"))
	if got := b.drain(); got != "d" {
		t.Errorf("a flush alone wrote %q, want its own frames", got)
	}
	if f.add(one, make([]byte, sqlconn.FlushBytes-1)); !f.add(two, []byte("e")) {
		t.Error("only the first stream may write, regardless of the added amount")
	}
}

// A stream that is blocked by flow control does not block others. Its own frames keep their order, and its next flush
// waits for them.
func TestFlusherHoldsWhatHasNoRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f flusher
		var b writeLog
		full := &recordedStream{log: &b, full: true, opened: make(chan struct{})}
		one, two := &lane{to: full}, &lane{to: &recordedStream{log: &b}}
		for i, text := range []string{"a", "b", "x", "c"} {
			f.add([]*lane{one, one, two, one}[i], []byte(text))
		}
		f.write()
		synctest.Wait()
		if got := b.drain(); got != "x" {
			t.Errorf("wrote %q, want what the other stream flushed", got)
		}
		var waiting sync.WaitGroup
		waiting.Go(func() { f.flush(one, []byte("d")) })
		waiting.Go(func() { f.settle(one) })
		synctest.Wait()
		f.flush(two, []byte("y"))
		if got := b.drain(); got != "y" {
			t.Errorf("wrote %q while one stream waits, want what the other flushed", got)
		}
		full.full = false
		close(full.opened)
		waiting.Wait()
		if got := b.drain(); got != "a b c d" {
			t.Errorf("wrote %q, want the order of the flushes", got)
		}
	})
}

// If writing the frames of a stream fails, the stream gets the error, also if the frames were held.
func TestFlusherTellsOfFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("broken")
		for _, full := range []bool{false, true} {
			var f flusher
			failures := make(chan error, 1)
			l := &lane{to: &recordedStream{full: full, err: broken}, failed: func(err error) { failures <- err }}
			f.flush(l, []byte("a"))
			if got := <-failures; got != broken {
				t.Errorf("heard of %v", got)
			}
		}
	})
}

// Flushed frames arrive even if the stream is closed before they were written.
func TestCloseWritesWhatWasFlushed(t *testing.T) {
	heard := make(chan uint64, 1)
	r := newRealm(t)
	s := r.relayed(r.start(1, serving(func(_ context.Context, s *Session) {
		var frame sqlpb.ClientFrame
		if s.Recv(&frame) == nil {
			heard <- frame.GetPing().GetId()
		}
	})))
	if err := s.Send(ping(7)); err != nil {
		t.Fatal(err)
	}
	s.flusher.add(&s.lane, s.out)
	s.Close()
	if got := awaitValue(t, "the flushed frame", heard); got != 7 {
		t.Errorf("got ping %d, want 7", got)
	}
}
