package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/db/userfile"
)

// Command is a dot command.
type Command struct {
	Name     string // with its dot
	Usage    string // arguments, as help shows them
	Help     string // one line
	Min, Max int    // number of arguments; Max -1 means any number, or restOfLine
	Run      func(ctx context.Context, s *Shell, args []string) error
}

// synopsis returns the name of the command with its arguments.
func (c Command) synopsis() string { return strings.TrimSpace(c.Name + " " + c.Usage) }

func (c Command) takesPath() bool {
	return strings.Contains(c.Usage, "FILE") || strings.Contains(c.Usage, "DIRECTORY")
}

// restOfLine as the maximum number of arguments means that the rest of the line is one argument, with its quotes.
const restOfLine = -2

// builtins returns the shell's own commands. Each group is defined in the file of its topic.
func builtins() []Command {
	commands := []Command{
		{".help", "[COMMAND]", "show this list, or one command", 0, 1, dotHelp},
		{".quit", "", "leave the shell", 0, 0, dotQuit},
		{".exit", "[CODE]", "leave the shell with an exit code", 0, 1, dotExit},
		{".read", "FILE", "run the statements and commands in a file; '|COMMAND' runs those that a command prints", 1, 1, dotRead},
		{".cd", "DIRECTORY", "look for files in DIRECTORY from now on", 1, 1, dotChangeDirectory},
		{".bail", "on|off", "end a script at its first error", 1, 1, dotBail},
		{".echo", "on|off", "print each statement and command of a script before its result", 1, 1, dotEcho},
		{".show", "", "show the settings of the shell", 0, 0, dotShow},
		{".timer", "[on|off]", "print how long each statement took", 0, 1, dotTimer},
		{".changes", "on|off|auto", "print how many rows each statement changed; auto: below tables on a terminal", 1, 1, dotChanges},
		{".eqp", "on|off", "print the query plan before the result of each statement", 1, 1, dotEQP},
		{".print", "[TEXT]", "print a text", 0, restOfLine, dotPrint},
		{".shell", "COMMAND", "run a command of the operating system", 1, restOfLine, dotShell},
		{".edit", "", "change the last statement with $EDITOR, and run it; after Ctrl-C, the discarded one",
			0, 0, dotEdit},
	}
	return slices.Concat(commands, parameterCommands(), outputCommands(), schemaCommands(), databaseCommands(),
		connectCommands(), clusterCommands(), watchCommands(), importCommands(), exportCommands(), restoreCommands())
}

// isCommand reports whether a line that does not continue a statement is a dot command, or means one.
func isCommand(line string) bool {
	line = strings.TrimLeft(line, " \t")
	_, _, habit := findHabit(line)
	return habit || strings.HasPrefix(line, ".") || strings.HasPrefix(line, `\`)
}

// dot runs a dot command of a script. A .use that fails ends every script, because the rest is meant for another
// database.
func (s *Shell) dot(ctx context.Context, name string, number int, line string) error {
	line = strings.TrimSpace(line)
	before := s.failures
	if err := s.runDot(ctx, name, number, line, s.dispatch); err != nil || s.failures == before {
		return err
	}
	if command, _, err := s.findCommand(line); err != nil || command.Name != ".use" {
		return nil // the error is printed
	}
	fmt.Fprintf(s.Stderr, "-- the script ends here, because its statements would run in database %s\n", s.database())
	return errReported
}

// runDot runs a dot command and prints its error.
func (s *Shell) runDot(
	ctx context.Context, name string, number int, line string, dispatch func(context.Context, string) error,
) error {
	s.printSource(line)
	line, wantsRecords := cutQueryTerminator(line)
	if wantsRecords {
		defer func(usual layout) { s.layout = usual }(s.layout)
		s.layout = s.asRecords()
	}
	once, err := s.beginOnce()
	if err != nil {
		return s.fail(Statement{Line: number}, name, err)
	}
	err = s.runFlushed(ctx, func(ctx context.Context) error { return dispatch(ctx, line) })
	if once != nil && s.once == once {
		err = s.endOnce(err)
	}
	return s.fail(Statement{Line: number}, name, errors.Join(err, s.sink().flush()))
}

func (s *Shell) dispatch(ctx context.Context, line string) error {
	command, args, err := s.parse(line)
	if err != nil {
		return err
	}
	return command.Run(ctx, s, args)
}

// findCommand returns the command of a line and the text after its name.
func (s *Shell) findCommand(line string) (command Command, rest string, err error) {
	if line, err = translate(line); err != nil {
		return command, "", err
	}
	name, rest := line, ""
	if end := strings.IndexAny(line, " \t"); end >= 0 {
		name, rest = line[:end], strings.TrimSpace(line[end:])
	}
	command, err = s.command(strings.TrimRight(name, ";"))
	return command, rest, err
}

// parse returns the command of a line and its arguments.
func (s *Shell) parse(line string) (command Command, args []string, err error) {
	command, rest, err := s.findCommand(line)
	if err != nil {
		return command, nil, err
	}
	if command.Max != restOfLine {
		args, err = splitWords(rest, runtime.GOOS == "windows" && command.takesPath())
	} else if rest != "" {
		args = []string{rest}
	}
	if err != nil {
		return command, nil, err
	}
	if len(args) < command.Min || command.Max >= 0 && len(args) > command.Max {
		return command, nil, fmt.Errorf("usage: %s", command.synopsis())
	}
	return command, args, nil
}

// command returns the command with a name, which may lack its dot, or with a unique beginning of its name.
func (s *Shell) command(name string) (Command, error) {
	if !strings.HasPrefix(name, ".") && !strings.HasPrefix(name, `\`) {
		name = "." + name
	}
	var names, found []string
	var match Command
	for _, command := range s.commands {
		if command.Name == name {
			return command, nil
		}
		names = append(names, command.Name)
		if len(name) > 1 && strings.HasPrefix(command.Name, name) {
			match, found = command, append(found, command.Name)
		}
	}
	if len(found) == 1 {
		return match, nil
	}
	if len(found) > 1 {
		return Command{}, fmt.Errorf("\"%s\" is the beginning of several commands: %s", name, strings.Join(found, ", "))
	}
	if near := sqltext.Nearest(name, names); near != "" {
		return Command{}, fmt.Errorf("unknown command \"%s\"; did you mean %s?", name, near)
	}
	return Command{}, fmt.Errorf("unknown command \"%s\"; .help lists the commands", name)
}

// oneOf returns an error if word is not in known. The error suggests the most similar word.
func oneOf(what, word string, known []string) error {
	if slices.Contains(known, word) {
		return nil
	}
	if near := sqltext.Nearest(word, known); near != "" {
		return fmt.Errorf("unknown %s %q; did you mean %s?", what, word, near)
	}
	return fmt.Errorf("unknown %s %q; use one of %s", what, word, strings.Join(known, ", "))
}

// parseOptions calls set for each option among the arguments of a command, and returns the other arguments. values
// describes the values of the known options that have one. "--" ends the options if a name with a dash follows:
// otherwise it is probably a comment of SQL, whose words must not become arguments.
func parseOptions(
	args, known []string, values map[string]string, set func(option, value string) (valid bool),
) (rest []string, _ error) {
	hasDash := func(arg string) bool { return len(arg) > 1 && arg[0] == '-' }
	for i := 0; i < len(args); i++ {
		if args[i] == "--" && slices.ContainsFunc(args[i+1:], hasDash) {
			return append(rest, args[i+1:]...), nil
		}
		if !hasDash(args[i]) {
			rest = append(rest, args[i])
			continue
		}
		option, value, valued := strings.Cut("--"+strings.TrimLeft(args[i], "-"), "=")
		switch wanted := values[option]; {
		case !slices.Contains(known, option):
			return nil, oneOf("option", option, known)
		case wanted == "" && valued:
			return nil, fmt.Errorf("%s takes no value", option)
		case wanted != "" && !valued:
			if i++; i == len(args) {
				return nil, fmt.Errorf("%s requires %s", option, wanted)
			}
			value = args[i]
		}
		if !set(option, value) {
			return nil, fmt.Errorf("%s %q is not %s", option, value, values[option])
		}
	}
	return rest, nil
}

// parseFile parses the arguments of a command that has a file and some switches, such as --force.
func parseFile(c Command, args []string, switches map[string]*bool) (path string, _ error) {
	set := func(option, _ string) bool { *switches[option] = true; return true }
	paths, err := parseOptions(args, slices.Sorted(maps.Keys(switches)), nil, set)
	if len(paths) != 1 {
		return "", cmp.Or(err, fmt.Errorf("usage: %s", c.synopsis()))
	}
	return paths[0], nil
}

// helpColumn is the column at which the descriptions begin in the list of commands.
const helpColumn = 12

// dotHelp prints a line for each command, or the arguments and the whole description of one.
func dotHelp(_ context.Context, s *Shell, args []string) error {
	if len(args) == 1 {
		command, err := s.command(args[0])
		if err != nil {
			return err
		}
		fmt.Fprintf(s.Out(), "%s\n  %s\n", command.synopsis(), Wrap(command.Help, pageWidth-2))
		if command.Name == ".import" {
			fmt.Fprint(s.Out(), importOptions)
		}
		return nil
	}
	for _, command := range s.commands {
		summary, _, _ := strings.Cut(command.Help, ";")
		fmt.Fprintf(s.Out(), "%-*s %s\n", helpColumn, command.Name, summary)
	}
	fmt.Fprintln(s.Out(), "\n.help COMMAND shows the arguments of a command.")
	return nil
}

func dotQuit(context.Context, *Shell, []string) error { return &Exit{ExitOK} }

func dotExit(_ context.Context, _ *Shell, args []string) error {
	code := 0
	if len(args) == 1 {
		if _, err := fmt.Sscanf(args[0], "%d", &code); err != nil || code < 0 || code > 255 {
			return fmt.Errorf("exit code %q is not a number from 0 to 255", args[0])
		}
	}
	return &Exit{code}
}

// maxReads is the depth to which .read may be nested, as in sqlite3.
const maxReads = 25

func dotRead(ctx context.Context, s *Shell, args []string) error {
	if s.reads == maxReads {
		return fmt.Errorf(".read is nested more than %d levels deep: look for a script that reads itself", maxReads)
	}
	s.reads++
	defer func() { s.reads-- }()
	if line, is := strings.CutPrefix(args[0], "|"); is {
		return s.readCommand(ctx, line)
	}
	file, err := userfile.Open(args[0], s.Stdin)
	if err != nil {
		return fmt.Errorf("reading a script: %w", err)
	}
	return errors.Join(s.script(ctx, args[0], file), file.Close())
}

func dotShow(_ context.Context, s *Shell, _ []string) error {
	null := fmt.Sprintf("%q", s.nullText())
	for _, setting := range [][2]string{
		{"bail", switchName(!s.KeepGoing)}, {"changes", s.changes}, {"database", s.database()}, {"echo", switchName(s.echo)}, {"eqp", switchName(s.plans)},
		{"headers", s.headers}, {"level", s.shownLevel()}, {"maxbytes", limitName(s.maxBytes)}, {"mode", s.mode},
		{"node", s.nodeOf(s.Client)}, {"nullvalue", null}, {"output", s.sink().name}, {"pager", s.pagerSetting()},
		{"records", s.records}, {"separator", strconv.Quote(s.separator)}, {"timer", switchName(s.timer)},
	} {
		fmt.Fprintf(s.Out(), "%9s: %s\n", setting[0], setting[1])
	}
	return nil
}

func dotTimer(_ context.Context, s *Shell, args []string) error {
	if len(args) == 0 {
		s.timer = !s.timer
		fmt.Fprintf(s.Out(), "timer: %s\n", switchName(s.timer))
		return nil
	}
	return setSwitch(&s.timer, args[0])
}

func dotChanges(_ context.Context, s *Shell, args []string) error {
	return setAuto(&s.changes, args[0])
}

func dotEQP(_ context.Context, s *Shell, args []string) error {
	return setSwitch(&s.plans, args[0])
}

func dotEcho(_ context.Context, s *Shell, args []string) error {
	return setSwitch(&s.echo, args[0])
}

// dotBail changes the current script and the following ones. A mistake of a user never ends the shell.
func dotBail(_ context.Context, s *Shell, args []string) error {
	on, err := parseSwitch(args[0])
	if err != nil {
		return err
	}
	s.KeepGoing = !on
	if s.reading != nil {
		s.keep = !on
	}
	return nil
}

func dotChangeDirectory(_ context.Context, _ *Shell, args []string) error { return os.Chdir(args[0]) }

func dotPrint(_ context.Context, s *Shell, args []string) error {
	_, err := fmt.Fprintln(s.Out(), strings.Join(args, ""))
	return err
}
