package offline

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/quorum"
)

// Choice is the input of a recovery: a log and a database, which may come from two copies.
//
// The log is the most advanced one, by the term of its newest entry and then by its index, as voters compare candidates
// (paper §5.4.1). It contains every committed entry of the other logs: the leader of a later term had them all, and two logs
// that share an entry are equal up to it (Log Matching). Any correct database that has applied an entry of this log reaches
// the same rows by applying the rest.
type Choice struct {
	// Copy has the log. Its node is the survivor.
	Copy
	// Rows is the copy whose database replaces that of the survivor, nil if the survivor keeps its own.
	Rows *Copy
	// Donors contains for damaged named databases of the survivor the copy whose file replaces each. It is empty if Rows is set.
	Donors map[model.DatabaseID]*Copy
	// Skip is an entry that no node can execute. The recovered cluster skips it. Zero is none.
	Skip raft.Index

	// copies are all that Choose has compared.
	copies []Copy
}

// Choose returns the copy with the most advanced log. If every choice loses entries or rows of a copy, it returns an
// error that describes the alternatives. The caller decides by omitting copies.
func Choose(copies []Copy) (Choice, error) {
	if err := checkRelated(copies); err != nil {
		return Choice{}, err
	}
	var best Choice
	var useless []error
	for i := range copies {
		c := Choice{Copy: copies[i], Rows: copies[i].donor(copies), copies: copies}
		switch why := c.unusable(); {
		case why != nil:
			useless = append(useless, fmt.Errorf("%s: %w", c.Dir, why))
		case best.Node == 0 || c.compare(&best) > 0:
			best = c
		}
	}
	if best.Node == 0 {
		return best, fmt.Errorf("no copy can be recovered from: %w", errors.Join(useless...))
	}
	best.findDonors()
	for i := range copies {
		if err := best.loses(&copies[i]); err != nil {
			return best, err
		}
	}
	return best, nil
}

// checkRelated returns an error if the copies cannot be compared.
func checkRelated(copies []Copy) error {
	for i, c := range copies {
		for _, other := range copies[:i] {
			switch {
			case c.Cluster != other.Cluster:
				return fmt.Errorf("%s belongs to cluster %x and %s to cluster %x", c.Dir, c.Cluster, other.Dir, other.Cluster)
			case c.Epoch.Number == other.Epoch.Number && c.Epoch != other.Epoch:
				return fmt.Errorf("%s and %s were recovered apart (epochs %v and %v): "+
					"they are now two clusters; give only the directories of the one to keep",
					other.Dir, c.Dir, other.Epoch, c.Epoch)
			case c.Node == other.Node:
				return fmt.Errorf("%s and %s both belong to node %d: the first has entries up to %d (term %d), the second up to %d (term %d); "+
					"give only the directory that the node used last", other.Dir, c.Dir, c.Node,
					other.Reached.Index, other.Reached.Term, c.Reached.Index, c.Reached.Term)
			}
		}
	}
	return nil
}

// rowsError returns why the database of the copy should be replaced, or nil if it is correct.
func (c *Copy) rowsError() error { return cmp.Or(c.BadRows, c.Quarantined, damageOf(c.Damaged)) }

// donor returns the copy whose database may replace that of c: the most advanced correct one whose files have all
// applied an entry of c's log. It returns nil if there is none, or if the databases of c are correct and as advanced.
// They do not suffice otherwise, because c may be unable to execute a write that the other node has acknowledged.
func (c *Copy) donor(copies []Copy) (donor *Copy) {
	if c.Unusable != nil || c.Last != c.log.Last {
		return nil
	}
	var q datadir.Quarantine
	quarantined := errors.As(c.Quarantined, &q)
	sound := q.Donors(c.voters())
	for i := range copies {
		d := &copies[i]
		switch {
		case d.Node == c.Node || d.Epoch != c.Epoch || d.rowsError() != nil || !holds(c.held(), d.Applied) || !holds(c.held(), newer(d.Applied, d.Newest)):
		case c.rowsError() == nil && d.Applied.Index <= c.Applied.Index:
		case quarantined && !slices.Contains(sound, d.Node):
		case donor == nil || cmp.Or(cmp.Compare(d.Applied.Index, donor.Applied.Index), cmp.Compare(donor.Node, d.Node)) > 0:
			donor = d
		}
	}
	return donor
}

// findDonors sets c.Donors. The most advanced file of each database needs the fewest entries of the log.
func (c *Choice) findDonors() {
	if c.Rows != nil || c.Quarantined != nil {
		return
	}
	c.Donors = make(map[model.DatabaseID]*Copy)
	for _, damaged := range c.Damaged {
		for i := range c.copies {
			d, best := &c.copies[i], c.Donors[damaged.ID]
			hasIt := slices.ContainsFunc(d.named, func(f File) bool { return f.ID == damaged.ID && f.Err == nil })
			fits := d.Epoch == c.Epoch && d.Quarantined == nil && holds(c.held(), newer(d.Applied, d.Newest))
			if hasIt && fits && (best == nil || d.Applied.Index > best.Applied.Index) {
				c.Donors[damaged.ID] = d
			}
		}
	}
}

// unusable returns why the choice cannot be recovered, or nil if it can.
func (c *Choice) unusable() error {
	if c.Rows != nil {
		return c.Unusable
	}
	return c.Copy.unusable()
}

// unusable returns why the copy cannot be recovered with its own database, or nil if it can.
func (c *Copy) unusable() error { return cmp.Or(c.Unusable, c.BadRows) }

// compare returns a positive number if c is the better choice.
func (c *Choice) compare(other *Choice) int {
	return cmp.Or(
		cmp.Compare(c.Epoch.Number, other.Epoch.Number),
		c.Last.Compare(other.Last),
		truth(c.rowsError() == nil, other.rowsError() == nil),
		truth(!c.LacksLog, !other.LacksLog),
		truth(c.HasKey, other.HasKey),
		truth(c.Part() == "voter", other.Part() == "voter"),
		c.Applied.Compare(other.Applied),
		cmp.Compare(other.Node, c.Node),
	)
}

func truth(a, b bool) int {
	number := map[bool]int{true: 1}
	return number[a] - number[b]
}

// loses returns an error if a recovery from c discards data of another copy that the user has not chosen to discard.
func (c *Choice) loses(other *Copy) error {
	if other.Epoch.Number < c.Epoch.Number || other.Node == c.Node {
		return nil // an earlier recovery has discarded it
	}
	why := other.unusable()
	switch {
	case other.Epoch.Number > c.Epoch.Number:
		return fmt.Errorf("%s has a later epoch than %s and cannot be used: %w; to discard it, give only the other directories",
			other.Dir, c.Dir, why)
	case other.Reached.Compare(c.Last) > 0:
		return fmt.Errorf("%s had entries up to %d (term %d) and cannot be used: %w; %s is the best of the others and ends with entry %d "+
			"(term %d): to discard the entries after it, give only the other directories",
			other.Dir, other.Reached.Index, other.Reached.Term, why, c.Dir, c.Last.Index, c.Last.Term)
	case c.rowsError() != nil && c.Rows == nil && !c.isMended() && why == nil && other.rowsError() == nil:
		missing := c.Missing(other)
		return fmt.Errorf("%s has the most advanced log, but its database is not reliable (%w), and that of %s cannot replace it: "+
			"it is unknown which of the two is correct, or the log begins too late. Give one directory only: %[1]s to keep all entries "+
			"and its rows, or %[3]s to lose entries %[4]d to %[5]d", c.Dir, c.rowsError(), other.Dir, missing.First, missing.Last)
	}
	return nil
}

// isMended reports whether c.Donors replace all that is wrong with the survivor.
func (c *Choice) isMended() bool { return c.Quarantined == nil && len(c.Donors) == len(c.Damaged) }

// abandoned returns the IDs of the damaged databases that no other copy replaces.
func (c *Choice) abandoned() (ids []uint64) {
	for _, f := range c.Damaged {
		if c.Rows == nil && c.Donors[f.ID] == nil {
			ids = append(ids, uint64(f.ID))
		}
	}
	return ids
}

// IsDone reports whether a recovery would repeat the last one, after which the node has not run.
func (c *Choice) IsDone() bool {
	isSame := c.Rows == nil && len(c.Donors) == 0 && slices.Equal(c.abandoned(), c.self.Jump.Without)
	return !c.self.Jump.IsZero() && !c.Begun && c.Quarantined == nil && c.BadRows == nil && c.Unusable == nil && isSame
}

// voters returns all voters of the newest configuration of a copy, sorted.
func (c *Copy) voters() []raft.ID {
	configuration := c.Configuration.Configuration
	all := slices.Concat(configuration.Voters, configuration.Outgoing)
	slices.Sort(all)
	return slices.Compact(all)
}

// Voters describes for which voters there are copies.
type Voters struct {
	// Present are the voters whose last entry is known from a copy. Absent are the others.
	Present, Absent []raft.ID
	// Majority reports whether the present voters are a quorum. Able reports whether those whose nodes can start are a
	// quorum: they elect a leader without a recovery.
	Majority, Able bool
	// Complete reports whether the absent voters are too few to have acknowledged a write without a present one. The
	// most advanced log then has every acknowledged write, provided that each copy is the last state of its node.
	Complete bool
}

// Voters returns which voters of c's configuration have copies.
func (c *Choice) Voters(copies []Copy) Voters {
	var v Voters
	var able []raft.ID
	for _, id := range c.voters() {
		i := slices.IndexFunc(copies, func(o Copy) bool { return o.Node == id && o.Epoch == c.Epoch && !o.EndUnknown })
		if i < 0 {
			v.Absent = append(v.Absent, id)
			continue
		}
		v.Present = append(v.Present, id)
		if copies[i].unusable() == nil {
			able = append(able, id)
		}
	}
	voters := quorum.Joint[raft.ID]{Incoming: c.Configuration.Configuration.Voters, Outgoing: c.Configuration.Configuration.Outgoing}
	v.Majority = voters.Tally(granted(v.Present)) == quorum.Won
	v.Able = voters.Tally(granted(able)) == quorum.Won
	// Either half of a joint configuration may have committed entries alone: the outgoing voters before the joint configuration
	// was committed, the incoming ones after they left it.
	v.Complete = voters.Incoming.Tally(granted(v.Absent)) != quorum.Won &&
		(len(voters.Outgoing) == 0 || voters.Outgoing.Tally(granted(v.Absent)) != quorum.Won)
	return v
}

// granted returns the answers of an election in which these voters grant their votes and all others refuse.
func granted(ids []raft.ID) func(raft.ID) quorum.Answer {
	return func(id raft.ID) quorum.Answer {
		if slices.Contains(ids, id) {
			return quorum.Granted
		}
		return quorum.Refused
	}
}

// Missing returns the entries of c's log that another copy does not have.
func (c *Copy) Missing(other *Copy) raft.Range {
	return raft.Range{First: common(c.held(), other.held()) + 1, Last: c.Last.Index}
}

// held returns the log as the node uses it after its start: if the log does not continue the database, it begins after
// it.
func (c *Copy) held() raft.Log {
	if c.Last != c.log.Last {
		return raft.Log{Base: c.Last, Last: c.Last}
	}
	return c.log
}

// holds reports whether an entry is in a log, or is the one before it.
func holds(log raft.Log, id raft.EntryID) bool {
	return log.Base.Index <= id.Index && id.Index <= log.Last.Index && log.TermAt(id.Index) == id.Term
}

// common returns the index of the newest entry up to which two logs are equal. Compacted entries were committed and are
// therefore equal.
func common(a, b raft.Log) raft.Index {
	index := min(a.Last.Index, b.Last.Index)
	for index > a.Base.Index && index > b.Base.Index && a.TermAt(index) != b.TermAt(index) {
		index = max(runFirst(a, index), runFirst(b, index)) - 1
	}
	return index
}

// runFirst returns the first index of the run of equal terms that contains an index.
func runFirst(log raft.Log, index raft.Index) raft.Index {
	first := log.Base.Index + 1
	for _, run := range log.Runs {
		if run.First <= index {
			first = run.First
		}
	}
	return first
}

// Describe lists members with the names and addresses that the copy contains.
func (c *Copy) Describe(ids []raft.ID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = fmt.Sprintf("node %d", id)
		for _, m := range c.Members {
			if m.ID == id {
				names[i] += strings.Replace(fmt.Sprintf(" (%s, %s)", m.Name, m.Address), "(, ", "(", 1)
			}
		}
	}
	return strings.Join(names, ", ")
}
