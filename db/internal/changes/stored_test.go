package changes

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/transport/wire"
)

// inParts returns the events of a log that can be read now.
func inParts(t *testing.T, l *Log, from uint64) (events []Event) {
	t.Helper()
	r, err := l.ReadInParts(from)
	for more := true; more && err == nil; {
		var f Frame
		f, more, err = r.TryNext()
		for e, err := range f.All() {
			if err != nil || len(f.Events) > partBytes || len(e.Packed) > partBytes {
				t.Fatalf("%v, with %d and %d bytes in memory", err, len(f.Events), len(e.Packed))
			}
			events = append(events, e)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return events
}

// Events of all sizes arrive as they were added, wherever they lie in a frame. One whose file is gone is an error.
func TestReadInParts(t *testing.T) {
	l, random := open(t, Config{}), rand.New(rand.NewPCG(1, 2))
	l.Publish(1, time.Hour)
	var want [][]byte
	for index := uint64(2); index < 20; index++ {
		for range random.IntN(30) {
			size := []int{0, 3000, partBytes - 30, 3 * partBytes}[random.IntN(4)] + random.IntN(30)
			want = append(want, wire.AppendRow(nil, []any{int64(index), Insert, "t", nil, 1.5, make([]byte, size), int64(size), strings.Repeat("s", size%7)}))
			l.Add(want[len(want)-1])
		}
		l.Finish(index)
		l.Publish(index, time.Hour)
	}
	events := inParts(t, l, 2)
	if len(events) != len(want) {
		t.Fatalf("%d events, want %d", len(events), len(want))
	}
	var large Event
	for i, e := range events {
		packed, err := e.Append(nil)
		whole, _, _ := CutEvent(want[i])
		if err != nil || !bytes.Equal(packed, want[i]) || e.Size() != len(packed) || e.Index != whole.Index || e.Operation != Insert || e.Table != "t" {
			t.Fatalf("event %d differs: %v", i, err)
		}
		if e.Packed == nil {
			large = e
		}
	}
	l.Publish(100, time.Hour) // after a snapshot
	if _, err := large.Append(nil); !errors.Is(err, ErrInterrupted) {
		t.Errorf("an event of a removed file: %v", err)
	}
}

// No event of a large frame is returned if the frame is damaged.
func TestDamagedLargeFrame(t *testing.T) {
	l := open(t, Config{})
	l.Publish(1, time.Hour)
	l.record(2, strings.Repeat("a", 2*partBytes))
	if _, err := l.handle.WriteAt([]byte("b"), partBytes); err != nil {
		t.Fatal(err)
	}
	r, err := l.ReadInParts(2)
	if err == nil {
		_, _, err = r.TryNext()
	}
	if !errors.Is(err, errFrame) {
		t.Error(err)
	}
}
