package heal

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/node/incident"
)

// The History is what this node needs for its votes and for the archive. What an operator must know of it goes to the
// cluster's list of incidents, which outlasts the node.

// publishHealings records the healings that have ended. Only the goroutine of Run calls it.
func (hl *Healer) publishHealings() {
	r := hl.keeper.History.current.Load()
	if r == hl.published {
		return
	}
	hl.published = r
	for _, in := range r.Incidents {
		if in.IsOpen() || in.Kind == Contested {
			continue
		}
		e := incident.Event{
			Kind: incident.Healing, Key: fmt.Sprint(hl.self.Node, in.Database, in.Found, in.Time.Unix()),
			Node: hl.cluster.MemberName(hl.self.Node), Time: in.Time,
			Text:   fmt.Sprintf("has repaired its %s copy of the database %s: %.300s", in.Kind, in.Name, in.Reason),
			Remedy: "check its disk",
		}
		if in.Acknowledged {
			e.Kind = incident.WrongResults
			e.Text = fmt.Sprintf("had acknowledged writes to %s with other results than the majority", in.Name)
			e.Remedy = "its copy is repaired; check what applications did with results from before that time"
		}
		hl.incidents.Record(e)
	}
}

// noteUndecided records a dispute that a decision ends only because the other copy is gone, and without a
// second witness.
func (hl *Healer) noteUndecided(r ruling, d Decision) {
	in := hl.keeper.History.current.Load().openOf(d.Database)
	if in == nil || !in.endsWith(r.at, r.isOfResults) || d.Witnesses > 1 ||
		slices.ContainsFunc(in.Dissenters, hl.replica.Status().Configuration.Member) {
		return
	}
	hl.incidents.Record(incident.Event{
		Kind: incident.UndecidedDispute, Key: fmt.Sprint(d.Database, r.at),
		Text: fmt.Sprintf("the copies of the database %s differed, and the other one was removed before a "+
			"majority had decided, so all nodes may have wrong rows", in.Name),
		Remedy: "compare the rows with the removed disk, or with a backup or the archive from before, " +
			"and use `rsqld restore` if they are wrong",
	})
}
