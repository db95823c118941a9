package repl

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// A value with one long line and many short ones is not padded beyond the limit. A smaller one remains a table.
func TestPaddingIsBounded(t *testing.T) {
	for lines, isTable := range map[int]bool{10: true, 700: false} {
		var out strings.Builder
		shell := newShell(t, Options{Client: newCluster(t), Stdout: &out, Stderr: &out, Mode: "box"})
		err := runScript(t, shell, fmt.Sprintf("select printf('%%.*c', 100000, 'x') || "+
			"replace(printf('%%.*c', %d, 'y'), 'y', char(10) || 'line');", lines))
		got := out.String()
		if err != nil || len(got) > DefaultMaxBytes || strings.Count(got, "line") != lines ||
			strings.Contains(got, " = xxx") == isTable {
			t.Errorf("%d lines are printed as %d bytes that begin with %.20q: %v", lines, len(got), got, err)
		}
	}
}

// A script that reads itself ends at the depth of sqlite3, and the next script may go as deep again.
func TestReadIsBounded(t *testing.T) {
	dir := t.TempDir()
	read := fmt.Sprintf(".read '%s'\n", filepath.Join(dir, "self.sql"))
	writeFile(t, dir, "self.sql", ".print level\n"+read)
	var out, said strings.Builder
	shell := newShell(t, Options{Client: newFake(), Stdout: &out, Stderr: &said})
	for run := 1; run <= 2; run++ {
		err := runScript(t, shell, read)
		if exitCode(err) != ExitFailed || strings.Count(out.String(), "level") != 25*run ||
			strings.Count(said.String(), "a script that reads itself") != run {
			t.Errorf("run %d: %v after %d levels: %s", run, err, strings.Count(out.String(), "level"), &said)
		}
	}
}

// A dump to standard output steers no terminal, also while results go to a file. A pipe gets its bytes.
func TestDumpToTerminal(t *testing.T) {
	const stored = "\x1b]0;title\a"
	for _, isTerminal := range []bool{true, false} {
		x := &exporter{pieces: [][]any{{[]byte("INSERT INTO t VALUES('" + stored + "');\n")}}}
		script := fmt.Sprintf(".output '%s'\n.dump --to -", filepath.Join(t.TempDir(), "results"))
		out, told, err := exportShell(t, x, Options{Terminal: isTerminal}, script)
		if err != nil || !strings.Contains(out, "title") || strings.Contains(out, stored) == isTerminal {
			t.Errorf("on a terminal: %t: %q, %v, %s", isTerminal, out, err, told)
		}
	}
}
