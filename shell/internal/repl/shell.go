package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/userfile"
)

// Options are the options of a Shell. Client, Stdout and Stderr are required.
type Options struct {
	Client Client
	Stdout io.Writer
	Stderr io.Writer
	// Stdin is the file - of .import, .read and .restore. It must be nil if the shell reads its commands from there.
	Stdin io.Reader

	// Open opens another session with the cluster, in the database with a name, or in the user's own one if it is empty. .use
	// closes Client and replaces it by such a session, so the caller must close the Client that the Shell has at the end. If
	// Open is nil, .use fails.
	Open func(ctx context.Context, database string) (Client, error)
	// Connect opens a session for .connect. It and the later ones of Open stay at the node with an address, or use any
	// node if that is empty. Members returns the known nodes without a request. Both may be nil.
	Connect func(ctx context.Context, database, address string) (Client, error)
	Members func() []driver.Member
	// Selected is set if the user has named the database of Client. Otherwise backups, dumps and restores fail beside others.
	Selected bool
	// Cluster, if not empty, names the cluster in questions, such as "the cluster at db1:4001".
	Cluster string
	// RestoreName, if not empty, replaces the path of a temporary file in the messages of .restore.
	RestoreName string

	// Terminal is set if Stdout is a terminal. The default mode is then box instead of csv.
	Terminal bool
	// Color is set if Stdout and Stderr support ANSI escape sequences.
	Color bool
	// Live is set if Stderr is a terminal. Progress is then one line that is overwritten.
	Live bool
	// Width returns the width of the terminal in columns, or 0 if there is none. Nil means 0.
	Width func() int
	// Mode and Level are the initial output mode and consistency level. Empty strings select the defaults.
	Mode, Level string
	// KeepGoing makes scripts continue after an error, except after that of .use. Failures counts the errors.
	KeepGoing bool

	// Interrupts receives the user's interrupts (Ctrl-C). It may be nil.
	Interrupts <-chan os.Signal
	// Abort ends the program. The shell calls it at the second interrupt if the statement has not ended after the first
	// one.
	Abort func()

	// Confirm asks a question that the user answers with yes or no. If it is nil, Interact asks through its Editor, and
	// a Script cannot ask.
	Confirm func(ctx context.Context, question string) (bool, error)

	// Lend calls run while the terminal has its normal mode, for a command of the operating system that uses it. Nil calls run.
	Lend func(run func() error) error

	// Commands are additional dot commands.
	Commands []Command
	// Now returns the current time. The default is time.Now.
	Now func() time.Time
}

// Shell executes SQL and dot commands and prints the results. It must be used by one goroutine at a time.
type Shell struct {
	Options
	layout
	commands    []Command
	level       string
	timer       bool
	changes     string         // "on", "off", or "auto", which prints the number of rows below tables on a terminal
	total       int64          // rows changed by the session, for .changes
	plans       bool           // print the plan of each statement
	echo        bool           // print the source of scripts
	last        string         // last statement that the user typed
	pager       string         // command through which results are displayed, autoPager, or "" for none
	height      func() int     // lines of the terminal, or 0; nil unless a user types at one that can show a pager
	onceCommand string         // command of .once, which starts with the next statement
	values      map[string]any // values of parameters by name, without the first character
	maxBytes    int64          // of text in one answer in a tabular mode; 0: no limit
	failures    int
	unknown     bool // the outcome of the last statement is unknown
	uncommitted bool // the open transaction may have written

	output   *sink    // destination of results: Stdout or the file of .output
	once     *sink    // file or command of .once, which replaces output for one statement
	catching bool     // a goroutine is watching for interrupts
	keep     bool     // continue after an error
	typed    bool     // a user types the input, and the prompt shows an open transaction
	reading  *reading // the current script; nil while the user types
	node     uint64   // last node of the session
	nodeName string   // its name
	isPinned bool     // .connect has chosen the node
	entered  string   // the typed lines since the last first prompt
	schema   schema

	operation Operation // the argument of Perform while that runs

	hasTypedAhead func() bool // reports whether input is waiting; nil if that is not known
	hasNextStep   bool        // the current entry continues after the step that runs

	discarded string // incomplete text that the user has discarded after last; only .edit may use it
	edited    string // result of .edit in the current entry, for the history
	queued    string // query that runs after the current command

	reads int // the depth of .read
}

// Exit is returned when the shell must end with an exit code.
type Exit struct{ Code int }

// Error returns the code as text.
func (e *Exit) Error() string { return fmt.Sprintf("exit %d", e.Code) }

// Exit codes of the shell.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitInterrupted = 130
)

var (
	// errInterrupted is the cause of a statement's context when the user pressed Ctrl-C.
	errInterrupted = errors.New("interrupted")
	// errReported replaces an error that was printed.
	errReported = errors.New("reported")
)

// New returns a Shell. It fails if options.Mode or options.Level is not valid.
func New(options Options) (*Shell, error) {
	s := &Shell{Options: options, level: options.Level, schema: schema{stale: true}}
	s.node, s.nodeName = options.Client.Node(), nodeName(options.Client)
	s.maxBytes, s.changes, s.values = DefaultMaxBytes, "auto", make(map[string]any)
	s.pager = autoPager
	s.layout = layout{mode: "csv", headers: "auto", records: "auto", null: nullUnset, table: "table"}
	if options.Terminal {
		s.layout.mode = "box"
	}
	s.layout.mode = cmp.Or(options.Mode, s.layout.mode)
	if err := oneOf("output mode", s.layout.mode, Modes); err != nil {
		return nil, err
	}
	if err := oneOf("level", s.shownLevel(), Levels); err != nil {
		return nil, err
	}
	if s.Live {
		s.Stderr = wrapper{s.Stderr, s.width}
	}
	if s.Now == nil {
		s.Now = time.Now
	}
	s.commands = append(builtins(), options.Commands...)
	slices.SortFunc(s.commands, func(a, b Command) int { return strings.Compare(a.Name, b.Name) })
	s.output = s.stdout()
	return s, nil
}

// Failures returns the number of failed statements and commands.
func (s *Shell) Failures() int { return s.failures }

// Out returns the current destination of results.
func (s *Shell) Out() io.Writer { return s.sink() }

// Close flushes the output and closes the file of .output, if there is one. It does not close the client.
func (s *Shell) Close() error {
	return errors.Join(s.closeOnce(), s.setOutput(""))
}

// EndInput takes the result of Interact or of the last Script, and returns that of the whole input. If a transaction is
// still open, it rolls it back and prints that. Scripts then fail with ExitFailed, unless it has only read. A
// transaction may span several scripts.
func (s *Shell) EndInput(ctx context.Context, result error) error {
	if s.Client.Transaction() == driver.TxNone {
		return result
	}
	if err := Execute(context.WithoutCancel(ctx), s.Client, driver.Request{SQL: "ROLLBACK"}, nil); err != nil {
		s.report(Statement{}, "", fmt.Errorf("the open transaction is not committed, and its results are not confirmed: %w", err))
		return cmp.Or(failure(result), error(&Exit{ExitFailed}))
	}
	if s.typed || failure(result) != nil {
		fmt.Fprintln(s.Stderr, "the open transaction was rolled back")
		return result
	}
	if !s.uncommitted {
		s.warnf("the script ends inside a transaction that has only read: end it with COMMIT or ROLLBACK")
		return result
	}
	s.report(Statement{}, "", errors.New("the script ends inside a transaction, which was rolled back: end it with COMMIT or ROLLBACK"))
	return &Exit{ExitFailed}
}

// noteRequest records after a request whether a rollback would lose a write.
func (s *Shell) noteRequest(mayWrite bool) {
	s.uncommitted = (s.uncommitted || mayWrite) && s.Client.Transaction() != driver.TxNone
}

// failure returns the result of a script, or nil if it is an exit with ExitOK.
func failure(result error) error {
	if exit, is := errors.AsType[*Exit](result); is && exit.Code == ExitOK {
		return nil
	}
	return result
}

// Script runs a script until its end, or until the first error unless KeepGoing is set. Errors contain name; it is
// empty for a text given on the command line. The script may be compressed with gzip. Script returns nil or an *Exit.
func (s *Shell) Script(ctx context.Context, name string, script io.Reader) error {
	return s.exitOf(s.script(ctx, name, script))
}

// exitOf converts an error of the shell into an *Exit.
func (s *Shell) exitOf(err error) error {
	var exit *Exit
	switch {
	case err == nil || errors.As(err, &exit):
		return err
	case errors.Is(err, errInterrupted):
		fmt.Fprintln(s.Stderr, "interrupted")
		return &Exit{ExitInterrupted}
	default:
		return &Exit{ExitFailed}
	}
}

// script is like Script, but returns the errors of the shell: errReported, errInterrupted or *Exit.
func (s *Shell) script(ctx context.Context, name string, script io.Reader) (err error) {
	defer func(keep bool) { s.keep = keep }(s.keep)
	s.keep = s.KeepGoing
	text := userfile.NewText(script)
	lines := userfile.NewLines(text, maxDumpStatement)
	if name == "" {
		lines.KeepCR()
	}
	next, stop := s.lines(lines)
	defer stop()
	outer := s.reading
	s.reading = &reading{name: name, text: text}
	defer func() {
		err = errors.Join(err, s.reading.close())
		s.reading = outer
	}()
	splitter := newInputSplitter()
	for {
		line, end := next()
		if errors.Is(end, errInterrupted) {
			return end
		}
		if end != nil && end != io.EOF {
			return s.failLoad(Statement{}, fmt.Errorf("reading %s: %w", cmp.Or(name, "the text"), end))
		}
		if name != "" && !splitter.Pending() {
			if err := userfile.CheckComments(line); err != nil {
				return s.failLoad(Statement{}, fmt.Errorf("%s:%d: %w", name, splitter.Line(), err))
			}
		}
		if err := s.feed(ctx, name, splitter, line); err != nil {
			return err
		}
		if end == io.EOF {
			if statement, ok := splitter.Rest(); ok {
				if err := s.executeOrLoad(ctx, name, statement); err != nil {
					return err
				}
			}
			return s.endReading(ctx)
		}
		if splitter.limit = MaxStatement; s.reading.load != nil {
			splitter.limit = maxDumpStatement
		}
	}
}

// lines returns a function that returns the next line, with the error that ended it. An interrupt ends the wait for a
// line and abandons the read, unless a command is already watching for interrupts.
func (s *Shell) lines(script *userfile.Lines) (next func() (string, error), stop func()) {
	if s.catching || s.Interrupts == nil {
		return script.NextSQL, func() {}
	}
	type read struct {
		line string
		err  error
	}
	// Lines that have arrived together are passed together, because a switch of goroutines takes longer than a
	// row of a dump.
	parts, done := make(chan []read), make(chan struct{})
	go func() {
		for err := error(nil); err == nil; {
			var part []read
			for len(part) == 0 || err == nil && script.HasLine() {
				var line string
				line, err = script.NextSQL()
				part = append(part, read{line, err})
			}
			select {
			case parts <- part:
			case <-done:
				return
			}
		}
	}()
	var part []read
	next = func() (string, error) {
		if len(part) == 0 {
			select {
			case part = <-parts:
			case <-s.Interrupts:
				return "", errInterrupted
			}
		}
		select {
		case <-s.Interrupts:
			return "", errInterrupted
		default:
		}
		r := part[0]
		part = part[1:]
		return r.line, r.err
	}
	return next, func() { close(done) }
}

// feed processes a line: a dot command, or text that may complete statements.
func (s *Shell) feed(ctx context.Context, name string, splitter *Splitter, line string) error {
	if !splitter.Pending() && isCommand(line) {
		number := splitter.Line()
		if err := splitter.Feed("\n"); err != nil {
			return err
		}
		splitter.Next()
		if err := s.release(ctx, Statement{Line: number}); err != nil { // no dump contains a command
			return err
		}
		return s.dot(ctx, name, number, line)
	}
	if err := splitter.Feed(line); err != nil {
		splitter.Reset()
		if s.reading != nil && s.reading.load != nil {
			return s.failLoad(Statement{}, err)
		}
		return s.fail(Statement{}, name, err)
	}
	for {
		statement, ok := splitter.Next()
		if !ok {
			return nil
		}
		if err := s.executeOrLoad(ctx, name, statement); err != nil {
			return err
		}
	}
}

// statementsOf yields the statements of a dump. An error is the last element.
func statementsOf(dump io.Reader) iter.Seq2[Statement, error] {
	return func(yield func(Statement, error) bool) {
		lines, splitter := userfile.NewLines(dump, maxDumpStatement), NewSplitter()
		splitter.limit = maxDumpStatement
		for end := error(nil); end == nil; {
			var line string
			line, end = lines.NextSQL()
			if end == nil || end == io.EOF {
				end = cmp.Or(splitter.Feed(line), end)
			}
			if end != nil && end != io.EOF {
				yield(Statement{}, end)
				return
			}
			for statement, ok := splitter.Next(); ok; statement, ok = splitter.Next() {
				if !yield(statement, nil) {
					return
				}
			}
		}
		if statement, ok := splitter.Rest(); ok {
			yield(statement, nil)
		}
	}
}
