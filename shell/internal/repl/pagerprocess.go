package repl

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
)

// pagerProcess is a pager that reads a backlog. The shell thus receives a result at the speed of the node, which ends
// a read after its time limit, while the user takes any time.
type pagerProcess struct {
	text     *backlog
	hasEnded atomic.Bool
	running  sync.WaitGroup

	// The fields below are valid after running.
	sent, unread int64 // bytes that have entered the pipe, and those of them that the pager has left there
	sendErr      error
	drainErr     error
	exitErr      error
}

// startPager starts a command line with additional environment variables. However the command ends, the terminal then
// has its present mode again. The caller must call wait.
func startPager(line string, variables []string) (*pagerProcess, error) {
	output, input, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("making a pipe for the pager: %w", err)
	}
	script := line
	if runtime.GOOS != "windows" {
		// Otherwise Ctrl-C or Ctrl-\ ends sh, while a pager that survives it keeps the terminal.
		script = "trap : INT QUIT; " + line
	}
	command := systemCommand(script)
	command.Stdin = output
	// The shell prints UTF-8 in every locale. The user's own LESSCHARSET is later in the list, so it applies.
	command.Env = slices.Concat([]string{"LESSCHARSET=utf-8"}, os.Environ(), variables)
	release := guardTerminal()
	if err := command.Start(); err != nil {
		release()
		return nil, errors.Join(fmt.Errorf("starting %q: %w", line, err), input.Close(), output.Close())
	}
	p := &pagerProcess{text: newBacklog()}
	p.running.Go(func() { p.sendErr = errors.Join(p.send(input), input.Close()) })
	p.running.Go(func() {
		p.exitErr = command.Wait()
		release()
		p.hasEnded.Store(true)
		p.unread, p.drainErr = io.Copy(io.Discard, output) // it also releases send from a full pipe
		p.drainErr = errors.Join(p.drainErr, output.Close())
	})
	return p, nil
}

// guardTerminal returns a function that restores the present mode of the terminal. Until its call, Ctrl-\ does not end
// the program, which would leave the mode of the pager behind.
func guardTerminal() (release func()) {
	restoreMode := saveMode()
	unread := make(chan os.Signal, 1)
	signal.Notify(unread, syscall.SIGQUIT)
	return func() {
		restoreMode()
		signal.Stop(unread)
	}
}

// send copies the backlog to the pipe until the text or the pager ends.
func (p *pagerProcess) send(pipe io.Writer) error {
	chunk := make([]byte, 64<<10)
	for !p.hasEnded.Load() {
		n, err := p.text.Read(chunk)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading the temporary copy of the result: %w", err)
		}
		if _, err := pipe.Write(chunk[:n]); err != nil {
			return err
		}
		p.sent += int64(n)
	}
	return nil
}

// wait ends the text with a last part, and waits for the end of the pager. The caller must then remove the backlog.
func (p *pagerProcess) wait(last string) (hasRead bool, err error) {
	p.text.end(last)
	p.running.Wait()
	return p.sent > p.unread, errors.Join(p.sendErr, p.drainErr)
}
