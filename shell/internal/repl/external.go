package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// errScript is the error of a script that tries to run a command of the operating system. A dump from elsewhere could
// otherwise do that.
var errScript = errors.New("scripts cannot run commands of the operating system: type the command, or pipe the output of rsqld")

// errReaderEnded is the error of a write to a command that reads no more, such as a pager that the user left.
var errReaderEnded = errors.New("the command has ended")

// systemCommand returns a command line for the shell of the operating system. It uses the terminal of this process.
func systemCommand(line string) *exec.Cmd {
	command := exec.Command("sh", "-c", line)
	if runtime.GOOS == "windows" {
		command = exec.Command("cmd", "/C", line)
	}
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	return command
}

// runCommand runs a command that uses the terminal.
func (s *Shell) runCommand(line string) error {
	lend := s.Lend
	if lend == nil {
		lend = func(run func() error) error { return run() }
	}
	if err := lend(systemCommand(line).Run); err != nil {
		return fmt.Errorf("running %q: %w", line, err)
	}
	return nil
}

// reader is a command that reads results.
type reader struct {
	io.WriteCloser
	command *exec.Cmd
}

func (r *reader) Write(p []byte) (int, error) {
	n, err := r.WriteCloser.Write(p)
	if err != nil {
		return n, errReaderEnded
	}
	return n, nil
}

// Close waits until the command has ended.
func (r *reader) Close() error {
	_ = r.WriteCloser.Close() // fails if the command was abandoned
	return r.command.Wait()
}

// openCommand starts a command that reads results.
func (s *Shell) openCommand(line string) (*sink, error) {
	if s.reading != nil {
		return nil, errScript
	}
	command := systemCommand(line)
	command.Stdin = nil
	input, err := command.StdinPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("starting %q: %w", line, err)
	}
	k := &sink{name: "|" + line, reader: &reader{input, command}}
	k.writeTo(k.reader, s.Terminal)
	return k, nil
}

func dotShell(_ context.Context, s *Shell, args []string) error {
	if s.reading != nil {
		return errScript
	}
	return s.runCommand(args[0])
}

// readCommand runs the statements and commands that a command prints.
func (s *Shell) readCommand(ctx context.Context, line string) error {
	if s.reading != nil {
		return errScript
	}
	command := systemCommand(line)
	command.Stdout = nil
	output, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		return fmt.Errorf("starting %q: %w", line, err)
	}
	err = s.script(ctx, "|"+line, output)
	_ = output.Close() // ends a command whose output is not needed; it is closed at the end of the output
	if ended := command.Wait(); ended != nil {
		err = errors.Join(err, fmt.Errorf("running %q: %w", line, ended))
	}
	return err
}

// defaultEditor is the editor of .edit if neither VISUAL nor EDITOR is set.
const defaultEditor = "vi"

// dotEdit runs the last statement, or the text that was discarded after it, once the user has changed it. Without a
// change it does nothing, and discarded text runs only when it is complete.
func dotEdit(ctx context.Context, s *Shell, _ []string) error {
	if s.reading != nil {
		return errScript
	}
	before := cmp.Or(s.discarded, s.last)
	text, err := s.editText(before)
	if err != nil || text == before {
		return err
	}
	if s.discarded != "" && isIncomplete(text) { // the user may not have typed its WHERE yet
		s.discarded = text
		fmt.Fprintln(s.Stderr, "(the statement has no semicolon, so it has not run: press Up to continue it)")
		return nil
	}
	s.last = text
	s.discarded = ""
	s.edited = text
	fmt.Fprintln(s.Stdout, visibleText(text, ""))
	if s.typed && s.once == nil && isOneQuery(text) {
		s.queued = text // the results of a command are not paged
		return nil
	}
	return s.script(ctx, "", strings.NewReader(text))
}

// isIncomplete reports whether a text ends within a statement.
func isIncomplete(text string) bool {
	splitter := newInputSplitter()
	_, err := stepsOf(splitter, text+"\n")
	return err == nil && splitter.Pending()
}

// isOneQuery reports whether a text has one statement, which only reads.
func isOneQuery(text string) bool {
	splitter := newInputSplitter()
	steps, err := stepsOf(splitter, text+"\n")
	if statement, ok := splitter.Rest(); ok {
		steps = append(steps, step{Statement: statement})
	}
	return err == nil && len(steps) == 1 && steps[0].Text == text && sqltext.IsSelect(text)
}

// editText returns a text after the user has changed it.
func (s *Shell) editText(text string) (changed string, err error) {
	dir, err := os.MkdirTemp("", "rsqld-edit-")
	if err != nil {
		return "", fmt.Errorf("creating a directory for the statement: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	path := filepath.Join(dir, "statement.sql")
	if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
		return "", err
	}
	editor := cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"), defaultEditor)
	if err := s.runCommand(editor + " " + path); err != nil {
		return "", err
	}
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	content, err := io.ReadAll(io.LimitReader(file, MaxStatement+1))
	if len(content) > MaxStatement {
		err = fmt.Errorf("the edited text has more than %d bytes: run a large script with .read", MaxStatement)
	}
	return strings.TrimSpace(string(content)), errors.Join(err, file.Close())
}
