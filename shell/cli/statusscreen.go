package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// These limits keep the status on one screen. That of healings applies to each node.
const maxWarnings, maxHealings = 10, 3

func printSurvey(w io.Writer, s control.Survey) error {
	state := "degraded"
	if s.Well {
		state = "healthy"
	} else if s.Tolerates < 0 {
		state = "unavailable"
	}
	fmt.Fprintf(w, "The cluster is %s. %s\n\n", state, tolerance(s))
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "id\tname\taddress\trole\tready\tversion\tlag\tfree disk\tcertificate until")
	for _, n := range s.Nodes {
		printNode(table, n)
	}
	archive, comparison := describeArchive(s), s.Comparison.Text
	if s.Comparison.Result != "" {
		comparison += fmt.Sprintf(", %v ago", wholeSeconds(s.Comparison.Age))
	}
	fmt.Fprintf(table, "\ncluster\t%s, as %s sees it\ndatabases\t%d\nexecution version\t%d\narchive\t%s\nlast comparison\t%s\n",
		repl.Visible(s.Cluster), repl.Visible(s.Asked), s.Databases, s.Execution, archive, repl.Visible(comparison))
	if err := table.Flush(); err != nil {
		return err
	}
	for _, n := range s.Nodes {
		printHealings(w, n)
		for _, advice := range n.Advice {
			fmt.Fprintf(w, "\nadvice: %s\n", repl.Visible(advice))
		}
		for _, write := range n.LongWrites {
			fmt.Fprintf(w, "\nlong write in %s, whose other writers wait: %s; `rsqld cancel %s` ends it\n",
				repl.Visible(write.Database), write.Progress(), repl.Visible(write.Session))
		}
	}
	for _, warning := range s.Warnings[:min(len(s.Warnings), maxWarnings)] {
		if warning.Node != "" {
			warning.Text = warning.Node + ": " + warning.Text
		}
		fmt.Fprintf(w, "\nwarning: %s\n remedy: %s\n", repl.Visible(warning.Text), repl.Visible(warning.Remedy))
	}
	if more := len(s.Warnings) - maxWarnings; more > 0 {
		fmt.Fprintf(w, "\nfurther warnings: %d; --json shows all\n", more)
	}
	return nil
}

func describeArchive(s control.Survey) string {
	switch {
	case s.Archive != nil && (s.Archive.Error != "" || s.Archive.Missing > 0 && !s.Archive.Accepted):
		return "see the warnings"
	case s.Archive != nil && s.Archive.Unconfirmed:
		return "not confirmed yet: the leader is checking it, or writing a snapshot"
	case s.Archive != nil && s.Archive.Missing > 0:
		return fmt.Sprintf("has an acknowledged gap, and the later writes that are older than %v",
			wholeSeconds(s.Archive.Age))
	case s.Archive != nil:
		return fmt.Sprintf("has all writes that are older than %v", wholeSeconds(s.Archive.Age))
	case !slices.ContainsFunc(s.Nodes, func(n control.SurveyedNode) bool { return n.Role == "leader" }):
		return "unknown without a leader"
	}
	return "not configured on the leader"
}

func printHealings(w io.Writer, n control.SurveyedNode) {
	earlier := max(len(n.Healings)-maxHealings, 0)
	if earlier > 0 {
		fmt.Fprintf(w, "\nearlier repairs of %s: %d; --json shows all\n", repl.Visible(n.Name), earlier)
	}
	for _, h := range n.Healings[earlier:] {
		text := fmt.Sprintf("%s: %s at %s (%s: %s)", n.Name, h.Database, h.Time.Format(time.RFC3339), h.Kind, h.Reason)
		if h.Acknowledged {
			text += "; it had acknowledged writes with other results"
		}
		fmt.Fprintf(w, "\n repaired: %s\n", repl.Visible(text))
	}
}

func tolerance(s control.Survey) string {
	switch {
	case s.Tolerates < 0:
		return "No majority of its voters is ready."
	case s.Tolerates == 0:
		return "It tolerates no failure of a voter."
	case s.Tolerates == 1:
		return "It tolerates the failure of 1 voter."
	}
	return fmt.Sprintf("It tolerates the failure of %d voters.", s.Tolerates)
}

// printNode writes the row of a node. A value that the node has not reported is a dash.
func printNode(w io.Writer, n control.SurveyedNode) {
	ready, lag, free, certificate := "no", "-", "-", "-"
	if n.Ready {
		ready = "yes"
	}
	if n.Role != control.Unreachable {
		lag = fmt.Sprint(n.Lag)
	}
	if n.Free >= 1<<30 {
		free = fmt.Sprintf("%.1f GiB", float64(n.Free)/(1<<30))
	} else if n.Free > 0 {
		free = fmt.Sprintf("%d MiB", n.Free>>20)
	}
	if !n.Certificate.IsZero() {
		certificate = n.Certificate.UTC().Format(time.DateOnly)
	}
	fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", n.ID, repl.Visible(n.Name), repl.Visible(n.Address), repl.Visible(n.Role), ready,
		repl.Visible(cmp.Or(n.Version, "-")), lag, free, certificate)
}

// wholeSeconds rounds a number of seconds up.
func wholeSeconds(seconds float64) time.Duration {
	return time.Duration(max(seconds, 0)+1) * time.Second
}
