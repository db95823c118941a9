package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// An entry is the text that one Enter submits. It ends at its first error, because the rest was written in the belief
// that all before it succeeds. The same holds for input that is already waiting, which is how a paste arrives from a
// terminal that does not mark it.

// step is a statement or a dot command of an entry.
type step struct {
	Statement
	isCommand bool
}

// stepsOf returns the steps that the lines of a text complete. The splitter keeps an incomplete statement.
func stepsOf(splitter *Splitter, text string) (steps []step, err error) {
	for line := range strings.Lines(text) {
		if !splitter.Pending() && isCommand(line) {
			steps = append(steps, step{Statement{Text: strings.TrimSpace(line)}, true})
			continue
		}
		if err := splitter.Feed(line); err != nil {
			return steps, err
		}
		for statement, ok := splitter.Next(); ok; statement, ok = splitter.Next() {
			steps = append(steps, step{Statement: statement})
		}
	}
	return steps, nil
}

// enter runs an entry. It returns nil or an *Exit.
func (s *Shell) enter(ctx context.Context, editor Editor, splitter *Splitter, text string) error {
	before := s.Client.Transaction()
	steps, err := stepsOf(splitter, text+"\n")
	if err != nil {
		err = s.fail(Statement{}, "", err)
	} else {
		steps, err = s.runSteps(ctx, steps)
	}
	if exit, is := errors.AsType[*Exit](err); is {
		return exit
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, errInterrupted) {
		fmt.Fprintln(s.Stderr, "interrupted")
	}
	skipped := skipRest(editor, splitter, steps)
	if skipped != "" {
		fmt.Fprintf(s.Stderr, "-- skipped %s\n", skipped)
	}
	if now := s.Client.Transaction(); skipped != "" || now == driver.TxOpen && before != now {
		fmt.Fprintf(s.Stderr, "-- %s\n", transactionNotes[now])
	}
	return nil
}

var transactionNotes = map[driver.TxState]string{
	driver.TxNone:   "no transaction is open",
	driver.TxOpen:   "a transaction is open: continue it, or undo it with ROLLBACK;",
	driver.TxFailed: "the transaction has failed: end it with ROLLBACK;",
}

// runSteps runs steps until one fails or the user interrupts them, and returns those that have not begun.
func (s *Shell) runSteps(ctx context.Context, steps []step) (rest []step, err error) {
	for failures := s.failures; len(steps) > 0 && err == nil; steps = steps[1:] {
		s.hasNextStep = len(steps) > 1
		switch next := steps[0]; {
		case s.interrupted(ctx):
			return steps, errInterrupted
		case next.isCommand:
			err = s.runDot(ctx, "", 0, next.Text, s.dispatchTyped)
			err = cmp.Or(err, s.runQueued(ctx))
		default:
			err = s.run(ctx, "", next.Statement)
		}
		if err == nil && s.failures > failures { // in a script of .read, after .bail off
			err = errReported
		}
	}
	return steps, err
}

// runQueued runs the query that a command has left, if there is one, as if the user had typed it.
func (s *Shell) runQueued(ctx context.Context) error {
	query := s.queued
	s.queued = ""
	if query == "" {
		return nil
	}
	return s.run(ctx, "", Statement{Text: query, Line: 1})
}

// skipRest discards the incomplete statement and the waiting input, and describes them together with the steps that
// precede them. The result is empty if there is nothing.
func skipRest(editor Editor, splitter *Splitter, steps []step) string {
	defer splitter.Reset()
	if terminal, is := editor.(*Terminal); is {
		waiting, isComplete := terminal.keyboard.discard()
		more, err := stepsOf(splitter, waiting)
		if err != nil || !isComplete {
			return "the rest of the input"
		}
		steps = append(steps, more...)
	}
	if statement, ok := splitter.Rest(); ok {
		steps = append(steps, step{Statement: statement})
	}
	if len(steps) == 0 {
		return ""
	}
	const columns = 40
	first, _ := sourceLine(joinLines(steps[0].Text), 0, columns)
	if len(steps) == 1 {
		return "1 statement: " + first
	}
	return fmt.Sprintf("%s, beginning with: %s", counted(len(steps), "statement"), first)
}
