package repl

import (
	"context"
	"fmt"
	"os"
	"strings"
)

// People end a dot command with a semicolon, as they do a statement, and write ~/ as in their login shell. Only typed
// commands get these meanings: in a script, both may be a part of a file's name.

// dispatchTyped runs a dot command that the user has typed.
func (s *Shell) dispatchTyped(ctx context.Context, line string) error {
	command, args, err := s.parseTyped(line)
	if err != nil {
		return err
	}
	return command.Run(ctx, s, args)
}

// parseTyped returns the command of a typed line and its arguments.
func (s *Shell) parseTyped(line string) (command Command, args []string, err error) {
	if command, args, err := s.parse(line); err != nil || !command.usesSemicolon(args) {
		line = strings.TrimSuffix(line, ";")
	}
	if command, args, err = s.parse(line); err != nil || !command.takesPath() {
		return command, args, err
	}
	for i, arg := range args {
		isInHome := strings.HasPrefix(arg, "~/") || arg == "~" && command.Name == ".cd"
		if !isInHome || awaitsValue(args[:i]) {
			continue
		}
		home, err := os.UserHomeDir()
		if err != nil {
			return command, nil, fmt.Errorf("expanding %q: %w: write the whole path", arg, err)
		}
		args[i] = home + arg[1:]
	}
	return command, args, nil
}

// usesSemicolon reports whether a semicolon at the end of the arguments belongs to the last one: to free text, to a
// command of the operating system, or as the whole value of a setting such as a separator.
func (c Command) usesSemicolon(args []string) bool {
	if len(args) == 0 {
		return false
	}
	before, last := args[:len(args)-1], args[len(args)-1]
	if last != "" && strings.Trim(last, ";") == "" && (strings.Contains(c.Usage, "TEXT") || awaitsValue(before)) {
		return true
	}
	return c.Max == restOfLine || strings.HasPrefix(last, "|") ||
		strings.HasPrefix(last, "-") && strings.HasSuffix(last, "=;")
}
