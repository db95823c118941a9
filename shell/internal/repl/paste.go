package repl

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// The line editor has one line. A block, which is a paste of several lines or of a long one, therefore bypasses it: the
// Terminal prints the lines and holds them until Enter, and only the last one can be edited.
//
// The editor reveals its cursor only to a completer. So the keyboard sends it blockKeys instead of the block: Insert
// ends a search, the mark and Tab call the completer, and the line feed ends the prompt.
const (
	blockMark = "␠" // no text becomes this literal
	blockKeys = "\x1b[2~" + blockMark + "\t\n"
)

// maxShownLines bounds the lines of a block that are printed.
const maxShownLines = 1000

// tabSpaces is how a tab of a block is displayed.
const tabSpaces = "    "

// block is a paste with the line into which it was inserted.
type block struct {
	text string // up to the cursor, which is at the end of the paste
	tail string // after the cursor, as the editor shows it
	err  error

	isReadOnly bool // not even the last line can be edited
}

func newBlock(before string, paste []byte, tail string) *block {
	if len(paste) > maxPaste {
		return &block{err: fmt.Errorf("the paste has more than %d MiB: run it from a file with .read", maxPaste>>20)}
	}
	return &block{text: before + string(paste), tail: tail}
}

// blockLayout divides the text of a block between the screen and the line editor.
type blockLayout struct {
	shown    []string // at least one line
	indent   string   // the spaces that the editor shows for the tabs before editable
	editable string   // the end of the text
}

func (b block) layout() (l blockLayout) {
	above := b.text
	if end := strings.LastIndexByte(b.text, '\n'); end >= 0 && len(b.text)-end <= maxLine && !b.isReadOnly {
		above, l.editable = b.text[:end], strings.TrimLeft(b.text[end+1:], "\t")
		l.indent = strings.Repeat(tabSpaces, len(b.text[end+1:])-len(l.editable))
	}
	for i, line := range strings.SplitN(above, "\n", maxShownLines+1) {
		if i == maxShownLines {
			l.shown = append(l.shown, fmt.Sprintf("… (%s)", counted(strings.Count(line, "\n")+1, "more line")))
			break
		}
		head, rest := cutLong(strings.TrimSuffix(line, "\r"))
		if rest != "" {
			head += fmt.Sprintf("… (%s)", counted(len(rest), "more byte"))
		}
		l.shown = append(l.shown, literal([]byte(strings.ReplaceAll(head, "\t", tabSpaces))))
	}
	return l
}

// cutLong cuts a text between two characters, after at most maxLine bytes.
func cutLong(text string) (head, rest string) {
	end := min(len(text), maxLine)
	for end > 0 && end < len(text) && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end], text[end:]
}
