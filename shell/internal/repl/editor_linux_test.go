package repl

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/terminal"
)

func init() { inTerminal["shell"] = shellInTerminal }

// shellInTerminal is a shell that prints each statement that it receives. The statement "wait;" ends when the terminal
// has sent something, "flood;" at an interrupt. "restore;" does what a signal does before it ends the program.
func shellInTerminal() {
	restore := SaveTerminal()
	fake := newFake()
	fake.prefix[""] = &answer{}
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	fake.onExecute = func(ctx context.Context, request driver.Request) error {
		if len(request.SQL) < 200 {
			fmt.Printf("[%q]\n", request.SQL)
		} else {
			fmt.Printf("[%d bytes, %08x]\n", len(request.SQL), crc32.ChecksumIEEE([]byte(request.SQL)))
		}
		for request.SQL == "flood;" && ctx.Err() == nil {
			fmt.Print(strings.Repeat("flood\n", 10_000))
		}
		if request.SQL == "restore;" {
			restore()
		}
		if request.SQL != "wait;" {
			return nil
		}
		_, err := unix.Poll([]unix.PollFd{{Fd: 0, Events: unix.POLLIN}}, -1)
		return err
	}
	stderr := interruptAtNote{interrupts}
	shell, err := New(Options{Client: fake, Stdout: os.Stdout, Stderr: stderr, Terminal: true, Interrupts: interrupts})
	if err != nil {
		panic(err)
	}
	history, err := OpenHistory("")
	if err != nil {
		panic(err)
	}
	terminal, err := NewTerminal(history, func(line string, _ int) (string, []string, string) {
		return "", []string{line + "-completed"}, ""
	})
	if err != nil {
		panic(err)
	}
	fmt.Printf("ended: %v\n", errors.Join(shell.Interact(context.Background(), terminal), terminal.Close()))
}

// interruptAtNote is standard error. It interrupts the shell at a note that the shell prints between two prompts.
type interruptAtNote struct{ interrupts chan<- os.Signal }

func (w interruptAtNote) Write(text []byte) (int, error) {
	if strings.Contains(string(text), "the statement continues") {
		w.interrupts <- os.Interrupt
	}
	return os.Stderr.Write(text)
}

// TestTerminal proves with a pseudo-terminal that pasted text is not changed, and that no part of it is interpreted as
// a key.
func TestTerminal(t *testing.T) {
	long := "insert into t values('" + strings.Repeat("a\tb\n", 500_000) + "');"
	paste := func(text string) string { return string(pasteBegin) + text + string(pasteEnd) }
	p := startTerminal(t, "shell")
	for _, step := range []struct{ name, send, want string }{
		{"a tab", paste("select 'a\tb';") + "\r", `["select 'a\tb';"]`},
		{"a tab in typed text", "select '" + paste("\t") + "';\r", `["select '\t';"]`},
		{"a tab without marks", "select 'a\tb';\r", `["select 'a\tb';"]`},
		{"the Tab key", "select\t", "select-completed"},
		{"Enter behind it", ";\r", `["select-completed;"]`},
		{"two statements wait for Enter", paste("select\t1;\rselect '  \r\n\r ';\r"), "  ...>  ';\r\n"},
		{"and run with it", "\r", "[\"select\\t1;\"]\r\n[\"select '  \\r\\n\\n ';\"]"},
		{"the history has them whole", "\x1b[A", "select 1; select '  ␍␊␊ ';"},
		{"and brings them back", "\r", "[\"select 1;\"]\r\n[\"select '  \\r\\n\\n ';\"]"},
		{"lines within a line", "select ();\x02\x02" + paste("1,\r\t2") + "3\r", `["select (1,\n\t23);"]`},
		{"lines during a search", "\x12" + paste("select\r5") + paste(",\r6;") + "\r", `["select\n5,\n6;"]`},
		{"CR LF without marks", "select 'a\r\nb';\r", `["select 'a\nb';"]`},
		{"control characters", paste("select '\x03\x04\x1b[A␉';") + "\r", `["select '\x03\x04\x1b[A␉';"]`},
		{"Ctrl-C on three half-typed lines", "select 1\x03select 2\x03select 3\x03select 4;\r", `["select 4;"]`},
		{"2 MB", paste(long) + "\r", fmt.Sprintf("[%d bytes, %08x]", len(long), crc32.ChecksumIEEE([]byte(long)))},
		{"a statement that runs", "wait;\r", `["wait;"]`},
		{"text pasted meanwhile, without marks", "select 'a\t\tb';\r", `["select 'a\t\tb';"]`},
	} {
		p.Send(step.send)
		p.Await(step.name, step.want)
		if strings.HasSuffix(step.send, "\r") && step.want != `["wait;"]` {
			p.Await(step.name, pasteModeOn+"rsqld> ")
		}
	}
}

func TestInterruptDiscardsWaitingInput(t *testing.T) {
	p := startTerminal(t, "shell")
	p.Send("flood; drop table a;\rdrop table b;\r")
	p.Await("output", "flood\r\nflood\r\n")
	p.Send("\x03")
	p.Await("Ctrl-C", "-- skipped 2 statements, beginning with: drop table a;")
}

// Ctrl-C can arrive together with the lines, while the prompt still reads it as a key.
func TestWaitingInterruptDiscardsInput(t *testing.T) {
	lines := strings.Repeat("drop table a;\r", 100)
	for name, sent := range map[string]string{
		"behind Enter":          "drop table a;\r",
		"behind a marked paste": string(pasteBegin) + lines + string(pasteEnd) + "\r",
		"behind unmarked lines": lines,
		"within a statement":    "drop\rtable a;\r",
	} {
		t.Run(name, func(t *testing.T) {
			p := startTerminal(t, "shell")
			p.Send(sent + "\x03select 1;\r")
			p.Await("the next statement", `["`)
			p.Await("its end", "\n")
			if got, want := p.Text(p.Line()-1, p.Line()), `["select 1;"]`+"\n"; got != want {
				t.Errorf("the shell runs %q, want %q", got, want)
			}
		})
	}
}

// A signal that arrives between two waiting lines ends them, and one before a line was typed does not.
func TestInterruptBetweenLines(t *testing.T) {
	p := startTerminal(t, "shell")
	p.Send("drop table\rhelp\r;\rdrop table b;\r")
	p.Await("the signal", "-- skipped 2 statements, beginning with: drop table help")
	p.Await("the prompt", pasteModeOn+"rsqld> ")
	p.Send("select\rhelp\r")
	p.Await("the signal", "the statement continues")
	p.Await("the prompt", pasteModeOn+promptMore)
	p.Send(";\r")
	p.Await("a later line", `["select\nhelp\n;"]`)
}

// TestInterruptWhilePasteIsShown proves that Ctrl-C discards a paste although the line editor is not running. The
// lines exceed the buffer of the terminal, so the shell is still printing them.
func TestInterruptWhilePasteIsShown(t *testing.T) {
	p := startTerminal(t, "shell")
	line := "-- " + strings.Repeat("x", 500) + "\r"
	p.Send(string(pasteBegin) + "drop table a;\r" + strings.Repeat(line, maxShownLines) + string(pasteEnd))
	p.Await("the paste", promptMore)
	p.Send("\x03select 1;\r")
	p.Await("the next statement", `["`)
	p.Await("its end", "\n")
	if got, want := p.Text(p.Line()-1, p.Line()), `["select 1;"]`+"\n"; got != want {
		t.Errorf("the shell runs %q, want %q", got, want)
	}
}

// TestRestoreIsFinal proves that a shell which runs on after a signal has restored the terminal leaves its mode alone.
func TestRestoreIsFinal(t *testing.T) {
	p := startTerminal(t, "shell")
	p.Send("restore;\r")
	p.Await("the next prompt", pasteModeOn+"rsqld> ")
	const normal = unix.ISIG | unix.ICANON | unix.ECHO
	if flags := p.Mode().Lflag; flags&normal != normal {
		t.Errorf("the terminal lacks the flags %#x", normal&^flags)
	}
}

// TestPasteMode proves that bracketed paste mode is enabled only at a prompt: not while a statement runs, while the
// shell is suspended, or after its end.
func TestPasteMode(t *testing.T) {
	p := startTerminal(t, "shell")
	p.Send("wait;\r")
	p.Await("a statement", pasteModeOff)
	p.Await("a statement", `["wait;"]`)
	p.Send("select")
	p.Await("the next prompt", pasteModeOn+"rsqld> \x1b")
	p.Send("\x1a")
	p.Await("a suspension", pasteModeOff)
	p.Await("its end", pasteModeOn)
	p.Send("\x03")
	p.Await("Ctrl-C", pasteModeOff)
	p.Await("the prompt behind it", pasteModeOn)
	p.Send("\x04")
	p.Await("the end", pasteModeOff)
	p.Await("the end", "ended: <nil>")
}

// TestInterruptFlood proves that Ctrl-C ends a statement while the terminal receives more output than it can display.
func TestInterruptFlood(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	p := startTerminal(t, "shell")
	for range 30 {
		p.Send("flood;\r")
		p.Await("output", "flood\r\nflood\r\n")
		p.Send("\x03")
		p.Await("the prompt after Ctrl-C", pasteModeOn+"rsqld> ")
	}
}

// startTerminal runs a program of inTerminal in a terminal until its first prompt.
func startTerminal(t *testing.T, program string) *terminal.Terminal {
	t.Helper()
	command := exec.Command(os.Args[0])
	command.Env = append(os.Environ(), "RSQLD_TEST_PROGRAM="+program, "TERM=xterm")
	p := terminal.Start(t, command, 200)
	p.Await("the start", "rsqld> ")
	return p
}

// A terminal without the line editor cuts or splits a long line. No part of its statement runs.
func TestLongLineWithoutEditor(t *testing.T) {
	long := "'" + strings.Repeat("x", 6000) + "', 2;"
	for _, test := range []struct {
		name, term, send string
		columns          int
	}{
		{"dumb", "dumb", long, 80},
		{"no size", "xterm", long, 0},
		{"no size, pasted", "xterm", string(pasteBegin) + long + "\n3" + string(pasteEnd), 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			command := exec.Command(os.Args[0])
			command.Env = append(os.Environ(), "RSQLD_TEST_PROGRAM=shell", "TERM="+test.term)
			p := terminal.Start(t, command, test.columns)
			p.Await("the start", "rsqld> ")
			p.Send("select 1,\n")
			p.Await("the first line", "...> ")
			p.Send(test.send + "\n")
			p.Await("the long line", "may cut a line of more than 4000 bytes")
			p.Await("the long line", "rsqld> ")
			short := "select '" + strings.Repeat("x", 3900) + "';"
			p.Send(short + "\n")
			p.Await("the next statement", fmt.Sprintf("[%d bytes, %08x]", len(short), crc32.ChecksumIEEE([]byte(short))))
		})
	}
}
