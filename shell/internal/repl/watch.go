package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/sqltext"
)

// The default and the minimum pause between two runs of .watch.
const (
	watchPause      = time.Second
	leastWatchPause = 100 * time.Millisecond
)

// clearScreen is the escape sequence that clears a terminal.
const clearScreen = "\x1b[H\x1b[2J"

func watchCommands() []Command {
	return []Command{{".watch", "[SECONDS [TIMES]] [COMMAND | SQL]",
		"repeat a statement or a command; every SECONDS (default 1), until Ctrl-C or TIMES runs. The default is the last statement if it only reads, or .nodes", 0, restOfLine, dotWatch}}
}

// dotWatch repeats a dot command or a statement. On a terminal it clears the screen before each run and continues after a
// failure. A script must set the number of runs and ends at the first failure.
func dotWatch(ctx context.Context, s *Shell, args []string) error {
	pause, times, line, err := watchArguments(strings.Join(args, ""))
	if err != nil {
		return err
	}
	if line == "" {
		if s.last != "" && !sqltext.IsSelect(s.last) {
			return errors.New("the last statement may write: type the statement to repeat after .watch")
		}
		line = cmp.Or(s.last, ".nodes")
	}
	if times == 0 && !s.Terminal {
		return errors.New("stdout is not a terminal: give the number of runs, as in .watch 1 10 .nodes")
	}
	execute := func(ctx context.Context) error { return s.execute(ctx, line) }
	if isCommand(line) {
		command, args, err := s.parse(line)
		if err != nil {
			return err
		}
		if command.Name == ".watch" || command.Name == ".read" {
			return fmt.Errorf("%s cannot be repeated by .watch", command.Name)
		}
		execute = func(ctx context.Context) error { return command.Run(ctx, s, args) }
	}
	for run := 1; ; run++ {
		if s.Color {
			if err := s.sink().steer(func() error { _, err := io.WriteString(s.Out(), clearScreen); return err }); err != nil {
				return err
			}
		}
		if err := execute(ctx); err != nil {
			if !s.Terminal || ctx.Err() != nil {
				return err
			}
			fmt.Fprintf(s.Stderr, "error: %s\n", visibleText(err.Error(), ""))
		}
		if err := s.sink().flush(); err != nil {
			return err
		}
		if run == times {
			return nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// watchArguments parses the optional numbers before the command or statement.
func watchArguments(text string) (pause time.Duration, times int, line string, err error) {
	pause = watchPause
	if seconds, rest, found := cutNumber(text); found {
		if !(seconds >= leastWatchPause.Seconds() && seconds <= (24*time.Hour).Seconds()) {
			return 0, 0, "", fmt.Errorf("the pause must be from %v seconds to a day, not %v seconds", leastWatchPause.Seconds(), seconds)
		}
		pause, text = time.Duration(seconds*float64(time.Second)), rest
	}
	if runs, rest, found := cutNumber(text); found {
		if times = int(runs); times < 1 || float64(times) != runs {
			return 0, 0, "", fmt.Errorf("%v is not a number of runs", runs)
		}
		text = rest
	}
	return pause, times, text, nil
}

// cutNumber removes the number with which a text begins.
func cutNumber(text string) (number float64, rest string, found bool) {
	word, rest, _ := strings.Cut(text, " ")
	number, err := strconv.ParseFloat(word, 64)
	return number, strings.TrimSpace(rest), err == nil
}
