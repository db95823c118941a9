package changes

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// Whenever space is released, a reader gets all committed events from its index on, or a GoneError.
func TestReleaseNeverSkipsSilently(t *testing.T) {
	large := strings.Repeat("L", frameBytes)
	for seed := range uint64(20) {
		random, l := rand.New(rand.NewPCG(seed, 0)), open(t, Config{MaxBytes: 24 << 20})
		mayRelease := func() {
			if size := l.Size(); random.IntN(8) == 0 && l.ReleaseOldest() == 0 && size > 0 {
				t.Fatalf("seed %d: none of %d bytes were released", seed, size)
			}
		}
		var committed []string // of the indexes from 1 on
		l.Publish(0, time.Hour)
		for range 12 {
			index, text := uint64(len(committed)+1), []string{"a", "b", large}[random.IntN(3)]
			l.Add(event(index, text))
			mark := l.Mark()
			mayRelease()
			l.Add(event(index, []string{"undone", large}[random.IntN(2)]))
			mayRelease()
			l.Undo(mark)
			mayRelease()
			l.Finish(index)
			mayRelease()
			if random.IntN(5) > 0 { // otherwise the commit fails
				committed = append(committed, fmt.Sprint(index, text[:1]))
			}
			l.Publish(uint64(len(committed)), time.Hour)
			mayRelease()
			first := l.Status().First
			expect(t, l, first, strings.Join(committed[first-1:], " "))
			expect(t, l, first-1, (&GoneError{first}).Error())
		}
	}
}

func TestReleaseTellsReaders(t *testing.T) {
	l := open(t, Config{})
	l.Publish(0, time.Hour)
	l.record(1, "a")
	r, err := l.Read(1)
	if err != nil {
		t.Fatal(err)
	}
	l.ReleaseOldest()
	l.record(2, "b")
	if _, _, err := r.TryNext(); !errors.As(err, new(*GoneError)) {
		t.Errorf("a reader of released changes gets %v", err)
	}
	expect(t, l, 2, "2b")
}
