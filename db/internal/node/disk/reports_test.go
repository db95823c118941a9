package disk

import (
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
)

// TestBacklog proves that the backlog of a member contains each page twice for all entries that it has not applied, with an
// error of at most commitStep, up to a limit that does not depend on the number of commits.
func TestBacklog(t *testing.T) {
	const size, last = 100_000, 100_000
	var s Reports
	if got := s.backlog(0); got != 0 {
		t.Errorf("the backlog without commits is %d", got)
	}
	for i := raft.Index(1); i <= last; i++ {
		s.noteCommit(commit{i, int64(i) * size})
	}
	for behind := raft.Index(0); behind < last; behind = 2*behind + 1 {
		want, got := pageCopies*size*uint64(behind), s.backlog(last-behind)
		want = min(want, pageCopies*commitStep*maxCommits/2)
		if got+pageCopies*commitStep < want || got > pageCopies*size*uint64(behind)+2*pageCopies*commitStep {
			t.Errorf("%d entries behind: the backlog is %d, want %d", behind, got, want)
		}
	}
	if got := s.backlog(last + 1); got != 0 {
		t.Errorf("the backlog of a member with newer entries is %d", got)
	}
	if got := afterUsing(wire.Space{Free: 10, Room: 5}, 20); got != (wire.Space{Free: 1}) {
		t.Errorf("a member with a backlog larger than its disk has %+v", got)
	}
}

// TestSpaceReports proves that a node reports its space again after it has written much, even if its room did not change. The
// peers would otherwise subtract ever more from it.
func TestSpaceReports(t *testing.T) {
	var s Reports
	now := wire.Space{Free: 1000, Room: 800}
	for _, step := range []struct {
		written int64
		publish bool
	}{{0, true}, {0, false}, {50, false}, {51, true}, {51, false}, {102, true}} {
		if publish, _ := s.set(now, step.written); publish != step.publish {
			t.Errorf("after %d written bytes, the node reports its space: %v", step.written, publish)
		}
	}
}

// The level of a node changes only when its free space has changed by some margin.
func TestSpaceLevel(t *testing.T) {
	const reserve = 100
	level := enoughSpace
	for _, step := range []struct {
		free uint64
		want spaceLevel
	}{{200, enoughSpace}, {199, littleSpace}, {200, littleSpace}, {224, littleSpace}, {225, enoughSpace}, {100, noSpace}, {125, noSpace}, {126, littleSpace},
		{101, littleSpace}, {0, noSpace}, {300, enoughSpace}} {
		s := wire.Space{Free: step.free, Reserve: reserve, Room: max(step.free, reserve) - reserve}
		if level = levelOf(s, level); level != step.want {
			t.Fatalf("with %d free: got level %d, want %d", step.free, level, step.want)
		}
	}
}
