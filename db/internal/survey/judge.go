package survey

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The thresholds are those of the alerts in deploy/monitoring.
const (
	maxArchiveAge     = 5 * time.Minute
	nearlyFullPercent = 90
	// GapTime is for how long a node reports a gap. An emptied archive has no record of what it lacks.
	GapTime = 24 * time.Hour
	// comparisonGrace is the time that a comparison may be late, after two intervals.
	comparisonGrace = time.Hour
)

// Judge returns the survey with its warnings, the most urgent ones first.
func (v *View) Judge() Survey {
	s := v.Survey
	s.Tolerates = v.tolerates()
	s.Nodes = slices.Clone(v.Nodes)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for _, other := range v.Nodes {
			if n.Role != Unreachable && other.Commit > n.Applied {
				n.Lag = max(n.Lag, other.Commit-n.Applied)
			}
		}
		if n.Role == "leader" {
			s.Archive = n.Archive
		}
		n.Findings = nil // they become warnings
	}
	s.Warnings = slices.Concat(v.quorumWarnings(), v.nodeWarnings(), v.missingLinks(), v.archiveWarnings(),
		v.comparisonWarnings(), v.sizeWarnings(), v.Warnings)
	if s.Well = len(s.Warnings) == 0; s.Well {
		s.Warnings = []Warning{} // not null in JSON
	}
	return s
}

func (v *View) quorumWarnings() []Warning {
	if v.tolerates() >= 0 {
		return nil
	}
	return []Warning{{Text: "no majority of the voters is ready",
		Remedy: "repair the nodes below; if most voters are lost for good, use `rsqld recover`"}}
}

func (v *View) nodeWarnings() (warnings []Warning) {
	for _, n := range v.Nodes {
		if n.Role == Unreachable {
			warnings = append(warnings, Warning{n.Name, fmt.Sprintf("does not answer %s at %s", v.Asked, n.Address),
				"start it, or check its UDP port; if it is lost, add another node and use `rsqld remove`"})
		}
		for _, w := range n.Findings {
			warnings = append(warnings, Warning{n.Name, w.Text, w.Remedy})
		}
	}
	return warnings
}

// missingLinks returns a warning for each pair of ready voters that have no connection.
func (v *View) missingLinks() (warnings []Warning) {
	voters := v.Configuration.Voters
	for i, id := range voters {
		for _, other := range voters[i+1:] {
			if a, b := v.node(id), v.node(other); a.Ready && b.Ready && !v.linked(id, other) {
				warnings = append(warnings, Warning{a.Name, "has no connection with " + b.Name,
					fmt.Sprintf("permit UDP between %s and %s", a.Address, b.Address)})
			}
		}
	}
	return warnings
}

func (v *View) archiveWarnings() (warnings []Warning) {
	const checkStore = "check the storage of the archive, and the credentials for it"
	const list = "`rsqld archive list ADDRESS` shows which moments can be restored"
	const takeOver = "if this is an unwanted copy, stop it or give it another --archive; " +
		"otherwise stop the other one, and run `rsqld archive snapshot` here"
	const align = "start it with the --archive, the --archive-key and the credentials of the leader; " +
		"a directory must be shared by all nodes"
	// An outage of the store is one warning, not one for each voter.
	works := slices.ContainsFunc(v.Nodes, func(n Node) bool {
		return n.Role == "leader" && n.Archive != nil && n.Archive.Error == ""
	})
	used := slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.Archive != nil })
	for _, n := range v.Nodes {
		switch a := n.Archive; {
		case a == nil && used && n.Connected != nil && v.Configuration.Voter(n.ID):
			warnings = append(warnings, Warning{n.Name, "runs without the archive, so nothing is archived while it leads",
				"start it with the --archive of the other voters"})
		case a != nil && a.Error != "" && works && v.Configuration.Voter(n.ID):
			warnings = append(warnings, Warning{n.Name, "cannot use the archive: " + a.Error, align})
		case a == nil || n.Role != "leader":
		case a.Conflict:
			warnings = append(warnings, Warning{n.Name, "cannot write to the archive: " + a.Error, takeOver})
		case a.Error != "":
			warnings = append(warnings, Warning{n.Name, "cannot write to the archive: " + a.Error, checkStore})
		case seconds(a.Age) > maxArchiveAge:
			warnings = append(warnings, Warning{n.Name, fmt.Sprintf("has not archived the writes of the last %v", seconds(a.Age)), checkStore})
		case a.Missing > 0:
			warnings = append(warnings, Warning{Text: fmt.Sprintf("the archive lacks %d entries", a.Missing), Remedy: list})
		}
		if a := n.Archive; a != nil && a.RecentGap {
			warnings = append(warnings, Warning{n.Name, "has found the archive emptied or with a gap in the last day", list})
		}
	}
	return warnings
}

func (v *View) comparisonWarnings() []Warning {
	switch c := v.Comparison; {
	case c.Result == "differs":
		return []Warning{{Text: "at the last comparison, " + c.Text,
			Remedy: "such a node heals if a majority agrees: check its disk, and compare again with `rsqld verify`"}}
	case c.Result == "incomplete":
		return []Warning{{Text: "the last comparison is incomplete: " + c.Text,
			Remedy: "it is repeated when all members are connected; `rsqld verify` shows what prevents it"}}
	case v.Interval > 0 && seconds(c.Age) > 2*v.Interval+comparisonGrace:
		return []Warning{{Text: fmt.Sprintf("the nodes were not compared for %v", seconds(c.Age)),
			Remedy: "`rsqld verify` shows what prevents it"}}
	}
	return nil
}

// List joins the first names of a list that may be long.
func List(names []string) string {
	const most = 20
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

func (v *View) sizeWarnings() (warnings []Warning) {
	for _, d := range v.Limited {
		if percent := int(100 * float64(d.Bytes) / float64(d.Max)); percent >= nearlyFullPercent {
			warnings = append(warnings, Warning{Text: fmt.Sprintf("the database %s has %d %% of its maximum size", d.Name, percent),
				Remedy: fmt.Sprintf("delete rows, or raise it with `rsqld database limit %s SIZE`", d.Name)})
		}
	}
	return warnings
}

func seconds(number float64) time.Duration { return time.Duration(number) * time.Second }
