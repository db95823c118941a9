package repl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/control"
)

// sink is a destination of results.
type sink struct {
	*bufio.Writer
	name   string
	file   *os.File // nil for stdout, which the shell must not close, and for a command
	reader *reader  // the command, if there is one
	pager  *pager   // the pager, if there is one
	// visible is the writer below Writer if that is a terminal, or nil.
	visible *visibleWriter
	flushed bool // something was written
}

// stdout returns a sink for Stdout.
func (o *Options) stdout() *sink {
	k := &sink{name: "stdout"}
	k.writeTo(o.Stdout, o.Terminal)
	return k
}

// writeTo sets the writer below the sink.
func (k *sink) writeTo(w io.Writer, terminal bool) {
	if terminal {
		k.visible = &visibleWriter{w: w}
		w = k.visible
	}
	k.Writer = bufio.NewWriterSize(w, 64<<10)
}

// steer calls write, which may send escape sequences to a terminal. It must convert all values with visibleText.
func (k *sink) steer(write func() error) error {
	if k.visible == nil {
		return write()
	}
	if err := k.Flush(); err != nil {
		return err
	}
	k.visible.raw = true
	defer func() { k.visible.raw = false }()
	if err := write(); err != nil {
		return err
	}
	return k.Flush()
}

// openSink returns a sink for a file, or for a command whose name begins with |.
func (s *Shell) openSink(name string) (*sink, error) {
	if line, is := strings.CutPrefix(name, "|"); is {
		return s.openCommand(line)
	}
	file, err := os.Create(name)
	if err != nil {
		return nil, fmt.Errorf("opening the output file: %w", err)
	}
	return &sink{Writer: bufio.NewWriterSize(file, 64<<10), name: name, file: file}, nil
}

// isEmptyFile reports whether the sink is no terminal and has received nothing.
func (k *sink) isEmptyFile() bool { return k.visible == nil && !k.flushed && k.Buffered() == 0 }

// Flush writes the buffer.
func (k *sink) Flush() error {
	k.flushed = k.flushed || k.Buffered() > 0
	return k.Writer.Flush()
}

// flush is like Flush, with the name of the sink in its error.
func (k *sink) flush() error {
	if err := k.Flush(); err != nil {
		return fmt.Errorf("writing to %s: %w", k.name, err)
	}
	return nil
}

// release prints a complete result that a pager has held back, so that it precedes what the shell does next.
func (k *sink) release() error {
	if k.pager == nil {
		return nil
	}
	return k.pager.release()
}

// close ends the output. failure is the error that has cut it short, or nil.
func (k *sink) close(failure error) error {
	err := k.Flush()
	if errors.Is(err, errReaderEnded) || (k.pager != nil && errors.Is(failure, err)) {
		err = nil
	}
	if k.pager != nil {
		err = errors.Join(err, k.pager.finish(failure))
	}
	if k.file != nil {
		err = errors.Join(err, k.file.Close())
	}
	if k.reader != nil {
		err = errors.Join(err, k.reader.Close())
	}
	if err != nil {
		return fmt.Errorf("writing to %s: %w", k.name, err)
	}
	return nil
}

// abandon ends a write that waits for the command.
func (k *sink) abandon() {
	if k.reader != nil {
		_ = k.reader.WriteCloser.Close() // fails if the command has ended
	}
}

func (s *Shell) sink() *sink {
	if s.once != nil {
		return s.once
	}
	return s.output
}

// setOutput sends all further results to a file. "" and "stdout" select Stdout.
func (s *Shell) setOutput(name string) error {
	next := s.stdout()
	if name != "" && name != "stdout" {
		var err error
		if next, err = s.openSink(name); err != nil {
			return err
		}
	}
	previous := s.output
	s.output = next
	return previous.close(nil)
}

// beginOnce returns the file or command that .once has set for the next results, or nil. A command starts now and
// not at .once, because a pager reads keys.
func (s *Shell) beginOnce() (once *sink, err error) {
	line := s.onceCommand
	s.onceCommand = ""
	if s.once == nil && line != "" {
		s.once, err = s.openCommand(line)
	}
	return s.once, err
}

// beginPaging sends the results of a statement to the pager until endOnce. It returns nil if they are not paged.
func (s *Shell) beginPaging(sql string) *sink {
	pager := s.pagerFor(sql)
	if pager == nil {
		return nil
	}
	s.once = &sink{name: "|" + pager.line, pager: pager}
	s.once.writeTo(pager, s.Terminal)
	return s.once
}

// endOnce ends the effect of .once after a statement or command, which returned err. A pager that the user has left
// causes no error.
func (s *Shell) endOnce(err error) error {
	if errors.Is(err, errReaderEnded) {
		err = nil
	}
	once := s.once
	s.once = nil
	if once == nil {
		return err
	}
	return errors.Join(err, once.close(err))
}

// closeOnce closes the file or the command of .once.
func (s *Shell) closeOnce() error { return s.endOnce(nil) }

func outputCommands() []Command {
	return []Command{
		{".mode", "[MODE [TABLE]]", "show or set the output mode; one of " + strings.Join(Modes, ", "), 0, 2, dotMode},
		{".headers", "on|off|auto", "print a line of column names; auto: where the mode has one", 1, 1, dotHeaders},
		{".separator", "[TEXT]", "separate values by TEXT, also in files for .import; without it as the mode does", 0, 1, dotSeparator},
		{".records", "[on|off|auto]", "print a row of a table as lines; auto: if the table does not fit the terminal; without it on or auto in turn", 0, 1, dotRecords},
		{".pager", "auto|on|off|COMMAND", "show each result with a pager: $PAGER, or " + DefaultPager +
			"; auto, the default: only a query that exceeds the screen, outside of transactions",
			1, restOfLine, dotPager},
		{".nullvalue", "TEXT", "show NULL as TEXT", 1, 1, dotNullValue},
		{".maxbytes", "[SIZE|off]", "limit the size of a result in mode box, table or column; default 64 MiB", 0, 1, dotMaxBytes},
		{".output", "[FILE]", "send results to a file; '|COMMAND' sends them to a command, and no argument back to stdout", 0, 1, dotOutput},
		{".once", "FILE", "send the results of the next statement to a file; '|COMMAND' sends them to a command", 1, 1, dotOnce},
	}
}

func dotMode(_ context.Context, s *Shell, args []string) error {
	if len(args) == 0 {
		fmt.Fprintf(s.Out(), "current output mode: %s\n", s.mode)
		return nil
	}
	if err := oneOf("output mode", args[0], Modes); err != nil {
		return err
	}
	if len(args) == 2 && args[0] != "insert" {
		return fmt.Errorf("mode %s takes no table name: only insert does", args[0])
	}
	s.mode = args[0]
	if len(args) == 2 {
		s.table = args[1]
	}
	return nil
}

func dotHeaders(_ context.Context, s *Shell, args []string) error {
	return setAuto(&s.headers, args[0])
}

func dotSeparator(_ context.Context, s *Shell, args []string) error {
	s.separator = strings.Join(args, "")
	return nil
}

func dotRecords(_ context.Context, s *Shell, args []string) error {
	if len(args) == 1 {
		return setAuto(&s.records, args[0])
	}
	s.records = map[bool]string{true: "auto", false: "on"}[s.records == "on"]
	fmt.Fprintf(s.Out(), "records: %s\n", s.records)
	return nil
}

func dotNullValue(_ context.Context, s *Shell, args []string) error {
	s.null = args[0]
	return nil
}

func dotMaxBytes(_ context.Context, s *Shell, args []string) error {
	if len(args) == 0 {
		fmt.Fprintf(s.Out(), "%s\n", limitName(s.maxBytes))
		return nil
	}
	if on, err := parseSwitch(args[0]); err == nil && !on {
		s.maxBytes = 0
		return nil
	}
	limit, err := control.ParseSizeLimit(args[0])
	if err != nil {
		return err
	}
	s.maxBytes = limit
	return nil
}

func limitName(limit int64) string {
	if limit == 0 {
		return "off"
	}
	return strconv.FormatInt(limit, 10)
}

func dotOutput(_ context.Context, s *Shell, args []string) error {
	return s.setOutput(strings.Join(args, ""))
}

func dotOnce(_ context.Context, s *Shell, args []string) error {
	if line, is := strings.CutPrefix(args[0], "|"); is && s.reading == nil {
		s.onceCommand = line
		return s.closeOnce()
	}
	once, err := s.openSink(args[0])
	if err != nil {
		return err
	}
	err = s.closeOnce()
	s.once = once
	return err
}

// parseSwitch parses on or off and their synonyms, as sqlite3 does.
func parseSwitch(word string) (bool, error) {
	switch strings.ToLower(word) {
	case "on", "yes", "true", "1":
		return true, nil
	case "off", "no", "false", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither on nor off", word)
}

// setSwitch sets a setting to on or off. An invalid word does not change it.
func setSwitch(setting *bool, word string) error {
	on, err := parseSwitch(word)
	if err == nil {
		*setting = on
	}
	return err
}

// setAuto sets a setting to on, off or auto.
func setAuto(setting *string, word string) error {
	if word != "auto" {
		on, err := parseSwitch(word)
		if err != nil {
			return err
		}
		word = switchName(on)
	}
	*setting = word
	return nil
}

func switchName(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

// visibleWriter converts text with visibleText before it writes it to a terminal, so that no value, name or error can
// control the terminal. While raw is set, it writes the shell's own escape sequences unchanged.
type visibleWriter struct {
	w   io.Writer
	raw bool
	// rest is the beginning of an incomplete rune.
	rest []byte
}

func (v *visibleWriter) Write(p []byte) (int, error) {
	if v.raw {
		return v.w.Write(p)
	}
	text := append(v.rest, p...)
	whole := len(text) - cutRune(text)
	v.rest = append([]byte(nil), text[whole:]...)
	if _, err := io.WriteString(v.w, visibleText(string(text[:whole]), "")); err != nil {
		return 0, err
	}
	return len(p), nil
}

// cutRune returns how many bytes at the end of text are the beginning of an incomplete rune.
func cutRune(text []byte) int {
	for i := 1; i < utf8.UTFMax && i <= len(text); i++ {
		if tail := text[len(text)-i:]; utf8.RuneStart(tail[0]) {
			if utf8.FullRune(tail) {
				return 0
			}
			return i
		}
	}
	return 0
}
