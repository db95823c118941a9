package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"runtime"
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
	// Prompt returns a line without its line end, io.EOF at the end of the input, or ErrAborted with the
	// discarded text if that is known. Pasted text and text from the history may contain line feeds.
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
	terminal, is := editor.(*Terminal)
	seesTypeAhead := is && !terminal.plain && runtime.GOOS != "windows"
	if seesTypeAhead {
		terminal.forgetInterrupts = s.forgetInterrupts
		s.height = func() int { _, lines := terminalSize(); return lines }
		s.hasTypedAhead = terminal.keyboard.hasInput
	}
	s.greet()
	splitter, aborts := newInputSplitter(), 0
	for {
		prompt := s.prompt()
		if splitter.Pending() {
			prompt = promptMore
		}
		line, err := editor.Prompt(prompt)
		if !seesTypeAhead {
			s.forgetInterrupts()
		}
		switch {
		case errors.Is(err, ErrAborted):
			if aborts++; aborts == 2 {
				fmt.Fprintln(s.Stderr, "(.quit or Ctrl-D leaves the shell)")
			}
			s.discard(editor, splitter, line)
			continue
		case errors.Is(err, io.EOF):
			fmt.Fprintln(s.Stdout)
			return nil
		case err != nil:
			fmt.Fprintf(s.Stderr, "error: reading from the terminal: %v\n", err)
			return &Exit{ExitFailed}
		}
		aborts = 0
		// As in psql, \e edits the incomplete statement. Outside of quotes and comments, it is never SQL.
		if splitter.Pending() && splitter.closing == "" && strings.TrimSpace(line) == `\e` {
			s.discard(editor, splitter, "")
		}
		s.entered += line + "\n"
		discarded := s.discarded
		if err := s.enter(ctx, editor, splitter, line); err != nil {
			return err
		}
		if splitter.Pending() && otherEnd.MatchString(line) {
			fmt.Fprintln(s.Stderr, "(the statement continues: end it with a semicolon, or discard it with Ctrl-C)")
		}
		if !splitter.Pending() {
			s.remember(editor, strings.TrimSuffix(s.entered, "\n"))
			s.entered, s.schema.stale = "", true // other clients change the schema too
		}
		if s.edited != "" {
			s.remember(editor, s.edited)
			s.edited = ""
		}
		if s.discarded != discarded { // .edit has changed it
			offer(editor, s.discarded)
		}
	}
}

func (s *Shell) remember(editor Editor, entry string) {
	if err := editor.Remember(entry); err != nil {
		fmt.Fprintf(s.Stderr, "-- %v\n", err)
	}
}

// discard drops the incomplete statement, which ends with a line that was not submitted. Up and .edit bring it back,
// because its earlier lines cannot be edited in place. It may contain a secret, so it stays out of the history file.
func (s *Shell) discard(editor Editor, splitter *Splitter, line string) {
	pending, _ := splitter.Rest()
	text := line
	if pending.Text != "" { // with the white space after it, which may be in a literal
		text = s.entered[max(0, strings.LastIndex(s.entered, pending.Text)):] + line
	}
	text = strings.TrimSpace(text)
	splitter.Reset()
	s.entered = ""
	// Users press Up and Enter without looking, to repeat their last statement. That must not run what they have
	// discarded, so Up gets only a statement whose earlier lines were submitted, and without its end.
	if pending.Text != "" {
		offer(editor, unterminated(text))
	}
	// A single line can be edited in place, so .edit keeps the last statement then.
	if pending.Text != "" || strings.Contains(text, "\n") {
		s.discarded = text
	}
}

// unterminated returns the first statement of a text without its semicolon or terminator, so that Enter runs nothing.
func unterminated(text string) string {
	steps, err := stepsOf(newInputSplitter(), text+"\n")
	if err != nil || len(steps) == 0 {
		return text
	}
	sql, _ := cutTerminator(steps[0].Text)
	return strings.TrimSuffix(sql, ";")
}

// offer lets Up recall a text that stays out of the history file.
func offer(editor Editor, text string) {
	if terminal, is := editor.(*Terminal); is {
		terminal.offer(text)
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

// forgetInterrupts drops the interrupts that are waiting.
func (s *Shell) forgetInterrupts() {
	for {
		select {
		case <-s.Interrupts:
		default:
			return
		}
	}
}
