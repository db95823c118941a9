package longwrite

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/raft"
)

func TestTally(t *testing.T) {
	kinds := map[rune]Report{
		'=': {Hash: "a"}, '!': {Hash: "b"}, 'x': {Failure: "it lags"}, 'f': {Failure: "no space", Filled: true},
	}
	plain := raft.Configuration{Voters: []raft.ID{1, 2, 3}, Learners: []raft.ID{4}}
	joint := raft.Configuration{Voters: []raft.ID{1, 2, 3}, Outgoing: []raft.ID{1, 3, 4}}
	for _, test := range []struct {
		members raft.Configuration
		reports string // of the nodes 1 to 4; a dot is none
		deletes bool
		want    string
	}{
		{plain, "=...", false, "false"},
		{plain, "=..=", false, "false"},
		{plain, "=x.=", false, "false"},
		{plain, "==..", false, "true"},
		{plain, "==xf", false, "true"},
		{plain, "=xx=", false, "node 2: it lags; node 3: it lags"},
		{plain, "==!=", false, "the nodes 1 and 3 have different results"},
		{plain, "===!", false, "the nodes 1 and 4 have different results"},
		{plain, "==f=", false, "disk is full: node 3: no space"},
		{plain, "==f=", true, "true"},
		{joint, "==..", false, "false"},
		{joint, "=.=.", false, "true"},
	} {
		votes := tally{members: test.members, leader: 1, usesReserve: test.deletes, reports: map[raft.ID]Report{}}
		for i, letter := range test.reports {
			if letter != '.' {
				votes.reports[raft.ID(i+1)] = kinds[letter]
			}
		}
		hasMajority, failed := votes.decide()
		got := fmt.Sprint(hasMajority)
		if failed != nil {
			got = failed.Message
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%s in %v: %s, want %s", test.reports, test.members, got, test.want)
		}
	}
}
