package driver

import (
	"testing"
	"time"
)

func TestDistancesKeepDialsApartFromRoundTrips(t *testing.T) {
	const ms = time.Millisecond
	d := &distances{to: make(map[string]distance)}
	for _, took := range []time.Duration{30 * ms, 20 * ms, 40 * ms} {
		d.noteDial("a", took)
	}
	d.noteRoundTrip("a", 9*ms)
	d.noteRoundTrip("b", 8*ms)
	if shortest := d.noteRoundTrip("a", 50*ms); shortest != 9*ms {
		t.Errorf("the shortest round trip is %v", shortest)
	}
	want := distance{wasReached: true, newestDial: 40 * ms, shortestDial: 20 * ms, roundTrip: 9 * ms, measurements: 2}
	if got := d.of("a"); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	d.noteDial("silent", ms)
	if nearest := time.Duration(d.nearest.Load()); nearest != 8*ms {
		t.Errorf("the nearest address is %v away", nearest)
	}
	// A seed that was dialed but has not answered is no measure for others.
	if isNear, _ := d.compare("a", "b", []string{"silent", "b"}); !isNear {
		t.Error("9 ms are not about as near as 8 ms")
	}
}
