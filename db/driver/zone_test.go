package driver

import (
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/zone"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A program outside of UTC announces its zone in its first request, and sends no other one for that.
func TestZoneCostsNoRequest(t *testing.T) {
	defer zone.Pretend(time.FixedZone("Tokyo", 9*60*60))()
	f := newFake(1)
	f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
		s.send(done(frame.GetExecute().GetId(), &sqlpb.Done{SessionValues: &sqlpb.SessionValues{Switches: 8}}))
	}
	c := f.open(t, Config{})
	run(t, c, "first")
	run(t, c, "second")
	var got []string
	for i, x := range f.nodes[0].executed() {
		got = append(got, x.Statements[0].Sql)
		if x.OtherZone != (i == 0) {
			t.Errorf("request %d has other_zone %t", i, x.OtherZone)
		}
	}
	if want := []string{"first", "second"}; !slices.Equal(got, want) {
		t.Errorf("the requests are %q, want %q", got, want)
	}
}
