package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// maxCopies is the maximum number of data directories, which equals that of the members of a cluster.
const maxCopies = 64

func recoverCommand() command {
	return command{
		name: "recover", args: "DIR [DIR…]", most: maxCopies,
		summary: "recover a cluster that has lost its majority from the data directory of one node",
		define: func(flags *pflag.FlagSet) action {
			yes := flags.Bool("yes", false, "do not ask")
			skip := flags.Uint64("skip", 0, "skip the log `entry` with this index, which no node can execute (only as a last resort)")
			look := flags.Bool("look", false, "show the state of the directories and the most advanced one, and change nothing")
			return func(_ context.Context, e *Environment, args []string) error {
				switch {
				case len(args) == 0:
					return usageError("from which copy? usage: rsqld recover DIR [DIR…], with the --data directories of nodes that do not run")
				case *yes && *look:
					return usageError("--look changes nothing, so there is nothing to confirm with --yes: give one of them")
				}
				return e.recover(args, raft.Index(*skip), *yes, *look)
			}
		},
	}
}

// recover shows the state of the copies, chooses one, and recovers the cluster from it after a confirmation. skip is
// the index of an entry to skip, or 0.
func (e *Environment) recover(dirs []string, skip raft.Index, yes, look bool) error {
	copies := make([]offline.Copy, len(dirs))
	for i, dir := range dirs {
		if e.StderrTerminal {
			fmt.Fprintf(e.Stderr, "reading %s\n", dir)
		}
		var err error
		if copies[i], err = offline.Survey(dir); err != nil {
			return err
		}
	}
	if err := printCopies(e.Stdout, copies); err != nil {
		return err
	}
	c, err := offline.Choose(copies)
	if err != nil {
		return err
	}
	fmt.Fprintf(e.Stdout, "\nmost advanced: %s, whose log ends with entry %d of term %d\n", c.Dir, c.Last.Index, c.Last.Term)
	fmt.Fprint(e.Stdout, comparison(&c, copies), recoveryAdvice(&c, copies))
	if err := printArchiveAdvice(e.Stdout, &c); err != nil {
		return err
	}
	if skip != 0 {
		for i := range copies {
			if err := copies[i].Skips(skip); err != nil {
				return err
			}
		}
		c.Skip = skip
		fmt.Fprintf(e.Stdout, "entry %d is skipped: its changes are lost, and later entries that need them fail\n", skip)
	}
	if look || (skip == 0 && c.IsDone()) {
		return nil
	}
	if err := e.confirmRecovery(&c, yes); err != nil {
		return err
	}
	done, err := offline.Recover(c)
	if err != nil {
		return err
	}
	fmt.Fprintf(e.Stdout, "\nrecovered: node %d is the only member of the cluster, in epoch %v, with all entries up to %d\n",
		done.Node, done.Epoch, done.Kept)
	e.printNextSteps(done, c.Dir, c.Address)
	return nil
}

// printNextSteps tells how to continue with the only member of a cluster.
func (e *Environment) printNextSteps(done offline.Recovered, dir, address string) {
	if done.Credential != "" {
		fmt.Fprintf(e.Stdout, "%s is a new administrator's credential\n", done.Credential)
	}
	fmt.Fprintf(e.Stdout, "start it:       rsqld --data %s --listen %s\n", dir, address)
	fmt.Fprintln(e.Stdout, "                with its other flags, such as --archive and --join-secret")
	fmt.Fprintln(e.Stdout, "                in a drill on a copy: at another address, and without --archive")
	fmt.Fprintf(e.Stdout, "then add nodes: rsqld token, and rsqld --join %s with empty data directories\n", address)
}

// confirmRecovery asks the user to confirm the recovery, unless --yes was given.
func (e *Environment) confirmRecovery(c *offline.Choice, yes bool) error {
	if yes {
		return nil
	}
	if !e.StdinTerminal {
		return usageError("a recovery cannot be undone: keep a copy of %s, and give --yes as well (or --look to change nothing)", c.Dir)
	}
	fmt.Fprintf(e.Stdout, "\nAfter this, node %d is the whole cluster. Entries that only other nodes had are lost. The other nodes can only\n"+
		"join again as new nodes with empty directories. Ensure that no majority of them is running.\nThe recovery cannot be undone. ", c.Node)
	return e.requireYes()
}

// comparison describes which entries of the chosen log the other copies lack.
func comparison(c *offline.Choice, copies []offline.Copy) string {
	var b strings.Builder
	for i := range copies {
		other := &copies[i]
		missing := c.Missing(other)
		switch {
		case other.Node == c.Node:
		case other.Epoch.Number < c.Epoch.Number:
			fmt.Fprintf(&b, "%s has epoch %v, which precedes the recovery with epoch %v\n", other.Dir, other.Epoch, c.Epoch)
		case other.LacksLog:
			fmt.Fprintf(&b, "%s may have had more entries: it has no log\n", other.Dir)
		case other.EndUnknown:
			fmt.Fprintf(&b, "%s may have had more entries: %v\n", other.Dir, other.Unusable)
		case other.Unusable != nil:
			fmt.Fprintf(&b, "%s has no entries that are missing in this log\n", other.Dir)
		case missing.Len() == 0:
			fmt.Fprintf(&b, "%s has the same log\n", other.Dir)
		default:
			fmt.Fprintf(&b, "%s lacks %d entries of it, %s\n", other.Dir, missing.Len(), indexes(missing.First, missing.Last))
		}
	}
	return b.String()
}

// recoveryAdvice describes what a recovery from the chosen copy keeps and loses.
func recoveryAdvice(c *offline.Choice, copies []offline.Copy) string {
	var b strings.Builder
	v := c.Voters(copies)
	part := map[bool]string{true: "a majority", false: "no majority"}[v.Majority]
	fmt.Fprintf(&b, "the logs of %d of %d voters are known, %s: ", len(v.Present), len(v.Present)+len(v.Absent), part)
	if v.Complete {
		fmt.Fprintln(&b, "every acknowledged write is in this one,\nunless a directory is an older copy")
	} else {
		fmt.Fprintf(&b, "acknowledged writes may be missing if only these nodes had them:\n%s\n", c.Describe(v.Absent))
	}
	switch {
	case c.Begun:
		fmt.Fprintln(&b, "a recovery of it is incomplete: this command or the next start completes it")
	case c.LacksLog:
		fmt.Fprintf(&b, "it has no log, so writes after entry %d are lost: those that it had not executed,\n"+
			"and after a power failure those of the last seconds\n"+
			"if wal/ is a volume that is not mounted, mount it instead\n", c.Applied.Index)
	case c.IsDone():
		fmt.Fprintln(&b, "it is recovered already: start it; nothing is changed")
	case v.Able && len(v.Present)+len(v.Absent) == 1:
		fmt.Fprintln(&b, "it is the only voter: unless it is an older copy or its start fails, start it without a recovery")
	case v.Able:
		fmt.Fprintln(&b, "no recovery is needed: if these nodes are started, they elect a leader")
		if len(v.Absent) > 0 {
			fmt.Fprintln(&b, "(unless `rsqld status` then reports an entry that waits for a lost node)")
		}
	}
	if lost := c.Lost(); lost != "" {
		fmt.Fprintf(&b, "a recovery removes permanently: %s\n", lost)
	}
	fmt.Fprint(&b, rowsAdvice(c), keyAdvice(c))
	return b.String()
}

// printArchiveAdvice names the archive, which may have writes that the survivor has missed.
func printArchiveAdvice(w io.Writer, c *offline.Choice) error {
	if c.IsDone() {
		return nil
	}
	address, err := (&datadir.Dir{Path: c.Dir}).Archive()
	subject := "its archive"
	if err != nil { // advice must not prevent a recovery
		fmt.Fprintf(w, "the address of its archive is unknown: %v\n", err)
	}
	if address == "" {
		subject, address = "if the cluster has an archive, that", "ADDRESS"
	}
	_, err = fmt.Fprintf(w, "%s may have later writes, which a recovery abandons:\n"+
		"if `rsqld archive list %s` shows entries after %d, `rsqld archive restore %s --data DIR` keeps them;\n"+
		"otherwise `rsqld status` of the recovered cluster tells whether they were writes\n",
		subject, repl.Visible(address), c.Last.Index, repl.Visible(address))
	return err
}

// keyAdvice tells what to do if the survivor lacks the key of the authority.
func keyAdvice(c *offline.Choice) string {
	if c.HasKey {
		return ""
	}
	return "it has no tls/ca.key, which only voters have: to let other nodes join, copy that file from any voter's directory\n"
}

// rowsAdvice describes which database a recovery uses if the survivor's own is not reliable.
func rowsAdvice(c *offline.Choice) string {
	why := cmp.Or(c.BadRows, c.Quarantined)
	switch {
	case c.Rows == nil || why != nil:
	case len(c.Damaged) > 0:
		why = fmt.Errorf("database %s: %w", c.Damaged[0].Name, c.Damaged[0].Err)
	default:
		why = fmt.Errorf("its own has executed only the entries up to %d", c.Applied.Index)
	}
	switch {
	case why == nil:
		return damageAdvice(c)
	case c.Rows != nil:
		return fmt.Sprintf("its database is replaced by a copy of that of %s, to which the entries after %d are applied:\n%v\n",
			c.Rows.Dir, c.Rows.Applied.Index, why)
	}
	return fmt.Sprintf("its database may differ from those of the other nodes, and is used as it is:\n%v\n", why)
}

// damageAdvice describes what a recovery does with the damaged named databases of the survivor.
func damageAdvice(c *offline.Choice) string {
	var b strings.Builder
	for _, f := range c.Damaged {
		if donor := c.Donors[f.ID]; donor != nil {
			fmt.Fprintf(&b, "its database %s is damaged, and is replaced by a copy of that of %s\n", f.Name, donor.Dir)
		} else {
			fmt.Fprintf(&b, "its database %s is damaged: unless the log repairs it at the next start, it is missing until\n"+
				"you restore or drop it; if its files are on a volume that is not mounted, mount that first\n", f.Name)
		}
	}
	return b.String()
}

// appliedLine describes how far the databases of a node have executed its log.
func appliedLine(all, newest raft.EntryID) string {
	if newest.Index > all.Index {
		return fmt.Sprintf("%d in all databases, up to %d in some", all.Index, newest.Index)
	}
	return fmt.Sprint(all.Index)
}

func printCopies(w io.Writer, copies []offline.Copy) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for i := range copies {
		c := &copies[i]
		if i > 0 {
			fmt.Fprintln(table)
		}
		fmt.Fprintf(table, "directory\t%s\n", c.Dir)
		fmt.Fprintf(table, "cluster\t%x, epoch %v\n", c.Cluster, c.Epoch)
		fmt.Fprintf(table, "node\t%d, %s, %s, %s\n", c.Node, c.Name, c.Address, c.Part())
		fmt.Fprintf(table, "hard state\t%s\n", hardState(c.HardState))
		fmt.Fprintf(table, "entries\t%s, the newest of term %d\n", indexes(c.Base.Index+1, c.Last.Index), c.Last.Term)
		fmt.Fprintf(table, "applied\t%s\n", appliedLine(c.Applied, c.Newest))
		fmt.Fprintf(table, "members\t%v, by entry %d\n", c.Configuration.Configuration, c.Configuration.Index)
		for _, m := range c.Members {
			fmt.Fprintf(table, "\tnode %d, %s, %s\n", m.ID, m.Name, m.Address)
		}
		if c.Quarantined != nil {
			fmt.Fprintf(table, "quarantined\t%v\n", c.Quarantined)
		}
		if c.BadRows != nil {
			fmt.Fprintf(table, "database\t%v\n", c.BadRows)
		}
		for _, f := range c.Damaged {
			fmt.Fprintf(table, "damaged\tdatabase %s: %v\n", f.Name, f.Err)
		}
		if c.Unusable != nil {
			fmt.Fprintf(table, "log\t%v\n", c.Unusable)
		}
	}
	return table.Flush()
}
