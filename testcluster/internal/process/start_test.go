//go:build unix

package process

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

var (
	// pageStep matches a block of code, a sentence that tells the reader to pause or continue the first node, or a
	// command that runs the last program again with arguments.
	pageStep = regexp.MustCompile("(?s)```([a-z]+)\n(.*?)```|Press (Ctrl-Z) in the first|Type `(fg)` in the first" +
		"|\n    node city.mjs ([^\n]+)")
	// startsNode matches a block that keeps its terminal.
	startsNode = regexp.MustCompile(`^rsqld( --.*)?\n$`)
)

// firstPage executes a page for new users, and returns what its reader sees in the terminal that runs no node. It replaces
// only the ports. languages has the command for each kind of program that runs besides those in Go.
func firstPage(t *testing.T, page string, languages map[string]string) string {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	// The variables replace the default address of the commands.
	script := "set -eu\nexport RSQLD_LISTEN=127.0.0.1:4001 RSQLD_ADDR=127.0.0.1:4001\n"
	nodes, program := 0, ""
	run := func(command string) string {
		return "(cd '" + root + "/testcluster/clients/node'; " + command + ") <<'END'\n" + program + "END\n"
	}
	for _, found := range pageStep.FindAllStringSubmatch(readFile(t, filepath.Join(root, page)), -1) {
		switch language, code := found[1], found[2]; {
		case found[3] != "":
			script += "kill -STOP $first\n"
		case found[4] != "":
			script += "kill -CONT $first\n"
		case language == "sh" && startsNode.MatchString(code):
			// The reader continues when the node has printed its addresses, and a joining one has become a voter.
			nodes++
			log := "node" + strconv.Itoa(nodes) + ".log"
			script += "(unset RSQLD_TOKEN; exec " + strings.TrimSpace(code) + ") >" + log + " 2>&1 &\n: ${first:=$!}\n" +
				"until grep -qs 'listening on' " + log + "; do kill -0 $!; sleep 0.05; done\n" +
				"while rsqld nodes | grep -q learner; do sleep 0.05; done\n"
			if strings.Contains(code, "--archive") { // no moment before the first snapshot can be restored
				script += `until rsqld archive list "file://$PWD/archive" 2>&1 | grep -q '[0-9] to [0-9]'; do sleep 0.05; done` + "\n"
			}
		case language == "sh":
			script += code
		case language == "go":
			driver, body, _ := strings.Cut(code, "\n")
			script += "cat >city.go <<'END'\npackage main\nimport (\"database/sql\"; \"os\")\n" + driver + "\nfunc main() {" + body +
				"if err != nil { panic(err) }\n}\nEND\ngo -C '" + root + "' run \"$PWD/city.go\"\n"
		case languages[language] != "":
			program = code
			script += run(languages[language])
		case found[5] != "" && languages["js"] != "":
			script += run(languages["js"] + " - " + found[5])
		}
	}
	return runScript(t, dir, script)
}

// runScript executes commands of the manual with free ports, stops the nodes that they have started, and returns the output.
func runScript(t *testing.T, dir, script string) string {
	t.Helper()
	addresses := make(map[string]string)
	script = printedPort.ReplaceAllStringFunc(script, func(printed string) string {
		if addresses[printed] == "" {
			addresses[printed] = freeAddress(t)
		}
		return addresses[printed]
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-c", script)
	shell.Dir = dir
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(Binary)+":"+os.Getenv("PATH"))
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	out, failed := shell.CombinedOutput()
	if err := syscall.Kill(-shell.Process.Pid, syscall.SIGKILL); err != nil {
		t.Errorf("the nodes do not run at the end of the pages: %v", err)
	}
	if failed == nil {
		return string(out)
	}
	t.Errorf("%v\n%s", failed, harness.Tail(string(out), 40))
	logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range logs {
		log, err := os.ReadFile(name)
		t.Logf("--- %s, %v\n%s", name, err, harness.Tail(string(log), 20))
	}
	return string(out)
}

// expectCities proves that the last statement of a page has returned these rows.
func expectCities(t *testing.T, out string, rows ...string) {
	t.Helper()
	if want := "name,people\n" + strings.Join(rows, "\n") + "\n"; !strings.HasSuffix(out, want) {
		t.Errorf("the page does not end with\n%s\nbut prints\n%s", want, out)
	}
}

// TestReadme proves that the row of the README's Go program returns from the archive. `make clients` adds the others.
func TestReadme(t *testing.T) {
	t.Parallel()
	expectCities(t, firstPage(t, "README.md", nil), "Lima,10092000")
}

// TestGettingStarted proves that the first leader receives the row that was written without it.
func TestGettingStarted(t *testing.T) {
	t.Parallel()
	expectCities(t, firstPage(t, "docs/start.md", nil), "Zürich,443037", "Oslo,717710")
}
