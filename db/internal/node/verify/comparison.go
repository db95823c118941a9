package verify

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/heal"
	"github.com/rsqld/rsqld/db/internal/node/survey"
	"github.com/rsqld/rsqld/raft"
)

// comparison is a verification that has ended on all members.
type comparison struct {
	index     raft.Index
	members   []memberHash
	decisions []heal.Decision
	databases map[model.DatabaseID]model.Database
}

// judge waits for the hashes of a verification. If it is the newest one, judge stores its outcome and acts on it.
func (vf *Verifier) judge(ctx context.Context, hexID string, index raft.Index, hashed *atomic.Int64) comparison {
	c := comparison{index: index, databases: vf.databases.Default().State().Databases().ByID}
	c.members = vf.collect(ctx, hexID, index, hashed)
	voters := vf.replica.Status().Configuration.Voters
	c.decide(voters)
	select {
	case vf.judging <- struct{}{}:
		defer func() { <-vf.judging }()
	case <-ctx.Done():
	}
	if ctx.Err() != nil || index <= vf.Last().Index {
		return c
	}
	vf.healer.Obey(vf.life.Context(), index, voters, c.decisions) // first, so that a crash repeats the comparison
	o := c.outcome()
	o.Time = vf.now()
	if o.Result == Equal || !vf.reachesAll() {
		vf.repeats.Store(0)
	} else {
		vf.repeats.Add(1)
	}
	vf.record(o)
	return c
}

func (c *comparison) decide(voters []raft.ID) {
	var ballots []heal.Ballot
	for _, m := range c.members {
		ballots = append(ballots, m.ballot)
	}
	c.decisions = heal.Decide(ballots, voters)
}

// faultsOf returns the decisions in which a member differs, and those for which it has failed to compute a hash.
func (c *comparison) faultsOf(m memberHash) (differing, missing []heal.Decision) {
	for _, d := range c.decisions {
		if slices.Contains(d.Differing, m.ID) {
			differing = append(differing, d)
		} else if _, hasTried := m.ballot.Votes[d.Database]; hasTried && slices.Contains(d.Missing, m.ID) {
			missing = append(missing, d)
		}
	}
	return differing, missing
}

// noMajority follows the name of a database of which no copy is known to be right.
const noMajority = " (no majority)"

// namesOf returns the databases of some decisions, each once.
func (c *comparison) namesOf(decisions []heal.Decision) []string {
	names := make(map[string]bool)
	for _, d := range decisions {
		switch name := c.databases[d.Database].Name; {
		case name == "":
		case d.Right == "" && d.Differing != nil:
			names[name+noMajority] = true
		default:
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func (c *comparison) outcome() Outcome {
	var different, silent []string
	var differences, gaps []heal.Decision
	for _, m := range c.members {
		differing, missing := c.faultsOf(m)
		differences, gaps = append(differences, differing...), append(gaps, missing...)
		if differing != nil {
			different = append(different, m.Name)
		} else if m.Hash == "" {
			silent = append(silent, m.Name)
		}
	}
	switch {
	case different != nil:
		return Outcome{Index: c.index, Result: Differs, Nodes: different, Databases: c.namesOf(differences)}
	case silent != nil:
		return Outcome{Index: c.index, Result: Incomplete, Nodes: silent, Databases: c.namesOf(gaps)}
	}
	return Outcome{Index: c.index, Result: Equal}
}

func (c *comparison) rows() (rows []control.NodeHash) {
	for _, m := range c.members {
		row := control.NodeHash{ID: uint64(m.ID), Name: m.Name, Index: uint64(c.index), State: m.Why}
		if m.Hash != "" {
			row.Hash, row.Rows, row.Seconds, row.State = m.Hash, &m.Rows, &m.Seconds, string(Equal)
		}
		if differing, _ := c.faultsOf(m); differing != nil {
			row.State = string(Differs)
			if names := c.namesOf(differing); names != nil && len(c.databases) > 1 {
				row.State += ": " + survey.List(names)
			}
			if m.Why != "" {
				row.State += "; " + m.Why
			}
		}
		rows = append(rows, row)
	}
	return rows
}
