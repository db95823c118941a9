package repl

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/term"
)

// A terminal is read without the line editor if it has TERM=dumb, or is too narrow, as one without a size is. Linux then
// drops the bytes of a line after the first 4,095, and no program can tell whether it has done so.
const (
	// maxPlainLine is the maximum length of such a line in bytes. It leaves room for the marks of a paste.
	maxPlainLine = 4000
	// plainPiece is the number of bytes after which liner returns a part of such a line as if it were complete.
	plainPiece = 4096
	// minEditColumns is the room that liner needs behind the prompt to edit a line.
	minEditColumns = 10
)

// terminalSize returns the size of standard output, or zeros if it has none.
func terminalSize() (columns, lines int) {
	if columns, lines, err := term.GetSize(int(os.Stdout.Fd())); err == nil {
		return columns, lines
	}
	return 0, 0
}

// readPlain reads a whole line that liner cannot edit, so that no part of it is left for the next prompt.
func (t *Terminal) readPlain(prompt string) (string, error) {
	var line strings.Builder
	for ; ; prompt = "" {
		piece, err := t.liner.Prompt(prompt)
		line.WriteString(piece)
		if err != nil || len(piece) != plainPiece {
			return line.String(), err
		}
	}
}

// checkPlain refuses a text with a line that the terminal may have cut.
func checkPlain(text string) error {
	for line := range strings.SplitSeq(text, "\n") {
		if len(line) > maxPlainLine {
			return fmt.Errorf("the statement was discarded, because this terminal may cut a line of more than %d "+
				"bytes: put it into a file and use .read", maxPlainLine)
		}
	}
	return nil
}

// withoutCutLine takes the result of readPlain. It reports a line that may be cut, and returns ErrAborted for it,
// because the statement must not run without this line either.
func withoutCutLine(line string, err error) (string, error) {
	if cut := checkPlain(line); cut != nil {
		fmt.Printf("error: %v\n", cut)
		return "", ErrAborted
	}
	return line, err
}
