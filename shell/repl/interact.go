package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// promptMore is the prompt for further lines of a statement.
const promptMore = "  ...> "

// prompt returns the prompt for the first line of a statement. It shows a named database, the node of .connect,
// whether a transaction is open or has failed, and whether the outcome of the last statement is unknown.
func (s *Shell) prompt() string {
	prompt := "rsqld" + s.namedDatabase(":")
	if s.isPinned {
		prompt += "@" + s.nodeName
	}
	switch state := s.Client.Transaction(); {
	case state == driver.TxOpen:
		prompt += "*"
	case state == driver.TxFailed:
		prompt += "!"
	case s.unknown:
		prompt += "?"
	}
	return prompt + "> "
}

// ErrAborted is returned by an Editor when the user pressed Ctrl-C.
var ErrAborted = errors.New("aborted")

// Editor reads lines that a user types.
type Editor interface {
	// Prompt returns a line without its line end, io.EOF at the end of the input, or ErrAborted. Pasted text and text
	// from the history may contain line feeds.
	Prompt(prompt string) (string, error)
	// Remember adds an entry, which may have several lines, to the history.
	Remember(entry string) error
}

// otherEnd matches lines of a statement that a user expected to end it: commands of this and other shells.
var otherEnd = regexp.MustCompile(`(?i)^\s*([.\\][a-z]|(exit|quit|help|go)\s*$)`)

// Interact reads statements and commands from an Editor until .quit or the end of the input. Ctrl-C discards the typed
// text and never leaves the shell. Interact returns nil or an *Exit.
func (s *Shell) Interact(ctx context.Context, editor Editor) error {
	s.typed = true
	if s.Confirm == nil {
		s.Confirm = func(_ context.Context, question string) (bool, error) { return ask(editor, question) }
	}
	s.greet()
	splitter, aborts := newInputSplitter(), 0
	for {
		prompt := s.prompt()
		if splitter.Pending() {
			prompt = promptMore
		}
		line, err := editor.Prompt(prompt)
		switch {
		case errors.Is(err, ErrAborted):
			if aborts++; aborts == 2 {
				fmt.Fprintln(s.Stderr, "(.quit or Ctrl-D leaves the shell)")
			}
			splitter.Reset()
			s.entered = ""
			continue
		case errors.Is(err, io.EOF):
			fmt.Fprintln(s.Stdout)
			return nil
		case err != nil:
			fmt.Fprintf(s.Stderr, "error: reading from the terminal: %v\n", err)
			return &Exit{ExitFailed}
		}
		aborts = 0
		s.entered += line + "\n"
		if err := s.enter(ctx, editor, splitter, line); err != nil {
			return err
		}
		if splitter.Pending() && otherEnd.MatchString(line) {
			fmt.Fprintln(s.Stderr, "(the statement continues: end it with a semicolon, or discard it with Ctrl-C)")
		}
		if !splitter.Pending() {
			if err := editor.Remember(strings.TrimSuffix(s.entered, "\n")); err != nil {
				fmt.Fprintf(s.Stderr, "-- %v\n", err)
			}
			s.entered, s.schema.stale = "", true // other clients change the schema too
		}
	}
}

// ask implements Options.Confirm with an Editor. Ctrl-C and the end of the input mean no.
func ask(editor Editor, question string) (bool, error) {
	line, err := editor.Prompt(question)
	if errors.Is(err, ErrAborted) || errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil && Agrees(line), err
}

// Agrees reports whether the answer to a question is yes.
func Agrees(answer string) bool {
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return true
	}
	return false
}

func (s *Shell) greet() {
	fmt.Fprintf(s.Stdout, "%s, connected to %s at %s\nType .help for the commands; a statement ends with a semicolon.\n",
		cmp.Or(s.Client.Product(), "rsqld"), s.nodeOf(s.Client), s.Client.Address())
}

// forgetInterrupts drops interrupts that arrived while no statement was running.
func (s *Shell) forgetInterrupts() {
	for {
		select {
		case <-s.Interrupts:
		default:
			return
		}
	}
}
