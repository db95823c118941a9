package repl

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// DefaultPager is the pager of .pager on if the environment variable PAGER is not set. It ends at once if the text fits
// the screen.
const DefaultPager = "less -FRSX"

// restrictedLess is the pager of a user who has not asked for one, and so may type the next statement into it. Without
// LESSSECURE, less takes the "s" of "select" for a command, and lets sh expand the rest: "> b" would overwrite a file.
// With it, less ignores SIGTSTP and would keep the terminal while the shell is stopped, so Ctrl-Z is turned off.
// startPager turns it on again.
const restrictedLess = "stty susp undef 2>/dev/null </dev/tty; LESSSECURE=1 less"

// autoPager is the setting of .pager that pages only the queries that exceed the screen.
const autoPager = "auto"

func dotPager(_ context.Context, s *Shell, args []string) error {
	on, err := parseSwitch(args[0])
	switch {
	case args[0] == autoPager:
		s.pager = autoPager
	case err != nil && s.reading != nil:
		return errScript
	case err != nil:
		s.pager = args[0]
	case on:
		s.pager = cmp.Or(os.Getenv("PAGER"), DefaultPager)
	default:
		s.pager = ""
	}
	return nil
}

// pagerSetting returns the setting that is in effect, for .show.
func (s *Shell) pagerSetting() string {
	if s.pager == "" || (s.pager == autoPager && s.height == nil) {
		return "off"
	}
	return s.pager
}

// pagerFor returns the pager for the results of a statement, or nil if they are not paged.
func (s *Shell) pagerFor(sql string) *pager {
	if s.pager == "" || s.reading != nil || s.once != nil || s.output.name != "stdout" {
		return nil
	}
	if s.pager != autoPager {
		return &pager{line: s.pager}
	}
	// While the user reads, an open transaction would be idle, and could block writers or be rolled back.
	if s.height == nil || s.height() == 0 || !sqltext.IsSelect(sql) || s.Client.Transaction() != driver.TxNone {
		return nil
	}
	if s.hasNextStep { // it would wait for the user, whose Ctrl-C in the pager would skip it
		return nil
	}
	line, isSet := os.LookupEnv("PAGER")
	if !isSet {
		line = "less"
	}
	if !isInstalled(line) {
		return nil
	}
	if !isSet {
		line = restrictedLess
	}
	// With -K, Ctrl-C returns to the prompt as it does without a pager. -R passes the colours.
	variables := []string{"LESS=-KR " + cmp.Or(os.Getenv("LESS"), "-FX")}
	return &pager{
		line: line, variables: variables, screen: s.Stdout, width: s.width(), height: s.height(),
		hasTypedAhead: s.hasTypedAhead,
	}
}

// isInstalled reports whether the program of a command line may exist. Only sh understands quotes and variables.
func isInstalled(line string) bool {
	program, _, _ := strings.Cut(strings.TrimSpace(line), " ")
	_, err := exec.LookPath(program)
	return err == nil || strings.ContainsAny(program, `"'\$=~`)
}

// pager receives the results of one statement. It starts its command when it has the first text that needs it.
type pager struct {
	line      string   // the command
	variables []string // added to its environment

	// screen gets a text that fits into width and height, or that the command does not read. It is nil if the user has
	// asked for the command.
	screen        io.Writer
	width, height int
	// hasTypedAhead, if not nil, reports whether the next statement is waiting, which the command would take for its keys.
	hasTypedAhead func() bool

	held       []byte        // the text so far, while it fits the screen
	process    *pagerProcess // nil before the start, and after stop
	isBypassed bool          // the command must not start or has ended without reading, so the screen gets all text
}

// Write never waits for the user. It returns errReaderEnded after the user has left the pager.
func (p *pager) Write(b []byte) (int, error) {
	if p.process != nil && p.process.hasEnded.Load() {
		if err := p.stop(""); err != nil {
			return 0, err
		}
		if !p.isBypassed {
			return 0, errReaderEnded
		}
	}
	switch {
	case p.isBypassed:
		return p.screen.Write(b)
	case p.process != nil:
		return p.process.text.Write(b)
	}
	p.held = append(p.held, b...)
	if p.fits() {
		return len(b), nil
	}
	if p.hasTypedAhead != nil && p.hasTypedAhead() {
		p.isBypassed = true
		return len(b), p.release()
	}
	var err error
	p.process, err = startPager(p.line, p.variables)
	if err == nil {
		_, err = p.process.text.Write(p.held)
	}
	p.held = nil
	if err != nil {
		return 0, err
	}
	return len(b), nil
}

// fits reports whether the screen can show the held text and the next prompt.
func (p *pager) fits() bool {
	if p.screen == nil {
		return false
	}
	width, lines := max(1, p.width), 0
	for line := range strings.Lines(string(p.held)) {
		columns := text.StringWidthWithoutEscSequences(strings.TrimSuffix(line, "\n"))
		lines += max(1, (columns+width-1)/width)
		if lines >= p.height {
			return false
		}
	}
	return true
}

// release prints the held text, at the end of a result that fits the screen.
func (p *pager) release() error {
	if len(p.held) == 0 {
		return nil
	}
	_, err := p.screen.Write(p.held)
	p.held = nil
	return err
}

// finish waits until the user has left the pager. failure is the error of the statement, or nil. The pager shows it
// too, because the result would otherwise look complete.
func (p *pager) finish(failure error) error {
	if p.process == nil {
		return p.release()
	}
	if failure == nil {
		return p.stop("")
	}
	if errors.Is(failure, errInterrupted) {
		p.screen = nil // Ctrl-C may have ended the command before it could read
	}
	return p.stop("-- the result is incomplete: " + visibleText(failure.Error(), "") + "\n")
}

// stop ends the text with a last part, and waits for the end of the command.
func (p *pager) stop(last string) (err error) {
	process := p.process
	p.process = nil
	defer func() { err = errors.Join(err, process.text.remove()) }()
	hasRead, err := process.wait(last)
	switch {
	case p.screen == nil:
		return errors.Join(err, process.exitErr)
	case err != nil || hasRead: // the exit code says only how the user has left
		return err
	}
	p.isBypassed = true
	process.text.rewind()
	_, err = io.Copy(p.screen, process.text)
	return err
}
