package survey

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/raft"
)

// MayStop returns an error unless the cluster keeps a majority of ready voters without a member.
func (v *View) MayStop(id raft.ID) error {
	voters := v.Configuration.Voters
	if !slices.Contains(v.Permanent, id) && !slices.Contains(voters, id) { // the leader may promote it in this moment
		voters = append(slices.Clone(voters), id)
	}
	changing := slices.ContainsFunc(v.Nodes, func(n control.SurveyedNode) bool { return n.Changing })
	switch left, needed := v.largestGroup(voters, id), majority(voters); {
	case v.Configuration.Joint() || changing:
		return errors.New("the members are changing: ask again when the change is complete")
	case len(voters) <= needed && slices.Contains(voters, id):
		return errors.New("a majority needs every voter, because the cluster has fewer than three")
	case left < needed:
		return fmt.Errorf("a majority needs %d of %d voters, and %d would remain: %s", needed, len(voters), left, v.absences(voters, id))
	case !v.Confirmed:
		return fmt.Errorf("%s has no confirmation from a leader that it knows the present members: ask again", v.Asked)
	}
	return nil
}

// tolerates returns the number of further voters that may fail.
func (v *View) tolerates() int {
	spare := func(voters []raft.ID) int { return v.largestGroup(voters, 0) - majority(voters) }
	if c := v.Configuration; c.Joint() {
		return min(spare(c.Voters), spare(c.Outgoing))
	}
	return spare(v.Configuration.Voters)
}

// lacksFormerMajority reports whether a joint configuration cannot end for lack of the voters before the change.
func (v *View) lacksFormerMajority() bool {
	c := v.Configuration
	isSilent := func(id raft.ID) bool { return v.node(id).Role == control.Unreachable }
	return c.Joint() && len(slices.DeleteFunc(slices.Clone(c.Outgoing), isSilent)) < majority(c.Outgoing)
}

func majority(voters []raft.ID) int { return len(voters)/2 + 1 }

// largestGroup returns the highest number of ready voters that one of them reaches, including itself, if one member is absent.
func (v *View) largestGroup(voters []raft.ID, absent raft.ID) (largest int) {
	ready := slices.DeleteFunc(slices.Clone(voters), func(id raft.ID) bool { return id == absent || !v.node(id).Ready })
	for _, leader := range ready {
		group := slices.DeleteFunc(slices.Clone(ready), func(id raft.ID) bool { return !v.linked(leader, id) })
		largest = max(largest, len(group))
	}
	return largest
}

// linked reports whether neither of two members lacks a connection with the other one.
func (v *View) linked(a, b raft.ID) bool {
	reaches := func(from, to raft.ID) bool {
		connected := v.node(from).Connected
		return connected == nil || slices.Contains(connected, uint64(to))
	}
	return reaches(a, b) && reaches(b, a)
}

// absences says why voters other than one do not count.
func (v *View) absences(voters []raft.ID, except raft.ID) string {
	var reasons []string
	for _, id := range voters {
		switch n := v.node(id); {
		case id == except:
		case n.Role == control.Unreachable:
			reasons = append(reasons, n.Name+" does not answer")
		case n.Stopping:
			reasons = append(reasons, n.Name+" is stopping")
		case !n.Ready:
			reasons = append(reasons, n.Name+" is not ready")
		}
	}
	for _, w := range v.missingLinks() {
		reasons = append(reasons, w.Node+" "+w.Text)
	}
	return strings.Join(reasons, ", ")
}

// node returns a member. One that the asked node does not know yet is unreachable.
func (v *View) node(id raft.ID) control.SurveyedNode {
	if i := slices.IndexFunc(v.Nodes, func(n control.SurveyedNode) bool { return n.ID == uint64(id) }); i >= 0 {
		return v.Nodes[i]
	}
	return control.SurveyedNode{Name: fmt.Sprint("node ", id), Role: control.Unreachable}
}
