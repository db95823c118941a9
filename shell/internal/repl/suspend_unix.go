//go:build unix

package repl

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/peterh/liner"
)

// suspend stops the program, as the terminal does at Ctrl-Z in its normal mode, and restores the terminal until the
// program continues. The kernel ignores the signal if no shell can continue the program.
func suspend(restore func()) {
	mode, err := liner.TerminalMode()
	restore()
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	defer signal.Stop(continued)
	if syscall.Kill(0, syscall.SIGTSTP) == nil {
		select {
		case <-continued:
		case <-time.After(100 * time.Millisecond): // the signal was ignored
		}
	}
	if err == nil {
		_ = mode.ApplyMode() // fails if the terminal is closed, which the next read reports
	}
	fmt.Print(pasteModeOn)
	_ = syscall.Kill(syscall.Getpid(), syscall.SIGWINCH) // makes the line editor redraw its line
}
