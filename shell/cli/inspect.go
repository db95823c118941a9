package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

func inspectCommand() command {
	return command{
		name: "inspect", args: "DIR", most: 1, summary: "check the log and the databases of a stopped node",
		define: func(flags *pflag.FlagSet) action {
			accept := flags.Bool("accept-loss", false, "repair a damaged log by giving up the missing entries")
			yes := flags.Bool("yes", false, "with --accept-loss: do not ask")
			return func(_ context.Context, e *Environment, args []string) error {
				switch {
				case len(args) == 0:
					return usageError("no directory given; usage: rsqld inspect DIR, with the --data directory of a stopped node")
				case *yes && !*accept:
					return usageError("--yes requires --accept-loss")
				}
				return e.inspect(args[0], *accept, *yes)
			}
		},
	}
}

// inspect prints the content of the log and the databases. If one of them is damaged, the exit code is 1, unless accept is set.
func (e *Environment) inspect(dir string, accept, yes bool) error {
	i, err := offline.Inspect(dir)
	if err != nil {
		return err
	}
	if err := printInspection(e.Stdout, &i); err != nil {
		return err
	}
	databases, err := offline.InspectDatabases(dir)
	if err != nil {
		return err
	}
	uneven := databases.Uneven(&i)
	if err := printDatabases(e.Stdout, &databases, uneven); err != nil {
		return err
	}
	if accept {
		return e.acceptLoss(dir, yes)
	}
	if i.Damage != nil || databases.Damage != nil || uneven != nil {
		return &exit{code: exitFailed}
	}
	return nil
}

// acceptLoss asks the user and removes the damaged part of the log.
func (e *Environment) acceptLoss(dir string, yes bool) error {
	if !yes {
		if !e.StdinTerminal {
			return usageError("--accept-loss cannot be undone: make a copy of %s, and add --yes", dir)
		}
		fmt.Fprintf(e.Stdout, "\nAfter this, the node has lost entries that it acknowledged. In a cluster with other voters this can\n"+
			"revert acknowledged writes: add a new node and remove this one instead. This cannot be undone.\n")
		if err := e.requireYes(); err != nil {
			return err
		}
	}
	done, err := offline.AcceptLoss(dir)
	switch {
	case err != nil:
		return err
	case done.Last == (raft.EntryID{}) && done.Damage == nil:
		fmt.Fprintln(e.Stdout, "\nNothing is missing, and nothing was changed.")
	case done.Lost == (raft.EntryID{}):
		fmt.Fprintf(e.Stdout, "\nThe log now contains the entries %d to %d. No entry is known to be lost.\n",
			done.Base.Index+1, done.Last.Index)
	default:
		fmt.Fprintf(e.Stdout, "\nThe log now contains the entries %d to %d. The entries after them are lost, up to entry %d.\n",
			done.Base.Index+1, done.Last.Index, done.Lost.Index)
	}
	return nil
}

func printInspection(w io.Writer, i *wal.Inspection) error {
	fmt.Fprintf(w, "log of node %d, cluster %x\n\n", i.Node, i.Cluster)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SEGMENT\tENTRIES\tRECORDS\tBYTES\tSTATE")
	for _, s := range i.Segments {
		state := "complete"
		switch {
		case s.Dead:
			state = "no longer needed"
		case s.Err != nil:
			state = s.Err.Error()
		case i.Damage != nil && i.Damage.Segment == s.Name:
			state = "damaged"
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%s\n", s.Name, indexes(s.First, s.Last), s.Records, s.Bytes, state)
	}
	fmt.Fprintln(table)
	for _, p := range i.Parts {
		terms := make([]string, len(p.Terms))
		for k, run := range p.Terms {
			terms[k] = fmt.Sprintf("%d from %d on", run.Term, run.First)
		}
		fmt.Fprintf(table, "entries\t%s\n", indexes(p.Base.Index+1, p.Last.Index))
		fmt.Fprintf(table, "terms\t%s\n", strings.Join(terms, ", "))
	}
	fmt.Fprintf(table, "hard state\t%s\n", hardState(i.HardState))
	if i.HardState.Acked != (raft.EntryID{}) {
		fmt.Fprintf(table, "acknowledged\tup to %d in term %d; the node cannot lead before it has this entry again\n",
			i.HardState.Acked.Index, i.HardState.Acked.Term)
	}
	if i.Configuration.Index != 0 {
		fmt.Fprintf(table, "members\t%v, by entry %d\n", i.Configuration.Configuration, i.Configuration.Index)
	}
	fmt.Fprintf(table, "torn\t%d bytes\n", i.TornBytes)
	fmt.Fprintf(table, "damage\t%s\n", damageLine(i))
	if err := table.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", outcome(i))
	return err
}

func printDatabases(w io.Writer, d *offline.Databases, uneven error) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if len(d.Files) > 0 {
		fmt.Fprintln(table, "\nDATABASE\tID\tLAST ENTRY\tBYTES\tSTATE")
	}
	for _, f := range d.Files {
		last, state := fmt.Sprint(f.Applied), "readable"
		if f.Err != nil {
			last, state = "unknown", f.Err.Error()
		}
		fmt.Fprintf(table, "%s\t%d\t%s\t%d\t%s\n", f.Name, f.ID, last, f.Bytes, state)
	}
	switch {
	case d.Damage != nil && len(d.Files) > 1 && d.Files[0].Err == nil && slices.ContainsFunc(d.Files, func(f offline.File) bool { return f.Err != nil }):
		fmt.Fprintf(table, "\nSome databases cannot be used:\n%v\nThe node starts with the others. It repairs these from its log or from another node; "+
			"if it cannot, restore or drop them.\n", d.Damage)
	case d.Damage != nil:
		fmt.Fprintf(table, "\nThe databases cannot be used: %v\nIn a cluster, add a new node, and then remove this one. "+
			"Otherwise see `rsqld recover`, or restore an archive or backups.\n", d.Damage)
	case uneven != nil:
		fmt.Fprintf(table, "\nThe node cannot continue without other nodes: %v.\n", uneven)
	default:
		fmt.Fprintf(table, "\nNo database is damaged. Applied entries: %s.\n", appliedLine(d.Applied, d.Newest))
	}
	return table.Flush()
}

func indexes(first, last raft.Index) string {
	if first == 0 || last < first {
		return "none"
	}
	return fmt.Sprintf("%d to %d", first, last)
}

func hardState(h raft.HardState) string {
	if h.Vote == 0 {
		return fmt.Sprintf("term %d, no vote", h.Term)
	}
	return fmt.Sprintf("term %d, vote for %d", h.Term, h.Vote)
}

func damageLine(i *wal.Inspection) string {
	if i.Damage == nil {
		return "none"
	}
	return i.Damage.Error()
}

// outcome describes what happens when the node starts.
func outcome(i *wal.Inspection) string {
	switch {
	case i.Damage == nil && i.TornBytes > 0:
		return "The start removes the last write, which is incomplete and was not acknowledged."
	case i.Damage == nil:
		return "The start uses this log."
	case i.EndUnknown != nil:
		return fmt.Sprintf("The start fails: %v. Add a new node, and then remove this one (`rsqld remove %d`);\n"+
			"if no other node is left, restore a backup, or see --accept-loss.", i.EndUnknown, i.Node)
	}
	with := fmt.Sprintf("The start repairs the log without loss if the database has applied entry %d. Otherwise ",
		i.Needed.Index)
	if i.OnlyVoter() {
		return with + "the start\nfails, because this node is the only voter: restore a backup, or see --accept-loss."
	}
	return with + "the other\nvoters send the missing entries. This node cannot lead until then."
}
