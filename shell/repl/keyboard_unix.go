//go:build unix

package repl

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// keyPause is how long the keyboard waits for input that a terminal sends immediately after other input.
const keyPause = 25 * time.Millisecond

// keyboard reads standard input for the line editor, one line for each prompt, so that the shell reads nothing from the
// terminal while a statement runs.
type keyboard struct {
	keys
	terminal *os.File
	editor   *os.File // a pipe
	prompts  chan struct{}
	restore  func() // result of SaveTerminal
}

// openKeyboard returns the file that the line editor reads, and a function that must be called before each prompt.
func openKeyboard(folds *folds, restore func()) (editor *os.File, prompt func(), err error) {
	editor, w, err := os.Pipe()
	if err != nil {
		return nil, nil, fmt.Errorf("making a pipe for the keyboard: %w", err)
	}
	k := &keyboard{keys: keys{folds: folds}, terminal: os.Stdin, editor: w, prompts: make(chan struct{}, 1), restore: restore}
	go k.run()
	return editor, func() {
		select {
		case k.prompts <- struct{}{}:
		default: // Ctrl-D ended the previous prompt, and run is still reading its line
		}
	}, nil
}

// run forwards input to the line editor until standard input ends.
func (k *keyboard) run() {
	defer k.editor.Close()
	chunk := make([]byte, 64<<10)
	for range k.prompts {
		for paused, need := false, needInput; need != needNothing; {
			var out []byte
			out, need = k.convert(paused)
			if _, err := k.editor.Write(out); err != nil {
				return
			}
			paused = need == needPause && !k.inputWithin(keyPause)
			if need == needSuspend {
				suspend(k.restore)
			}
			if paused || need == needSuspend || need == needNothing {
				continue
			}
			n, err := k.terminal.Read(chunk)
			if err != nil {
				return
			}
			k.in = append(k.in, chunk[:n]...)
		}
	}
}

// inputWithin reports whether the terminal has input before pause has passed.
func (k *keyboard) inputWithin(pause time.Duration) bool {
	for end := time.Now().Add(pause); ; {
		fds := []unix.PollFd{{Fd: int32(k.terminal.Fd()), Events: unix.POLLIN}}
		n, err := unix.Poll(fds, max(0, int(time.Until(end).Milliseconds())))
		if !errors.Is(err, unix.EINTR) {
			return n > 0
		}
	}
}

// isPasted returns false, because the keyboard converts pasted tabs to text.
func isPasted() bool { return false }
