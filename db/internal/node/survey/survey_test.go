package survey

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/raft"
)

// wellView returns the view of a cluster without faults whose first node leads.
func wellView(voters int) *View {
	v := &View{Confirmed: true, Interval: time.Hour}
	var ids []uint64
	for i := range voters {
		v.Configuration.Voters, ids = append(v.Configuration.Voters, raft.ID(i+1)), append(ids, uint64(i+1))
	}
	for _, id := range ids {
		v.Nodes = append(v.Nodes, control.SurveyedNode{ID: id, Name: fmt.Sprint("n", id), Condition: control.Condition{
			Role: "follower", Ready: true, Connected: slices.Clone(ids), Archive: &control.ArchiveState{}}})
	}
	v.Nodes[0].Role = "leader"
	return v
}

// One fault is one warning.
func TestWarnings(t *testing.T) {
	for says, harm := range map[string]func(v *View){
		"has not archived the writes of the last 6m0s": func(v *View) { v.Nodes[0].Archive.Age = 360 },
		"the archive lacks 7 entries":                  func(v *View) { v.Nodes[0].Archive.Missing = 7 },
		"the content of n2 differed": func(v *View) {
			v.Comparison = control.Comparison{Result: "differs", Text: "the content of n2 differed"}
		},
		"not compared for 4h0m0s": func(v *View) { v.Comparison.Age = 4 * 3600 },
	} {
		v := wellView(3)
		if s := v.Judge(); !s.Well || s.Tolerates != 1 {
			t.Fatalf("without a fault: %+v", s)
		}
		harm(v)
		if s := v.Judge(); s.Well || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0].Text, says) || s.Warnings[0].Remedy == "" {
			t.Errorf("%s: %+v", says, s.Warnings)
		}
	}
}

// The model counts the votes of each candidate. cut contains both directions of a lost link.
func TestMayStopEqualsModel(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	answers := map[bool]int{}
	for range 2000 {
		size := 1 + random.IntN(7)
		v, cut, stopped := wellView(size), map[[2]int]bool{}, random.IntN(size)
		for i := range v.Nodes {
			v.Nodes[i].Ready = random.IntN(6) > 0
			if other := random.IntN(2 * size); other < size && other != i {
				v.Nodes[i].Connected = slices.DeleteFunc(v.Nodes[i].Connected,
					func(id uint64) bool { return int(id) == other+1 })
				cut[[2]int{i, other}], cut[[2]int{other, i}] = true, true
			}
		}
		elects := false
		for candidate := range size {
			votes := 0
			for voter := range size {
				if voter != stopped && candidate != stopped && v.Nodes[voter].Ready && v.Nodes[candidate].Ready && !cut[[2]int{candidate, voter}] {
					votes++
				}
			}
			elects = elects || 2*votes > size
		}
		answers[elects]++
		if err := v.MayStop(raft.ID(stopped + 1)); (err == nil) != elects {
			t.Fatalf("without n%d, the model elects a leader: %v, but the answer is %v\n%+v", stopped+1, elects, err, v.Nodes)
		}
	}
	if answers[true] < 200 || answers[false] < 200 {
		t.Errorf("the answers are %v", answers)
	}
}

func TestMayStopInChanges(t *testing.T) {
	for says, change := range map[string]func(v *View){
		"are changing":    func(v *View) { v.Configuration.Outgoing = []raft.ID{1, 2, 3} },
		"change is":       func(v *View) { v.Nodes[1].Changing = true },
		"no confirmation": func(v *View) { v.Confirmed = false },
		"node 9 does not": func(v *View) { v.Configuration.Voters = []raft.ID{1, 2, 9} },
	} {
		v := wellView(5)
		change(v)
		if err := v.MayStop(1); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", says, err)
		}
	}
	v := wellView(2)
	v.Configuration.Voters, v.Configuration.Learners = []raft.ID{1}, []raft.ID{2}
	if v.MayStop(2) == nil {
		t.Error("a learner may be stopped whose promotion would make it one of two voters")
	}
	if v.Permanent = []raft.ID{2}; v.MayStop(2) != nil {
		t.Errorf("a permanent learner: %v", v.MayStop(2))
	}
}

// Each of a leader, a follower and a learner has no archive, a working one or a failing one.
func TestErrorIsNeverWell(t *testing.T) {
	states := []*control.ArchiveState{nil, {}, {Error: "denied"}}
	for i := range 27 {
		v := wellView(3)
		v.Configuration = raft.Configuration{Voters: []raft.ID{1, 2}, Learners: []raft.ID{3}}
		v.Nodes[0].Archive, v.Nodes[1].Archive, v.Nodes[2].Archive = states[i%3], states[i/3%3], states[i/9]
		s := v.Judge()
		text, err := json.Marshal(s)
		warns := !s.Well && strings.Contains(fmt.Sprint(s.Warnings), "denied")
		if err != nil || strings.Contains(string(text), `"error"`) != warns {
			t.Errorf("%s, %v", text, err)
		}
	}
}

func TestWarningOfEarlierRelease(t *testing.T) {
	v := wellView(3)
	v.Nodes[1].Findings = []control.Warning{{Text: "old"}}
	v.Nodes[2].Findings = Disk.Warn("new", "")
	want := []control.Warning{{Check: "disk", Node: "n3", Text: "new"}, {Check: "other", Node: "n2", Text: "old"}}
	if got := v.Judge().Warnings; !slices.Equal(got, want) {
		t.Errorf("the warnings are %v", got)
	}
}
