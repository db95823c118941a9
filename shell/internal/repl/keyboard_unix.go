//go:build unix

package repl

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/peterh/liner"
	"golang.org/x/sys/unix"
)

// keyPause is how long the keyboard waits for input that a terminal sends immediately after other input.
const keyPause = 25 * time.Millisecond

const ctrlC, ctrlD = 0x03, 0x04

// abortKeys replace Ctrl-C, at which the line editor forgets its line. Insert ends a search or a completion, and the
// tab then shows the line to Terminal.tab.
const abortKeys = "\x1b[2~\t\x03"

// keyboard reads standard input for the line editor, one line for each prompt, so that the shell reads nothing from the
// terminal while a statement runs.
type keyboard struct {
	terminal *os.File
	editor   *os.File // a pipe
	prompts  chan struct{}
	restore  func() // result of saveWithoutPaste
	// isReading is set until a prompt has received its line end. Ctrl-D ends a prompt without one.
	isReading bool
	// hasAborted is set from abortKeys until the end of the prompt.
	hasAborted atomic.Bool

	mu sync.Mutex // held while a line is read
	keys
}

// open returns the file that the line editor reads.
func (k *keyboard) open(restore func()) (editor *os.File, err error) {
	editor, k.editor, err = os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("making a pipe for the keyboard: %w", err)
	}
	k.prompts, k.restore = make(chan struct{}, 1), restore
	go func() {
		defer k.editor.Close()
		chunk := make([]byte, 64<<10)
		for range k.prompts {
			if k.forwardLine(chunk) != nil {
				return // the editor reports the end of the input
			}
		}
	}()
	return editor, nil
}

// serve forwards the input for one prompt of the line editor.
func (k *keyboard) serve(prompt func() (string, error)) (string, error) {
	if !k.isReading {
		k.prompts <- struct{}{}
	}
	line, err := prompt()
	k.hasAborted.Store(false)
	k.isReading = err != nil && !errors.Is(err, liner.ErrPromptAborted)
	return line, err
}

func (k *keyboard) forwardLine(chunk []byte) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for paused := false; ; {
		out, need := k.convert(paused)
		if before, aborts := bytes.CutSuffix(out, []byte{ctrlC}); aborts {
			k.hasAborted.Store(true)
			out = append(before, abortKeys...)
		}
		if _, err := k.editor.Write(out); err != nil || need == needNothing {
			return err
		}
		paused = need == needPause && !k.inputWithin(keyPause)
		if need == needSuspend {
			suspend(k.restore)
		} else if !paused {
			n, err := k.terminal.Read(chunk)
			if err != nil {
				return err
			}
			k.in = append(k.in, chunk[:n]...)
		}
	}
}

// isAborting reports whether the user has pressed Ctrl-C at the current prompt.
func (k *keyboard) isAborting() bool { return k.hasAborted.Load() }

// takeBlock returns the paste for which the line editor has received blockKeys.
func (k *keyboard) takeBlock() (text []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	text, k.block = k.block, nil
	return text
}

// discard removes the input that is waiting or still arriving, except for a final Ctrl-D. It returns the text, and
// whether that is all of it.
func (k *keyboard) discard() (text string, isComplete bool) {
	if k.isReading {
		return "", true
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	waiting, chunk := k.in, make([]byte, 64<<10)
	for k.inputWithin(keyPause) || len(bytes.TrimSpace(waiting)) > 0 && k.inputWithin(pastePause) {
		n, err := k.terminal.Read(chunk)
		if err != nil {
			break // the next prompt meets it again
		}
		if len(waiting) <= maxPaste {
			waiting = append(waiting, chunk[:n]...)
		}
	}
	k.in = nil
	if rest, leaves := bytes.CutSuffix(waiting, []byte{ctrlD}); leaves {
		waiting, k.in = rest, []byte{ctrlD}
	}
	unmarked := strings.NewReplacer(string(pasteBegin), "", string(pasteEnd), "")
	return unmarked.Replace(string(lineEnds(waiting))), len(waiting) <= maxPaste
}

// takeAbort reports whether a Ctrl-C is waiting behind the line of a prompt, and then discards the input before it.
func (k *keyboard) takeAbort() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	chunk := make([]byte, 4<<10)
	for len(k.in) <= maxPaste && k.inputWithin(0) {
		n, err := k.terminal.Read(chunk)
		if err != nil {
			break // the next prompt meets it again
		}
		k.in = append(k.in, chunk[:n]...)
	}
	return k.skipToAbort()
}

// hasInput reports whether the user has typed a line that no prompt has read.
func (k *keyboard) hasInput() bool {
	if k.isReading { // the reader holds mu until the next line
		return k.inputWithin(0)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(bytes.TrimSpace(k.in)) > 0 || k.inputWithin(0)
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
