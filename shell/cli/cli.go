package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// Exit codes.
const (
	exitOK          = 0
	exitFailed      = 1   // an SQL statement or the command failed
	exitUsage       = 2   // wrong usage, or no connection
	exitRemoved     = 3   // the node was removed from its cluster and cannot start again
	exitHungUp      = 129 // not 0, so that a supervisor restarts a server after a SIGHUP that was meant as a reload
	exitInterrupted = 130
)

// command is a subcommand. It is defined in a file of the same name.
type command struct {
	name    string
	args    string   // arguments after the flags, as shown by help
	summary string   // one line
	actions []string // values of the argument ACTION
	most    int      // maximum number of arguments
	config  bool     // has the flag --config
	// define adds the flags and returns the function that runs the command after they are parsed.
	define func(*pflag.FlagSet) action
}

// action runs a command with its arguments. Its error is printed. The exit code is then 1, unless the error is an
// *exit.
type action func(ctx context.Context, e *Environment, args []string) error

// exit is an error with an exit code. If it has no cause, nothing is printed.
type exit struct {
	code  int
	cause error
}

func (x *exit) Error() string {
	if x.cause == nil {
		return fmt.Sprintf("exit %d", x.code)
	}
	return x.cause.Error()
}

func (x *exit) Unwrap() error { return x.cause }

// errHungUp ends a server that has stopped because of SIGHUP.
var errHungUp error = &exit{code: exitHungUp}

// usageError returns an error in the use of the program.
func usageError(format string, args ...any) error {
	return &exit{exitUsage, fmt.Errorf(format, args...)}
}

func commands() (all []command) {
	for _, group := range commandGroups() {
		all = append(all, group.commands...)
	}
	return all
}

func commandNames() (names []string) {
	for _, c := range commands() {
		names = append(names, c.name)
	}
	return names
}

// Main runs the command in e.Args and returns the exit code.
func Main(e Environment) int {
	quietQUIC()
	name, args := "start", e.Args
	if len(args) > 0 {
		switch first := args[0]; {
		case first == "-h" || first == "--help" || first == "-help":
			name, args = "help", nil
		case first == "--version" || first == "-version":
			name, args = "version", nil
		case !strings.HasPrefix(first, "-"):
			name, args = first, args[1:]
		}
	}
	c, err := findCommand(name)
	if err != nil && isFile(name) {
		c, args, err = demoCommand(), e.Args, nil // as the shell of SQLite, the program opens a database file
	}
	if c.name == "start" || c.name == "proxy" {
		defer e.queueOutput()()
	}
	if err == nil {
		err = e.run(c, args)
	}
	return e.report(c, err)
}

func findCommand(name string) (command, error) {
	for _, c := range commands() {
		if c.name == name {
			return c, nil
		}
	}
	if advice := adviceFor(name, commandEquivalents); advice != "" {
		return command{}, usageError("unknown command %q; %s", name, advice)
	}
	if near := sqltext.Nearest(name, commandNames()); near != "" {
		return command{}, usageError("unknown command %q; did you mean %s?", name, near)
	}
	if strings.ContainsAny(name, "./") {
		return command{}, usageError("there is no file %q; rsqld demo opens a shell with an empty database", name)
	}
	return command{}, usageError("unknown command %q; rsqld help lists the commands", name)
}

// checkAction returns an error unless the first argument of a command is one of its actions.
func checkAction(args []string, usage string, actions []string) error {
	switch {
	case len(args) == 0:
		return usageError("no action given; usage: %s; the actions are %s", usage, strings.Join(actions, ", "))
	case slices.Contains(actions, args[0]):
		return nil
	}
	if near := sqltext.Nearest(args[0], actions); near != "" {
		return usageError("unknown action %q; did you mean %s?", args[0], near)
	}
	return usageError("unknown action %q; the actions are %s", args[0], strings.Join(actions, ", "))
}

// run parses the arguments of a command and runs it.
func (e *Environment) run(c command, args []string) error {
	flags, act := c.flags()
	err := flags.ParseAll(normalize(flags, args), func(flag *pflag.Flag, value string) error {
		return e.setFlag(flags, flag, value)
	})
	if errors.Is(err, pflag.ErrHelp) {
		printHelp(e.Stdout, c)
		return nil
	}
	if err != nil {
		return flagError(flags, err)
	}
	if args, err = e.arguments(c, flags); err != nil {
		return err
	}
	if err := restrictFlags(c, flags, args); err != nil {
		return err
	}
	if c.name == "start" && e.Environ != nil {
		if err := refuseArchiveVariables(flags, e.Environ()); err != nil {
			return err
		}
	}
	visible := visibleSecrets(flags)
	if err := fillFlags(flags, e.LookupEnv, c.config); err != nil {
		return err
	}
	e.warnVisible(flags, visible)
	if isClient(flags) {
		fmt.Fprint(e.Stderr, selectionOf(flags).notes)
	}
	if len(args) > c.most {
		return usageError("unexpected argument %q; usage: %s", args[c.most], usageLine(c))
	}
	run := func() error { return act(context.Background(), e, args) }
	if os.Geteuid() == 0 {
		return keepingOwners(nodeDirectories(flags, args), run)
	}
	return run()
}

// userTokens matches a token that the user has given in place of a name.
var userTokens = regexp.MustCompile(`rsqld_[^\s/]*_[[:alnum:]]{20,}\w*`)

// report prints an error and returns the exit code.
func (e *Environment) report(c command, err error) int {
	if err == nil {
		return exitOK
	}
	code := exitCode(err)
	if silent(err) {
		return code
	}
	program := "rsqld"
	if c.name != "" && c.name != "start" {
		program += " " + c.name
	}
	fmt.Fprintf(e.Stderr, "%s: %s\n", program, repl.Visible(userTokens.ReplaceAllString(err.Error(), "TOKEN")))
	return code
}

// silent reports whether nothing is printed for an error, because there is none or it is only an exit code.
func silent(err error) bool {
	x, is := errors.AsType[*exit](err)
	return err == nil || is && x.cause == nil
}

// exitCode returns the exit code for an error.
func exitCode(err error) int {
	if x, is := errors.AsType[*exit](err); is {
		return x.code
	}
	return exitFailed
}

// flags returns a new set of the flags of the command, and the action that uses their values.
func (c command) flags() (*pflag.FlagSet, action) {
	flags := pflag.NewFlagSet(c.name, pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.Usage = func() {}
	flags.SortFlags = false
	return flags, c.define(flags)
}
