package longwrite

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
)

func TestTally(t *testing.T) {
	kinds := map[rune]Report{
		'=': {Hash: "a"}, '!': {Hash: "b"}, 'x': {Failure: "it lags"}, 'f': {Failure: "no space", Filled: true},
	}
	plain := raft.Configuration{Voters: []raft.ID{1, 2, 3}, Learners: []raft.ID{4}}
	joint := raft.Configuration{Voters: []raft.ID{1, 2, 3}, Outgoing: []raft.ID{1, 3, 4}}
	for _, test := range []struct {
		members raft.Configuration
		reports string // of the nodes 1 to 4; a dot is none, and a dash is a node that is down
		want    string // a part of the refusal
	}{
		{plain, "=...", ""},
		{plain, "=--.", ""},
		{plain, "=x-=", ""},
		{plain, "==xf", ""},
		{plain, "==!=", ""},
		{plain, "=.-!", ""},
		{plain, "=.f=", ""},
		{plain, ".!!.", ""},
		{plain, "=xx=", "node 2: it lags; node 3: it lags"},
		{plain, "=!!=", "the nodes 1 and 3 have different results"},
		{plain, "=!-=", "the nodes 1 and 2 have different results"},
		{plain, ".xf.", "disk is full: node 3: no space"},
		{plain, "=-f=", "disk is full: node 3: no space"},
		{joint, "=x=x", ""},
		{joint, "==xx", "node 3: it lags; node 4: it lags"},
	} {
		votes := tally{
			members: test.members, leader: 1, reports: map[raft.ID]Report{},
			connected: func(id raft.ID) bool { return id != 1 && test.reports[id-1] != '-' },
		}
		for i, letter := range test.reports {
			if report, has := kinds[letter]; has {
				votes.reports[raft.ID(i+1)] = report
			}
		}
		if got := votes.refusal(); (got == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(got), test.want) {
			t.Errorf("%s in %v: %v, want %q", test.reports, test.members, got, test.want)
		}
	}
}

// A voter that has not finished is judged by the space that it had before.
func TestJudgeSpace(t *testing.T) {
	small := wire.Space{Free: 30 << 20, Reserve: 20 << 20, Room: 10 << 20}
	for _, usesReserve := range []bool{false, true} {
		w := Write{
			usesReserve: usesReserve, tally: tally{reports: map[raft.ID]Report{2: {Hash: "a"}}},
			spaces: map[raft.ID]wire.Space{2: small, 3: small, 4: {}, 5: disk.UnknownSpace},
		}
		w.judgeSpace(15 << 20)
		for id := range w.spaces {
			if got := w.tally.reports[id]; got.Filled != (id == 3 && !usesReserve) {
				t.Errorf("node %d, deletion %t: %+v", id, usesReserve, got)
			}
		}
	}
}
