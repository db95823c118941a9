package repl

import (
	"context"
	"errors"
)

// Operation is the work of a dot command, as a struct of its options. The subcommand with the same name fills that
// struct from its flags, so no value passes through a second parser.
type Operation interface {
	run(context.Context, *Shell) error
}

// Perform runs an operation as the only command of a script. It prints an error, and returns an *Exit for it.
func (s *Shell) Perform(ctx context.Context, o Operation) error {
	s.keep, s.reading = false, new(reading)
	s.operation = o
	defer func() { s.reading, s.operation = nil, nil }()
	err := s.runFlushed(ctx, func(ctx context.Context) error { return o.run(ctx, s) })
	return s.exitOf(s.fail(Statement{}, "", errors.Join(err, s.sink().flush())))
}

// runFlushed calls the function of a command, which an interrupt ends, and flushes its output.
func (s *Shell) runFlushed(ctx context.Context, run func(context.Context) error) error {
	return s.interruptible(ctx, func(ctx context.Context) error {
		err := run(ctx)
		_ = s.sink().Flush() // the caller gets the same error from flush
		s.sayMoved()
		return err
	})
}

// Call is the Operation of a command without options. The caller checks the number of its arguments.
type Call struct {
	Name string
	Args []string
}

func (o Call) run(ctx context.Context, s *Shell) error {
	command, err := s.command(o.Name)
	if err != nil {
		return err
	}
	return command.Run(ctx, s, o.Args)
}
