package archive

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// listing returns the histories with objects that are described as "EPOCH KIND A B HOUR".
func listing(t *testing.T, objects ...string) []History {
	t.Helper()
	var listed []Object
	for _, text := range objects {
		var epoch, kind string
		var a, b raft.Index
		var hour time.Duration
		if _, err := fmt.Sscan(text, &epoch, &kind, &a, &b, &hour); err != nil {
			t.Fatal(err)
		}
		name := objectName("c/"+epoch, "/"+kind+"/", a, b, epoch0.Add(hour*time.Hour))
		if kind == "snapshot" {
			name += "/" + manifest
		}
		listed = append(listed, Object{Name: name})
	}
	return historiesOf(listed)
}

// A restore waits only for a time after the end of a history, and only as long as a running leader may be silent.
func TestExpected(t *testing.T) {
	h, end := listing(t, "0 snapshot 10 0 0", "0 log 11 50 2", "0 current 50 0 4")[0], epoch0.Add(4*time.Hour)
	for _, reached := range []Target{{}, {Index: 60}, {Time: end}} {
		if got := h.Expected(reached); !got.IsZero() {
			t.Errorf("%+v is expected at %v", reached, got)
		}
	}
	const silence = slowIntervals * defaultInterval
	if wait := h.Expected(Target{Time: end.Add(24 * time.Hour)}).Sub(end); wait <= silence || wait > 2*silence {
		t.Errorf("a restore waits for %v, and an idle leader is silent for %v", wait, silence)
	}
}

// TestFind proves that an epoch ends where the next one begins, and a history with its last sign of life.
func TestFind(t *testing.T) {
	histories := listing(t, "0 snapshot 10 0 0", "0 log 11 50 2", "0 current 50 0 4", "0 log 51 52 30", // the lost members went on
		"1-a begin 40 0 10", "1-a begin 45 0 12", "1-a snapshot 45 0 12", "1-a log 46 47 14", "1-a log 49 49 16", "1-a snapshot 60 0 18", "1-a current 60 0 20")
	hour := func(n time.Duration) Target { return Target{Time: epoch0.Add(n * time.Hour)} }
	for _, test := range []struct {
		Target
		want string
	}{
		{Target{}, "1-a"}, {Target{Index: 20}, "0"}, {Target{Index: 46}, "1-a"}, {hour(3), "0"}, {hour(13), "1-a"}, {hour(20), "1-a"},
		{Target{Index: 42}, "epoch 1-a contains entries 45 to 47"}, {hour(11), "epoch 1-a contains entries 45 to 47"},
		{Target{Index: 49}, "entries 48 to 59 cannot be restored: the log is missing entry 48"}, {hour(15), "the log is missing entry 48"},
		{hour(21), "complete up to entry 60 at 2026-12-01T20:00:00Z"}, {hour(-1), "epoch 0 contains entries 10 to 52"},
	} {
		h, err := Find(histories, test.Target)
		if err == nil && h.Epoch != test.want || err != nil && !(len(test.want) > 3 && errors.Is(err, ErrNoSuchMoment) && strings.Contains(err.Error(), test.want)) {
			t.Errorf("%+v: %+v, %v; want %s", test.Target, h, err, test.want)
		}
	}
}

// TestGaps proves that lost moments are gaps and expired ones are not, also in an archive without markers.
func TestGaps(t *testing.T) {
	for objects, want := range map[string]string{
		"0 log 5 9 1": "[]",
		"0 snapshot 4 0 0,0 log 5 9 1,0 log 12 13 3":                            "[entries 10 to 13 cannot be restored: the log is missing entries 10 to 11]",
		"0 snapshot 4 0 0,0 log 5 9 1,0 current 10 0 3":                         "[entry 10 cannot be restored: the log is missing entry 10]",
		"0 snapshot 4 0 0,0 verified 6 0 3":                                     "[entries 5 to 6 cannot be restored: the log is missing entries 5 to 6]",
		"0 snapshot 4 0 0,0 snapshot 9 4 1,0 log 10 12 2":                       "[]",
		"0 begin 9 0 1,0 snapshot 4 0 0,0 log 7 8 1,0 snapshot 9 4 1":           "[]",
		"0 begin 4 0 0,0 snapshot 4 0 0,0 snapshot 9 4 1":                       "[entries 5 to 8 cannot be restored: the log is missing entries 5 to 8]",
		"0 begin 4 0 0,0 log 5 9 1,0 snapshot 8 4 1,0 snapshot 9 0 1":           "[entries 4 to 8 cannot be restored: the snapshot of entry 4 is missing or incomplete]",
		"0 snapshot 4 0 0,0 log 7 9 1,0 snapshot 9 4 1,0 log 10 12 2":           "[entries 5 to 8 cannot be restored: the log is missing entries 5 to 6]",
		"0 snapshot 4 0 0,0 log 5 8 1,0 log 7 12 2,0 snapshot 9 4 1,0 x 99 0 0": "[]",
	} {
		if got := fmt.Sprint(listing(t, strings.Split(objects, ",")...)[0].Gaps()); got != want {
			t.Errorf("%s: got %s, want %s", objects, got, want)
		}
	}
}
