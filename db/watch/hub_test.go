package watch

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeSource is a cluster whose members report as often as they can.
type fakeSource struct {
	down      atomic.Uint64 // the member that is silent
	following atomic.Int64
	traces    map[uint64][]Moment
}

func (*fakeSource) Members() []Member {
	return []Member{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}}
}

func (s *fakeSource) Follow(ctx context.Context, id uint64, report func(Report)) error {
	s.following.Add(1)
	defer s.following.Add(-1)
	events := []Event{{At: time.Now().Add(-time.Hour).UnixMilli(), Node: id, Kind: "member", Text: "The voters are n1, n2."}}
	for applied := uint64(1); ctx.Err() == nil; applied++ {
		if s.down.Load() != id {
			report(Report{ID: id, Role: "follower", Applied: applied, Now: time.Now().UnixMilli(), Events: events})
			events = nil
		}
		time.Sleep(10 * time.Millisecond)
	}
	return ctx.Err()
}

func (s *fakeSource) Trace(_ context.Context, id, _ uint64) ([]Moment, error) {
	if s.traces[id] == nil {
		return nil, errors.New("unknown")
	}
	return s.traces[id], nil
}

func next(t *testing.T, p *Page) (f Frame) {
	t.Helper()
	text, err := p.Next(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &f); err != nil {
		t.Fatal(err)
	}
	return f
}

// A page receives the full state first, and then at most ten frames a second. A silent member is lost. Without a page, nothing is
// collected.
func TestHub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := new(fakeSource)
		hub := NewHub(source)
		page := hub.Open()
		if f := next(t, page); !f.Full || len(f.Nodes) != 2 || len(f.Members) != 2 || len(f.Events) != 1 {
			t.Fatalf("the first frame: %+v", f)
		}
		if text, err := page.Next(t.Context()); err != nil || string(text[:12]) != `{"history":[` {
			t.Fatalf("the second message: %.100s, %v", text, err)
		}
		began := time.Now()
		for range 20 {
			if f := next(t, page); f.Full || len(f.Nodes) != 2 {
				t.Fatalf("a later frame: %+v", f)
			}
		}
		if took := time.Since(began); took < 19*Interval || took > 21*Interval {
			t.Errorf("20 frames took %v", took)
		}
		source.down.Store(2)
		began = time.Now()
		for f := next(t, page); f.Lost[2] == ""; f = next(t, page) {
		}
		if took := time.Since(began); took > silentTime+2*Interval {
			t.Errorf("the silence of a member was noticed after %v", took)
		}
		source.down.Store(0)
		for f := next(t, page); f.Lost == nil || f.Lost[2] != ""; f = next(t, page) {
		}
		page.Close()
		if n := source.following.Load(); n != 0 {
			t.Errorf("%d members are followed without a page", n)
		}
	})
}

// A page that is opened later receives the frames of the last five minutes. A page that does not read receives the full state
// again.
func TestHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := NewHub(new(fakeSource))
		slow := hub.Open()
		defer slow.Close()
		next(t, slow)
		time.Sleep(2 * historyTime)
		if f := next(t, slow); !f.Full {
			t.Errorf("a page that is far behind receives %+v", f)
		}
		page := hub.Open()
		defer page.Close()
		next(t, page)
		text, err := page.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var past struct{ History []Frame }
		if err := json.Unmarshal(text, &past); err != nil {
			t.Fatal(err)
		}
		last := len(past.History) - 1
		if covered := time.Duration(past.History[last].Time-past.History[0].Time) * time.Millisecond; covered > historyTime || covered < historyTime-time.Second {
			t.Errorf("the history covers %v", covered)
		}
		if most := int(historyTime / RestInterval); last > most {
			t.Errorf("the history has %d frames, more than %d", last+1, most)
		}
	})
}

// The clocks of the nodes differ. The times of a write are converted to that of the node which has received the request.
func TestCombine(t *testing.T) {
	ms := int64(time.Millisecond)
	path := combine(map[uint64][]Moment{
		1: {{Requested, 0, 100 * ms}, {Finished, 0, 110 * ms}, {Received, 2, 103 * ms}, {Stored, 0, 105 * ms}, {Answered, 2, 105 * ms}, {Applied, 0, 111 * ms}},
		2: {{Requested, 0, 1001 * ms}, {Appended, 0, 1002 * ms}, {Sent, 1, 1002 * ms}, {Stored, 0, 1004 * ms}, {Acknowledged, 1, 1006 * ms}, {Committed, 0, 1006 * ms},
			{Applied, 0, 1007 * ms}, {Finished, 0, 1009 * ms}},
	}, 7)
	want := []Mark{{0, 1, "received"}, {2000, 2, "appended"}, {4000, 2, "stored"}, {5000, 1, "stored"}, {6000, 2, "committed"}, {6000, 1, "acknowledged"}, {7000, 2, "applied"},
		{10000, 1, "answered"}, {11000, 1, "applied"}}
	if path.Leader != 2 || len(path.Marks) != len(want) {
		t.Fatalf("the path is %+v", path)
	}
	for i, m := range path.Marks {
		if m != want[i] {
			t.Errorf("mark %d is %+v, want %+v", i, m, want[i])
		}
	}
}

// FuzzCombine proves that no times that another node sends cause a panic.
func FuzzCombine(f *testing.F) {
	f.Add([]byte(`{"1":[{"step":8,"at":1},{"step":9,"at":2}],"2":[{"step":0,"at":-1},{"step":3,"peer":1,"at":9223372036854775807}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var traces map[uint64][]Moment
		if json.Unmarshal(text, &traces) != nil {
			return
		}
		path := combine(traces, 1)
		if len(path.Marks) > 0 && traces[path.Leader] == nil {
			t.Errorf("an unknown node leads: %+v", path)
		}
	})
}
