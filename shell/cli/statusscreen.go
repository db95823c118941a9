package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/rsqld/rsqld/shell/repl"
)

// survey contains the parts of the answer to the verb survey that the screen of status shows.
type survey struct {
	Cluster, Asked       string
	Well                 bool
	Tolerates            int
	Execution, Databases int
	Nodes                []surveyedNode
	Archive              *struct {
		Age float64 `json:"age_seconds"`
	}
	Comparison struct {
		Age          float64 `json:"age_seconds"`
		Result, Text string
	}
	Warnings []struct{ Node, Text, Remedy string }
}

type surveyedNode struct {
	ID, Lag                      uint64
	Name, Address, Role, Version string
	Ready                        bool
	Free                         uint64    `json:"free_bytes"`
	Certificate                  time.Time `json:"certificate_expires"`
}

// maxWarnings keeps the status on one screen.
const maxWarnings = 10

func (s survey) print(w io.Writer) error {
	state := "degraded"
	if s.Well {
		state = "well"
	}
	fmt.Fprintf(w, "The cluster is %s. %s\n\n", state, s.tolerance())
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "id\tname\taddress\trole\tready\tversion\tlag\tfree disk\tcertificate until")
	for _, n := range s.Nodes {
		n.print(table)
	}
	archive, comparison := "none at the leader", s.Comparison.Text
	if s.Archive != nil {
		archive = fmt.Sprintf("has all writes that are older than %v", wholeSeconds(s.Archive.Age))
	} else if !slices.ContainsFunc(s.Nodes, func(n surveyedNode) bool { return n.Role == "leader" }) {
		archive = "unknown without a leader"
	}
	if s.Comparison.Result != "" {
		comparison += fmt.Sprintf(", %v ago", wholeSeconds(s.Comparison.Age))
	}
	fmt.Fprintf(table, "\ncluster\t%s, as %s sees it\ndatabases\t%d\nexecution version\t%d\narchive\t%s\nlast comparison\t%s\n",
		repl.Visible(s.Cluster), repl.Visible(s.Asked), s.Databases, s.Execution, archive, repl.Visible(comparison))
	if err := table.Flush(); err != nil {
		return err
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

func (s survey) tolerance() string {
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

// print writes the row of a node. A value that the node has not reported is a dash.
func (n surveyedNode) print(w io.Writer) {
	ready, lag, free, certificate := "no", "-", "-", "-"
	if n.Ready {
		ready = "yes"
	}
	if n.Role != "unreachable" {
		lag = fmt.Sprint(n.Lag)
	}
	if n.Free > 0 {
		free = fmt.Sprintf("%.1f GiB", float64(n.Free)/(1<<30))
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
