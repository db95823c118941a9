package process

import (
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/rsqld/rsqld/testcluster/terminal"
)

var inTmux = flag.Bool("tmux", false, "run the shell of TestTerminal in tmux")

// screen is a terminal of 80 columns.
type screen interface {
	Send(text string)
	Await(what, want string)
	Line() int
	Text(begin, end int) string
}

// atPrompt is the escape sequence that the shell writes before it reads a line.
const atPrompt = "\x1b[?2004h"

// TestTerminal proves what a user sees after each dot command. In testdata/terminal, "type" enters lines and returns what the
// terminal then shows, up to the next prompt. A line may end with <C-c>. The option vague replaces words that differ between runs, head and
// tail limit the number of lines, and until is a text to wait for instead of the prompt.
// <Up> and <Tab> are keys; the text between <Tab> and the next | is what completion must add. "paste" sends all lines
// at once and then Enter, with the option unmarked as a terminal without bracketed paste does.
func TestTerminal(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	environment := []string{"HOME=" + dir, "TMPDIR=" + dir, "TERM=xterm", "NO_COLOR=1", "VISUAL=sed -i s/1/2/", "PATH=" + os.Getenv("PATH")}
	command := exec.Command("env", slices.Concat([]string{"-i"}, environment, []string{Binary, "demo", "3", "--learners", "1"})...)
	command.Dir = dir
	var s screen
	if *inTmux {
		s = startTmux(t, command)
	} else {
		s = terminal.Start(t, command, 80)
	}
	s.Await("the start", atPrompt)
	var help string
	var typed []string
	datadriven.RunTest(t, "testdata/terminal", func(t *testing.T, d *datadriven.TestData) string {
		until := atPrompt
		d.MaybeScanArgs(t, "until", &until)
		begin := s.Line()
		lines := strings.Split(d.Input, "\n")
		if d.Cmd == "paste" {
			lines = []string{pasted(d)}
		}
		for i, line := range lines {
			typed = append(typed, line)
			enter(s, line)
			if i < len(lines)-1 {
				s.Await(line, atPrompt)
			} else {
				s.Await(line, until)
			}
		}
		shown := s.Text(begin, s.Line())
		if d.Input == ".help" {
			help = shown
		}
		return part(t, d, shown)
	})
	commands := regexp.MustCompile(`(?m)^\.\w+`).FindAllString(help, -1)
	if len(commands) < 40 {
		t.Errorf(".help lists %d commands", len(commands))
	}
	for _, command := range commands {
		if !slices.ContainsFunc(typed, func(line string) bool { return strings.HasPrefix(line+" ", command+" ") }) {
			t.Errorf("testdata/terminal misses %s", command)
		}
	}
}

// pasted returns what a terminal sends for a paste.
func pasted(d *datadriven.TestData) string {
	text := strings.ReplaceAll(d.Input, "\n", "\r")
	if d.HasArg("unmarked") {
		return text
	}
	return "\x1b[200~" + text + "\x1b[201~"
}

// enter types a line and ends it with Enter or Ctrl-C.
func enter(s screen, line string) {
	line = strings.ReplaceAll(line, "<Up>", "\x1b[A")
	if typed, rest, completes := strings.Cut(line, "<Tab>"); completes {
		added, rest, _ := strings.Cut(rest, "|")
		s.Send(typed + "\t")
		s.Await(line, typed+added)
		enter(s, rest)
		return
	}
	text, interrupted := strings.CutSuffix(line, "<C-c>")
	if !interrupted {
		s.Send(text + "\r")
		return
	}
	if text != "" { // the line editor does not show text while more keys are waiting
		s.Send(text)
		s.Await(line, text)
	}
	s.Send("\x03")
}

var (
	variable = regexp.MustCompile(`[^\s│(]*[0-9][^\s│)]*|NULL|leader|follower|[KMG]iB`)
	spaces   = regexp.MustCompile(`(─| )+`)
)

// part returns the part of a text that a test compares.
func part(t *testing.T, d *datadriven.TestData, shown string) string {
	if d.HasArg("vague") { // the width of a column depends on its words
		shown = strings.ReplaceAll(shown, " - ", " # ") // a value that does not apply
		shown = spaces.ReplaceAllString(variable.ReplaceAllString(shown, "#"), "$1")
	}
	lines := strings.SplitAfter(shown, "\n")
	lines = lines[:len(lines)-1]
	head, tail := len(lines), len(lines)
	d.MaybeScanArgs(t, "head", &head)
	d.MaybeScanArgs(t, "tail", &tail)
	return strings.Join(lines[max(0, len(lines)-tail):min(head, len(lines))], "")
}

// tmux is a terminal that tmux emulates.
type tmux struct {
	*terminal.Terminal
	*testing.T
	socket string
}

// startTmux runs a command in tmux.
func startTmux(t *testing.T, command *exec.Cmd) *tmux {
	t.Helper()
	x := &tmux{T: t, socket: filepath.Join(t.TempDir(), "socket")}
	pipe := filepath.Join(t.TempDir(), "output")
	if out, err := exec.Command("mkfifo", pipe).CombinedOutput(); err != nil {
		t.Fatalf("mkfifo: %v: %s", err, out)
	}
	output, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { output.Close() })
	x.Terminal = terminal.Attach(t, x, output, 80)
	x.run("-f", "/dev/null", "new-session", "-d", "-x", "80", "-y", "24", "cat")
	t.Cleanup(func() { x.run("kill-server") })
	x.run("set-option", "-g", "history-limit", "10000")
	x.run("set-option", "-g", "remain-on-exit", "on")
	x.run("new-window", "cat") // with the new limit
	x.run("pipe-pane", "cat >"+pipe)
	x.run(append([]string{"respawn-pane", "-k", "-c", command.Dir}, command.Args...)...)
	return x
}

// Write types text.
func (x *tmux) Write(text []byte) (int, error) {
	args := []string{"send-keys", "-H"}
	for _, b := range text {
		args = append(args, hex.EncodeToString([]byte{b}))
	}
	x.run(args...)
	return len(text), nil
}

// Line returns the number of the cursor's line since the start.
func (x *tmux) Line() (line int) {
	x.Helper()
	var above, row int
	if _, err := fmt.Sscan(x.run("display-message", "-p", "#{history_size} #{cursor_y}"), &above, &row); err != nil {
		x.Fatal(err)
	}
	return above + row
}

// Text returns the lines from begin to the line before end.
func (x *tmux) Text(begin, end int) string {
	x.Helper()
	var above int
	if _, err := fmt.Sscan(x.run("display-message", "-p", "#{history_size}"), &above); err != nil {
		x.Fatal(err)
	}
	return x.run("capture-pane", "-p", "-S", fmt.Sprint(begin-above), "-E", fmt.Sprint(end-above-1))
}

func (x *tmux) run(args ...string) string {
	x.Helper()
	out, err := exec.Command("tmux", append([]string{"-u", "-S", x.socket}, args...)...).CombinedOutput()
	if err != nil {
		x.Fatalf("tmux %q: %v: %s", args, err, out)
	}
	return string(out)
}

// The user of the container image cannot create files in its home directory.
func TestShellWithoutHome(t *testing.T) {
	t.Parallel()
	command := exec.Command(Binary, "demo", "1")
	command.Env = []string{"HOME=/dev/null", "TMPDIR=" + t.TempDir(), "TERM=xterm"} // not even root can read or write there
	s := terminal.Start(t, command, 200)
	s.Await("the warning", "is not saved")
	s.Await("the start", atPrompt)
	s.Send("select 6000 + 7;\r")
	s.Await("the result", "6007")
}
