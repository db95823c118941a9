package heal

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft"
)

func TestJudgeDoubt(t *testing.T) {
	const mine, other = 779, 11
	for _, test := range []struct {
		voters             int
		codes              []int
		confirmed, refuted bool
	}{
		{1, []int{mine}, true, false},
		{3, []int{mine}, false, false},
		{3, []int{mine, mine}, true, false},
		{3, []int{mine, other}, false, false},
		{3, []int{mine, mine, 0}, false, true},
		{4, []int{mine, mine}, false, false},
	} {
		if confirmed, refuted := judgeDoubt(mine, test.voters, test.codes); confirmed != test.confirmed || refuted != test.refuted {
			t.Errorf("%+v: confirmed %t, refuted %t", test, confirmed, refuted)
		}
	}
}

// doubting applies the entries before a doubtful one, and that one too once it is confirmed.
type doubting struct {
	raft.Snapshotter
	at        raft.Index
	confirmed bool
}

func (d *doubting) Apply(entries []raft.Entry) (results []raft.Result, err error) {
	for _, e := range entries {
		if e.ID.Index == d.at && !d.confirmed {
			return results, &engine.DoubtError{Index: d.at, Err: errors.New("an index disagrees")}
		}
		results = append(results, nil)
	}
	return results, nil
}

// A doubt that is confirmed is no error of the machine. Each call makes progress or fails.
func TestMachineConfirms(t *testing.T) {
	entries := []raft.Entry{{ID: raft.EntryID{Index: 1}}, {ID: raft.EntryID{Index: 2}}}
	for _, test := range []struct {
		at       raft.Index
		confirms bool
		results  int
	}{{1, true, 2}, {2, true, 1}, {1, false, 0}, {2, false, 1}} {
		d := &doubting{at: test.at}
		results, err := Machine(d, func(*engine.DoubtError) bool {
			d.confirmed = test.confirms
			return d.confirmed
		}).Apply(entries)
		if len(results) != test.results || (err == nil) != test.confirms {
			t.Errorf("%+v: %d results, error %v", test, len(results), err)
		}
	}
}
