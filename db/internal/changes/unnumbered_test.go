package changes

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Readers cannot tell events that were added without an index from those with one, whatever their size and frame.
func TestUnnumberedEvents(t *testing.T) {
	l, plain, random := open(t, Config{}), open(t, Config{}), rand.New(rand.NewPCG(3, 4))
	const first = 1000
	l.Publish(first-1, time.Hour)
	plain.Publish(first-1, time.Hour)
	var want [][]byte
	for index := uint64(first); index < first+9; index++ {
		for range 1 + random.IntN(20) {
			text := strings.Repeat("x", 1+random.IntN(1<<random.IntN(22)))
			want = append(want, event(index, text))
			plain.Add(event(index, text))
			if index%3 == 0 {
				l.Add(event(index, text))
			} else {
				l.Add(event(0, text))
			}
		}
		for _, log := range []*Log{l, plain} {
			log.Finish(index)
			log.Publish(index, time.Hour)
		}
	}
	if texts(t, l, first) != texts(t, plain, first) {
		t.Error("Read returns other events")
	}
	got := inParts(t, l, first)
	if len(got) != len(want) {
		t.Fatalf("%d events, want %d", len(got), len(want))
	}
	for i, e := range got {
		packed, err := e.Append(nil)
		if err != nil || !bytes.Equal(packed, want[i]) || e.Size() != len(packed) || e.Index < first {
			t.Errorf("event %d has the index %d and begins with %.20q: %v", i, e.Index, packed, err)
		}
	}
	for log, want := range map[*Log]string{l: "2\n", plain: "1\n"} {
		if got, err := os.ReadFile(filepath.Join(log.config.Dir, formatFile)); string(got) != want {
			t.Errorf("the format is %q, want %q: %v", got, want, err)
		}
	}
}
