//go:build unix

package process

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

var (
	// pageStep matches a block of code, or a sentence that tells the reader to pause, continue or restart the first
	// node.
	pageStep = regexp.MustCompile("(?s)```([a-z]+)\n(.*?)```|Press Ctrl-Z in the first|Type `fg` in the first" +
		"|Start the first node again")
	// startsNodes matches a block whose lines keep their terminals.
	startsNodes = regexp.MustCompile(`^(rsqld( -.*)?\n)+$`)
	// defaultPorts matches the flags of a node that takes the next free port after 4001. The test gives it an address
	// that it can replace, because other programs may have those ports.
	defaultPorts = regexp.MustCompile(`--data n(\d) --join 127\.0\.0\.1 `)
	// runsProgram matches the command that runs the program of a page in one of its languages.
	runsProgram = regexp.MustCompile(`(?m)^(go run|node|python3) city\.\w+`)
	// setsErr matches an unindented statement of Go whose error a page leaves unchecked.
	setsErr = regexp.MustCompile(`(?ms)^(\w+, )?err :?= .*?\)$`)
)

// pageFunctions are the functions of the script for a page. The reader continues when a node is ready, which a joining
// voter is only with its vote. A node that was frozen has caught up when the list shows no lag.
const pageFunctions = `set -eu
export RSQLD_LISTEN=127.0.0.1:4001 RSQLD_ADDR=127.0.0.1:4001 # they replace the default address
nodes=0
node() {
	nodes=$((nodes + 1))
	(unset RSQLD_TOKEN; exec "$@") >node$nodes.log 2>&1 &
	: ${first:=$!}
	until grep -qs 'listening on' node$nodes.log; do kill -0 $!; sleep 0.05; done
	address=$(sed -n 's/^listening on \([^,]*\),.*/\1/p' node$nodes.log)
	until rsqld health --ready --addr $address >/dev/null 2>&1; do kill -0 $!; sleep 0.05; done
}
proxy() {
	"$@" --listen 127.0.0.1:4000 >proxy.log 2>&1 &
	until grep -qs 'serves clients' proxy.log; do kill -0 $!; sleep 0.05; done
}
resume() {
	kill -CONT $first
	until rsqld nodes 2>&1 | grep -Eq '^1,[^,]*,follower,([^,]*,){3}0,'; do sleep 0.05; done # the lag is 0
}
`

// firstPage executes a page for new users, and returns what its reader sees in the terminal that runs no node. It replaces
// the ports, and builds the programs in this module.
func firstPage(t *testing.T, page string) string {
	t.Helper()
	return firstPageWith(t, page, "go run city.go", "./city")
}

// firstPageWith executes a page for the reader of one language. chosen is the page's command for the program in this
// language, and command replaces it. The commands for other languages do nothing.
func firstPageWith(t *testing.T, page, chosen, command string) string {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	build := func(program string) string {
		return "cat >city.go <<'END'\n" + program + "END\n" +
			"go -C '" + root + `' build -ldflags '-s -w' -o "$PWD/city" "$PWD/city.go"` + "\n"
	}
	script := pageFunctions
	for _, found := range pageStep.FindAllStringSubmatch(readFile(t, filepath.Join(root, page)), -1) {
		switch language, code := found[1], found[2]; {
		case language == "":
			verb, _, _ := strings.Cut(found[0], " ")
			script += map[string]string{
				"Press": "kill -STOP $first", "Type": "resume", "Start": "node rsqld",
			}[verb] + "\n"
		case language == "sh" && startsNodes.MatchString(code):
			for line := range strings.Lines(code) {
				script += "node " + defaultPorts.ReplaceAllString(line, "--data n$1 --listen 127.0.0.1:400$1 --join 127.0.0.1:4001 ")
			}
		case language == "sh" && strings.HasPrefix(code, "rsqld proxy"):
			script += "proxy " + code
		case language == "sh":
			script += runsProgram.ReplaceAllString(strings.ReplaceAll(code, chosen, command), ":")
		case language == "js":
			script += "cat >city.mjs <<'END'\n" + code + "END\n"
		case language == "python":
			script += "cat >city.py <<'END'\n" + code + "END\n"
		case language == "console":
			script += typedSession("", code)
		case strings.HasPrefix(code, "package main"):
			script += build(code)
		default:
			script += build(completed(code)) + "./city\n"
		}
	}
	return runScript(t, t.TempDir(), script)
}

// typedSession returns a command that types what the transcript of a shell shows. At the comment, it kills the first
// node as soon as the table has its row. prefix precedes the commands of rsqld.
func typedSession(prefix, transcript string) string {
	command, rest, _ := strings.Cut(prefix+strings.TrimPrefix(transcript, "$ "), "\n")
	typist := "{ cat <<END\n"
	for line := range strings.Lines(rest) {
		if strings.HasPrefix(line, "rsqld> -- Now kill") {
			typist += "END\nuntil " + command + " -c 'select * from city' 2>&1 | grep -q Zürich; do sleep 0.05; done\n" +
				"kill -9 $first; cat <<END\n"
		} else if typed, is := strings.CutPrefix(line, "rsqld> "); is {
			typist += typed
		}
	}
	return typist + "END\n} | " + command + "\n"
}

// completed makes a program of an import and some statements. It checks their errors, and prints their variable count.
func completed(fragment string) string {
	imported, statements, _ := strings.Cut(fragment, "\n")
	return "package main\n" + imported + `
		import ("context"; "database/sql"; "fmt"; "log/slog")
		var ctx, count, _ = context.Background(), 0, slog.Default
		func main() {` + setsErr.ReplaceAllString(statements, "$0; if err != nil { panic(err) }") +
		`fmt.Println(count, "cities") }` + "\n"
}

// runScript executes commands of the manual with free ports, stops the nodes that they have started, and returns the output.
func runScript(t *testing.T, dir, script string) string {
	t.Helper()
	addresses := make(map[string]string)
	script = printedPort.ReplaceAllStringFunc(script, func(printed string) string {
		if addresses[printed] == "" {
			addresses[printed] = launch.Address(t)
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
	t.Errorf("%v\n%s", failed, launch.Tail(string(out), 40))
	logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range logs {
		log, err := os.ReadFile(name)
		t.Logf("--- %s, %v\n%s", name, err, launch.Tail(string(log), 20))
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

// afterFailover is the output of the README's shell.
const afterFailover = "name,people\nZürich,443037\nOslo,717710\n"

// TestReadme proves that the shell survives the leader, and that the driver and the embedded node see all rows.
func TestReadme(t *testing.T) {
	t.Parallel()
	if out := firstPage(t, "README.md"); !strings.Contains(out, afterFailover) || strings.Count(out, "3 cities\n") != 2 {
		t.Errorf("the page prints\n%s", out)
	}
}

// TestGettingStarted proves that the first leader receives the rows that were written without it.
func TestGettingStarted(t *testing.T) {
	t.Parallel()
	expectTutorial(t, firstPage(t, "docs/start.md"))
}

func expectTutorial(t *testing.T, out string) {
	t.Helper()
	if !strings.Contains(out, "2 cities\n") || !strings.Contains(out, "3 cities\n") {
		t.Errorf("the program does not count the cities:\n%s", out)
	}
	expectCities(t, out, "Zürich,443037", "Lima,10092000", "Quito,2800000", "Oslo,717710")
}
