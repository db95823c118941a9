package repl

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// pacedLoad is a load in virtual time, whose INSERTs take 10 ms each.
type pacedLoad struct {
	*pace
	now time.Time
	// entries counts those of the log, and written those of the database.
	entries, written uint64
}

func newPacedLoad(knowsWrites bool) *pacedLoad {
	l := &pacedLoad{now: time.Unix(1, 0)}
	l.pace = newPace(func() (uint64, bool) { return l.written, knowsWrites })
	return l
}

// send sends requests and returns their sizes. between is called before each.
func (l *pacedLoad) send(requests int, between func()) (sizes []int) {
	for range requests {
		between()
		began, inserts := l.now, l.next()
		l.now, l.entries, l.written = l.now.Add(time.Duration(inserts)*10*time.Millisecond), l.entries+1, l.written+1
		l.succeeded(inserts, l.entries, began, l.now)
		sizes = append(sizes, inserts)
	}
	return sizes
}

func (l *pacedLoad) nobody()        {}
func (l *pacedLoad) otherDatabase() { l.entries++ }
func (l *pacedLoad) sameDatabase()  { l.entries, l.written = l.entries+1, l.written+1 }

func TestRequestsDoubleUpToOneSecond(t *testing.T) {
	l := newPacedLoad(false)
	if got := fmt.Sprint(l.send(19, l.nobody)); got != "[1 1 1 1 1 1 1 1 2 4 8 16 1 32 1 64 1 100 1]" {
		t.Errorf("the requests have %s INSERTs", got)
	}
	l.refused(100)
	if got := l.send(30, l.nobody); got[0] != 1 || slices.Max(got) != 50 {
		t.Errorf("after a refusal, the requests have %v INSERTs", got)
	}
}

func TestRequestsBesideOtherWriters(t *testing.T) {
	for _, knowsWrites := range []bool{false, true} {
		l := newPacedLoad(knowsWrites)
		if got := slices.Max(l.send(2000, l.sameDatabase)); got != 1 {
			t.Errorf("beside a steady writer, a request has %d INSERTs", got)
		}
		if got := slices.Max(l.send(1200, l.nobody)); got != 100 {
			t.Errorf("after the writer has left, the largest request has %d INSERTs", got)
		}
		// The writer that appears waits for one large request. It then writes only every three seconds.
		for l.send(1, l.nobody)[0] == 1 {
		}
		if got := slices.Max(l.send(5, l.sameDatabase)); got != 1 {
			t.Errorf("a writer that has waited once waits for %d more INSERTs", got)
		}
		for range 10 {
			if got := slices.Max(append(l.send(300, l.nobody), l.send(1, l.sameDatabase)...)); got != 1 {
				t.Fatalf("beside a slow writer, a request has %d INSERTs", got)
			}
		}
		l = newPacedLoad(knowsWrites)
		if got := slices.Max(l.send(30, l.otherDatabase)); (got == 100) != knowsWrites {
			t.Errorf("beside a writer of another database, the largest request has %d INSERTs", got)
		}
	}
}
