package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
)

const referencePage = "../../docs/reference.md"

const referenceHead = `# Reference

<!-- Generated from the program: go test ./shell/cli -run TestReference -rewrite -->

[Commands](#commands), [flags](#flags), [variables](#variables), [settings](#settings), [commands of the shell](#commands-of-the-shell)
and [metrics](#metrics). [Limits](limits.md#sizes) defines the units of sizes.
`

const otherVariables = `
| other variables | purpose |
|---|---|
| ´RSQLD_TOKEN´ of ´start´ | the join token of a node with ´--join´ that has no other one and no secret. Clients ignore a join token in it |
| ´AWS_…´, ´HTTPS_PROXY´, ´SSL_CERT_FILE´ | the [storage of the archive](archive-storage.md) |
| ´RSQLD_FILES´, ´RSQLD_FILES_COMMAND´ | the databases of a [program that was written for SQLite](move.md#files) |
| ´RSQLD_URL´, ´RSQLD_DSN´ | where a program finds the cluster of [´rsqld demo´](tests.md). The [package for Node.js](node.md) reads the first |
| ´RSQLD_MODERNC_VERSION´ | the [version of modernc.org/sqlite](move.md#driver-versions) that such a program had |
| ´RSQLD_BUILTIN_FUNCTIONS´ | the functions of such a program that [rsqld's own replace](move.md#regexp), such as ´regexp´ |
| ´RSQLD_RECURSIVE_TRIGGERS´ | ´on´ makes the triggers of such a program recursive |
| ´GOMAXPROCS´, ´GOGC´, ´GOMEMLIMIT´ | [Go's runtime](contributing/internals.md#gos-runtime) |
| ´VISUAL´, ´EDITOR´, ´PAGER´, ´NO_COLOR´, ´TERM´ | the editor, the pager and the colours of the shell |
| ´XDG_CONFIG_HOME´ | on Linux, [logins](operations.md#log-in) are in ´rsqld/logins´ below it, by default below ´~/.config´ |
| ´XDG_STATE_HOME´ | the shell keeps its history in ´rsqld/history´ below it, by default below ´~/.local/state´ |
| ´TMPDIR´ | temporary files of restores, dumps and imports |
`

// connectionFlags are listed once for all commands that have --addr.
var connectionFlags = []string{"addr", "cred", "token", "login", "data"}

// isConnectionFlag reports whether a flag is one of these, and not only has the name of one.
func isConnectionFlag(f *pflag.Flag) bool {
	client, _ := healthCommand().flags()
	return slices.Contains(connectionFlags, f.Name) && f.Usage == client.Lookup(f.Name).Usage
}

// TestReference proves that the reference of the manual is what the program says. With -rewrite, it writes the page.
func TestReference(t *testing.T) {
	var page strings.Builder
	page.WriteString(referenceHead)
	writeCommands(&page)
	writeFlags(&page)
	writeVariables(&page)
	writeSettings(&page)
	writeDotCommands(t, &page)
	writeMetrics(t, &page)
	if flag.Lookup("rewrite").Value.String() == "true" { // the flag of package datadriven
		if err := os.WriteFile(referencePage, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	if string(stored) != page.String() {
		t.Error("docs/reference.md is stale: run go test ./shell/cli -run TestReference -rewrite")
	}
}

func writeRow(w io.Writer, cells ...string) {
	for _, cell := range cells {
		fmt.Fprintf(w, "| %s ", strings.ReplaceAll(cell, "|", `\|`))
	}
	fmt.Fprintln(w, "|")
}

func writeHead(w io.Writer, text string, columns ...string) {
	fmt.Fprintf(w, "\n%s\n\n", text)
	writeRow(w, columns...)
	fmt.Fprintln(w, strings.Repeat("|---", len(columns))+"|")
}

func quoted(text string) string { return "`" + strings.TrimSpace(text) + "`" }

func writeCommands(w io.Writer) {
	writeHead(w, "## Commands\n\nWithout a command, `rsqld` runs `start`. `rsqld FILE` runs `demo` with a copy of a SQLite file.",
		"command", "purpose")
	for _, c := range commands() {
		writeRow(w, quoted(c.name+" "+strings.Replace(c.args, "ACTION", cmp.Or(strings.Join(c.actions, "|"), "ACTION"), 1)), c.summary)
	}
	fmt.Fprint(w, "\n", exitCodes)
}

func writeFlags(w io.Writer) {
	client, _ := healthCommand().flags()
	writeHead(w, "## Flags\n\nCommands that connect to a cluster have these flags, with two exceptions:\n"+
		"`proxy` has only `--addr`, and `archive restore` creates a new cluster in the directory of `--data`.\n"+
		"The commands also take the address as an argument,\n"+
		"so write `./NAME` for a file whose name looks like an address.", "flag", "meaning")
	for _, name := range connectionFlags {
		writeFlag(w, client.Lookup(name))
	}
	for _, c := range commands() {
		flags, _ := c.flags()
		var rows strings.Builder
		flags.VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && !isConnectionFlag(f) {
				writeFlag(&rows, f)
			}
		})
		if rows.Len() > 0 {
			writeHead(w, "### rsqld "+c.name, "flag", "meaning")
			fmt.Fprint(w, rows.String())
		}
	}
}

func writeFlag(w io.Writer, f *pflag.Flag) {
	value, usage := pflag.UnquoteUsage(f)
	name := "--" + f.Name + " " + value
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	writeRow(w, quoted(name), usage)
}

func writeVariables(w io.Writer) {
	users := make(map[string][]string)
	for _, c := range commands() {
		flags, _ := c.flags()
		flags.VisitAll(func(f *pflag.Flag) {
			if name, has := variableOf(f); has && !f.Hidden {
				users[name] = append(users[name], c.name)
			}
		})
	}
	writeHead(w, "## Variables\n\nEach variable sets the flag of its name. The command line has precedence over the environment, and the\n"+
		"environment over the file of `--config`, which has lines such as `memory = 2GiB  # a comment`. A value in\n"+
		"quotation marks keeps its `#`.", "variables", "commands")
	variables := make(map[string][]string)
	for _, name := range slices.Sorted(maps.Keys(users)) {
		list := strings.Join(users[name], ", ")
		variables[list] = append(variables[list], quoted(name))
	}
	for _, list := range slices.Sorted(maps.Keys(variables)) {
		writeRow(w, strings.Join(variables[list], ", "), list)
	}
	fmt.Fprint(w, strings.ReplaceAll(otherVariables, "´", "`"))
}

func writeSettings(w io.Writer) {
	writeHead(w, "## Settings\n\nSettings are the same on every node. `rsqld set NAME=VALUE …` changes them, an empty value restores the\n"+
		"default, and `.status` in the shell shows them.\n"+
		"A duration is written like `500ms`, `10m` or `24h`, or in whole days, like `7d`.",
		"setting", "default", "values", "meaning")
	for _, s := range db.DescribeSettings() {
		writeRow(w, quoted(s.Name), cmp.Or(s.Default, "empty"), s.Values, s.Meaning)
	}
}

func writeDotCommands(t *testing.T, w io.Writer) {
	writeHead(w, "## Commands of the shell\n\nThe shell of `rsqld demo` also has [`.demo`](how-it-works.md).", "command", "purpose")
	help := func(command string) string {
		world := newWorld("sql", "-c", ".help "+command)
		if code := world.run(); code != 0 {
			t.Fatalf(".help %s exits with %d: %s", command, code, world.err.String())
		}
		return world.out.String()
	}
	list, _, _ := strings.Cut(help(""), "\n\n")
	for line := range strings.Lines(list) {
		synopsis, text, _ := strings.Cut(help(strings.Fields(line)[0]), "\n")
		if summary, _, _ := strings.Cut(text, ";"); strings.HasPrefix(synopsis, ".import ") {
			text = summary + ", see [its options](import.md#options)"
		}
		writeRow(w, quoted(synopsis), strings.Join(strings.Fields(text), " "))
	}
}

// referenceNode returns a new node that has all metrics.
func referenceNode(t *testing.T) *db.Node {
	node, err := db.Open(t.Context(), db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Archive: archive.Directory(t.TempDir())})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return node
}

func writeMetrics(t *testing.T, w io.Writer) {
	writeHead(w, "## Metrics\n\n[Monitoring](metrics.md) explains how to collect them.", "metric", "kind", "description")
	kinds := []string{"counter", "gauge", "histogram"} // in the order of their constants
	for _, f := range referenceNode(t).Metrics() {
		name := f.Name
		if len(f.Labels) > 0 {
			name += "{" + strings.Join(f.Labels, ",") + "}"
		}
		writeRow(w, quoted(name), kinds[f.Kind], f.Help)
	}
}

// TestSettings proves that help lists the settings of a new cluster with their defaults, and the values that it accepts.
func TestSettings(t *testing.T) {
	listed := make(map[string]string)
	for _, s := range db.DescribeSettings() {
		if !s.OfDatabase {
			listed[s.Name] = s.Default
			checkValues(t, s)
		}
	}
	status := referenceNode(t).Status()
	for _, name := range []string{"sql.max_rows", "sql.max_steps", "sql.max_bytes"} {
		status.Settings[name] = "off" // their numbers do not bind long writes
	}
	if !maps.Equal(listed, status.Settings) {
		t.Errorf("help lists\n%v, want\n%v", listed, status.Settings)
	}
}

// checkValues proves that a setting accepts its words and its bounds, and no number beyond them.
func checkValues(t *testing.T, s db.SettingHelp) {
	accepts := func(value string) bool {
		// Open checks the settings before the address, and so starts no node.
		_, err := db.Open(t.Context(), db.Config{Data: t.TempDir(), Listen: "no address", Settings: map[string]string{s.Name: value}})
		return strings.Contains(fmt.Sprint(err), "--listen")
	}
	for part := range strings.SplitSeq(s.Values, ", ") {
		for i, bound := range strings.Split(strings.TrimSuffix(part, " or more"), " to ") {
			if !accepts(bound) {
				t.Errorf("%s refuses %s", s.Name, bound)
			}
			if n, err := strconv.Atoi(bound); err == nil && accepts(strconv.Itoa(n-1+2*i)) {
				t.Errorf("%s accepts values beyond %d", s.Name, n)
			}
		}
	}
}
