package survey

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/raft"
)

const (
	maxArchiveAge     = 5 * time.Minute
	nearlyFullPercent = 90
	// comparisonGrace is the time that a comparison may be late, after two intervals.
	comparisonGrace = time.Hour
)

// Judge returns the survey with its warnings, the most urgent ones first.
func (v *View) Judge() control.Survey {
	s := v.Survey
	s.Tolerates = v.tolerates()
	s.Nodes = slices.Clone(v.Nodes)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for _, other := range v.Nodes {
			if n.Role != control.Unreachable && other.Commit > n.Applied {
				n.Lag = max(n.Lag, other.Commit-n.Applied)
			}
		}
		if n.Role == "leader" {
			s.Archive = n.Archive
		}
		n.Findings = nil // they become warnings
	}
	s.Warnings = slices.Concat(v.quorumWarnings(), v.nodeWarnings(), v.missingLinks(), v.archiveWarnings(),
		v.comparisonWarnings(), v.sizeWarnings(), v.sharedAddresses(), v.Warnings)
	slices.SortStableFunc(s.Warnings, func(a, b control.Warning) int { return rank(a) - rank(b) })
	if s.Well = len(s.Warnings) == 0; s.Well {
		s.Warnings = []control.Warning{} // not null in JSON
	}
	return s
}

// rank returns the place of a warning's check in the list. Those of other releases are last.
func rank(w control.Warning) int {
	if i := slices.Index(Checks, Check(w.Check)); i >= 0 {
		return i
	}
	return len(Checks)
}

func (v *View) quorumWarnings() (warnings []control.Warning) {
	if v.lacksFormerMajority() {
		warnings = Quorum.Warn("an unfinished change of the members also needs a majority of the former voters: "+
			v.absences(v.Configuration.Outgoing, 0), "repair these nodes; if they are lost permanently, use `rsqld recover`")
	} else if v.tolerates() < 0 {
		warnings = Quorum.Warn("no majority of the voters is ready",
			"repair the nodes below; if most voters are lost permanently, use `rsqld recover`")
	}
	if !slices.ContainsFunc(v.Nodes, func(n control.SurveyedNode) bool { return n.Role == "leader" }) {
		warnings = append(warnings, Leader.Warn("no leader answers",
			"the voters elect one as soon as a majority of them is connected")...)
	}
	return warnings
}

func (v *View) nodeWarnings() (warnings []control.Warning) {
	for _, n := range v.Nodes {
		if id := raft.ID(n.ID); n.Role == control.Unreachable && !slices.Contains(v.Leaving, id) {
			text := fmt.Sprintf("does not answer at %s when %s asks", n.Address, v.Asked)
			remedy := "start it, or check its UDP port; if it is lost, add another node and use `rsqld remove`"
			if v.tolerates() < 0 || v.lacksFormerMajority() { // no change of the members can begin
				remedy = "start it, or check its UDP port"
			} else if v.Configuration.Learner(id) {
				remedy += "; if learners come and go, set cluster.remove_learners_after"
			}
			warnings = append(warnings, Unreachable.warnOf(n.Name, text, remedy)...)
		}
		for _, w := range n.Findings {
			w.Node, w.Check = n.Name, cmp.Or(w.Check, unnamed)
			warnings = append(warnings, w)
		}
	}
	return warnings
}

// missingLinks returns a warning for each pair of ready voters that have no connection.
func (v *View) missingLinks() (warnings []control.Warning) {
	voters := v.Configuration.Voters
	for i, id := range voters {
		for _, other := range voters[i+1:] {
			if a, b := v.node(id), v.node(other); a.Ready && b.Ready && !v.linked(id, other) {
				warnings = append(warnings, Link.warnOf(a.Name, "has no connection with "+b.Name,
					fmt.Sprintf("permit UDP between %s and %s", a.Address, b.Address))...)
			}
		}
	}
	return warnings
}

func (v *View) archiveWarnings() (warnings []control.Warning) {
	const checkStore = "check the storage of the archive, and the credentials for it"
	const list = "`rsqld archive list ADDRESS` shows which moments can be restored"
	const takeOver = "if this is an unwanted copy, stop it or give it another --archive; " +
		"otherwise stop the other one, and run `rsqld archive snapshot` here"
	const align = "start it with the --archive, the --archive-key and the credentials of the leader; " +
		"a directory must be shared by all nodes"
		// An outage of the store is one warning, not one for each voter.
	leaderFails := slices.ContainsFunc(v.Nodes, func(n control.SurveyedNode) bool {
		return n.Role == "leader" && n.Archive != nil && n.Archive.Error != ""
	})
	used := slices.ContainsFunc(v.Nodes, func(n control.SurveyedNode) bool { return n.Archive != nil })
	for _, n := range v.Nodes {
		add := func(c Check, text, remedy string) { warnings = append(warnings, c.warnOf(n.Name, text, remedy)...) }
		a, leads := n.Archive, n.Role == "leader"
		if a == nil {
			if used && n.Connected != nil && v.Configuration.Voter(raft.ID(n.ID)) {
				add(ArchiveAbsent, "runs without the archive, so nothing is archived while it leads",
					"start it with the --archive of the other voters")
			}
			continue
		}
		switch {
		case a.Error != "" && !leaderFails:
			add(ArchiveFailing, "cannot use the archive: "+a.Error, align)
		case !leads:
		case a.Conflict:
			add(ArchiveFailing, "cannot write to the archive: "+a.Error, takeOver)
		case a.Error != "":
			add(ArchiveFailing, "cannot write to the archive: "+a.Error, checkStore)
		case seconds(a.Age) > maxArchiveAge:
			add(ArchiveBehind, fmt.Sprintf("has not archived the writes of the last %v", seconds(a.Age)), checkStore)
		}
		if waited := seconds(a.Waiting); waited > maxArchiveAge {
			add(ArchiveStalled, fmt.Sprintf("has waited %v for an answer of the archive's store", waited), checkStore)
		}
		if leads && a.Missing > 0 && !a.Accepted {
			text := fmt.Sprintf("the archive lacks %d entries", a.Missing)
			warnings = append(warnings, ArchiveIncomplete.Warn(text, list)...)
		}
		if a.RecentGap && !slices.ContainsFunc(v.Warnings, ArchiveGap.Is) { // the incident says more
			add(ArchiveGap, "has found the archive emptied or with a gap", list)
		}
	}
	return warnings
}

func (v *View) comparisonWarnings() []control.Warning {
	switch c := v.Comparison; {
	case c.Result == "differs":
		return Differs.Warn("at the last comparison, "+c.Text,
			"such a node is repaired if a majority agrees: check its disk, and compare again with `rsqld verify`")
	case c.Result == "incomplete":
		return NotCompared.Warn("the last comparison is incomplete: "+c.Text,
			"it is repeated when all members are connected; `rsqld verify` shows what prevents it")
	case v.Interval > 0 && seconds(c.Age) > 2*v.Interval+comparisonGrace:
		return NotCompared.Warn(fmt.Sprintf("the nodes were not compared for %v", seconds(c.Age)),
			"`rsqld verify` shows what prevents it")
	}
	return nil
}

func (v *View) sizeWarnings() (warnings []control.Warning) {
	for _, d := range v.Limited {
		if percent := int(100 * float64(d.Bytes) / float64(d.Max)); percent >= nearlyFullPercent {
			warnings = append(warnings, DatabaseSize.Warn(
				fmt.Sprintf("the database %s has %d %% of its maximum size", d.Name, percent),
				fmt.Sprintf("delete rows, or raise it with `rsqld database limit %s SIZE`", d.Name))...)
		}
	}
	return warnings
}

// List joins the first names of a list that may be long.
func List(names []string) string {
	const most = 20
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

func seconds(number float64) time.Duration { return time.Duration(number) * time.Second }
