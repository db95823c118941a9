package member

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// scene is a placement with the ranking 1, 2 and a clock.
type scene struct {
	*testing.T
	placement
	now time.Time
}

var firstTwo = ranking{1, 2}

// newScene returns a scene after the given nodes have led, each for a second.
func newScene(t *testing.T, leaders ...raft.ID) *scene {
	s := &scene{T: t, now: time.Unix(1e9, 0)}
	s.lead(leaders...)
	return s
}

func (s *scene) lead(leaders ...raft.ID) {
	for _, id := range leaders {
		s.now = s.now.Add(time.Second)
		s.observe(firstTwo, id, s.now)
	}
}

// expect notes every second that the nodes are healthy, and checks the first target and its time.
func (s *scene) expect(want raft.ID, after time.Duration, healthy ...raft.ID) {
	s.Helper()
	begun := s.now
	for ; s.now.Sub(begun) < time.Hour; s.now = s.now.Add(time.Second) {
		for _, id := range healthy {
			s.noteHealthy(id, time.Time{}, s.now)
		}
		if s.target(firstTwo, s.now) != 0 {
			break
		}
	}
	if got, took := s.target(firstTwo, s.now), s.now.Sub(begun); got != want || took != after {
		s.Errorf("the target is %d after %v, want %d after %v", got, took, want, after)
	}
}

func TestTarget(t *testing.T) {
	newScene(t, 3).expect(1, 0, 1, 2)
	newScene(t, 3).expect(2, 0, 2, 4)
	newScene(t, 3).expect(0, time.Hour, 4)
	newScene(t, 2).expect(1, 30*time.Second, 1, 3)
	newScene(t, 1).expect(0, time.Hour, 2, 3)
}

// A failed check, a restart between two checks, and a change of the leader each restart the 30 s.
func TestInterruptedHealth(t *testing.T) {
	for _, interrupt := range []func(*scene){
		func(s *scene) { s.noteUnhealthy(1) },
		func(s *scene) { s.noteHealthy(1, s.now.Add(-time.Second), s.now) },
		func(s *scene) { s.lead(3, 2) },
	} {
		s := newScene(t, 2)
		s.expect(1, 30*time.Second, 1)
		interrupt(s)
		s.expect(1, 30*time.Second, 1)
	}
}

func TestPauses(t *testing.T) {
	s := newScene(t, 3)
	for _, seconds := range []time.Duration{30, 60, 120, 240, 480, 600, 600} {
		s.lead(1, 0, 3)
		s.expect(2, 0, 1, 2) // the pause is that of one node
		s.noteUnhealthy(2)
		s.expect(1, seconds*time.Second, 1)
	}

	// A minute as the leader ends the doubling, and a later loss causes no pause.
	s.lead(1)
	s.now = s.now.Add(time.Minute)
	s.lead(1, 3)
	s.expect(1, 0, 1)
	s.lead(1, 3)
	s.expect(1, 30*time.Second, 1)

	// Neither does yielding to a better node, nor losing a leadership that was not taken over.
	newScene(t, 3, 2, 1, 3).expect(2, 0, 2)
	newScene(t, 1, 3).expect(1, 0, 1)
}

// A follower does not see a transfer that fails. It must not count it against the leader that has tried it.
func TestTrialEndsBeforeTransfer(t *testing.T) {
	for _, test := range []struct {
		leader     raft.ID
		led, pause time.Duration
	}{
		{2, 24 * time.Second, 30 * time.Second},
		{2, 25 * time.Second, 0},
		{1, 59 * time.Second, 30 * time.Second},
		{1, 60 * time.Second, 0},
	} {
		s := newScene(t, 3, test.leader)
		s.now = s.now.Add(test.led)
		s.observe(firstTwo, test.leader, s.now)
		s.lead(0, 3)
		s.expect(test.leader, test.pause, test.leader)
	}
}
