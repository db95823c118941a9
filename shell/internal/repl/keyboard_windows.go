package repl

import (
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// keyboard is standard input. On Windows, the line editor reads the key events of the console one by one, including
// those of pasted text, so there are no blocks.
type keyboard struct{ terminal *os.File }

func (k *keyboard) open(func()) (editor *os.File, err error) { return k.terminal, nil }

func (k *keyboard) serve(prompt func() (string, error)) (string, error) { return prompt() }

func (k *keyboard) takeBlock() []byte { return nil }

// discard removes the waiting input, whose text stays unknown. isComplete is true if there was none.
func (k *keyboard) discard() (text string, isComplete bool) {
	isComplete = true
	for isPasted() && windows.FlushConsoleInputBuffer(windows.Handle(k.terminal.Fd())) == nil {
		isComplete = false
		time.Sleep(pastePause)
	}
	return "", isComplete
}

// isPasted reports whether more input arrived together with the key that the line editor has read. A pressed key is
// followed only by its release event.
func isPasted() bool {
	var events uint32
	err := windows.GetNumberOfConsoleInputEvents(windows.Handle(os.Stdin.Fd()), &events)
	return err == nil && events > 1
}

// isAborting returns false, because the line editor reads Ctrl-C itself.
func (*keyboard) isAborting() bool { return false }

// takeAbort returns false, because the waiting input stays unknown.
func (*keyboard) takeAbort() bool { return false }

// hasInput returns false. Only the automatic pager asks, which Windows lacks.
func (*keyboard) hasInput() bool { return false }
