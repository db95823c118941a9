package repl

import (
	"bytes"
	"time"
	"unicode/utf8"
)

// Marks that a terminal in bracketed paste mode sends around pasted text
// (https://invisible-island.net/xterm/xterm-paste64.html).
var (
	pasteBegin = []byte("\x1b[200~")
	pasteEnd   = []byte("\x1b[201~")
)

// maxPaste is the maximum size of pasted text in bytes. The shell keeps it in memory.
const maxPaste = 64 << 20

// pastePause is the silence that ends a paste without marks, whose parts a network may delay.
const pastePause = 300 * time.Millisecond

// keys converts the output of a terminal to the input of the line editor: keys are not changed, text is converted to
// literals. Pasted text is always text, so its tabs do not complete words and its line ends do not submit the line.
//
// Some terminals do not mark pasted text, and none marks text that was pasted before the prompt. In such input, a tab
// that is directly followed by more input is text.
type keys struct {
	in      []byte // input that convert has not processed
	pasting bool
	paste   []byte
	block   []byte // the paste for which convert has last returned blockKeys
	afterCR bool   // the last key was a carriage return
}

// need tells what convert needs to continue.
type need int

const (
	needNothing need = iota // the output ends with a key that ends the line
	needInput               // in is empty, or the pasted text has not ended
	needPause               // the meaning of in depends on whether more input follows immediately
	needSuspend             // the user pressed Ctrl-Z
)

// convert returns the next input of the line editor, at most up to the end of a line. paused reports that the terminal
// has sent nothing for keyPause.
func (k *keys) convert(paused bool) (out []byte, need need) {
	for len(k.in) > 0 {
		if k.pasting {
			text, need := k.takePaste(paused)
			if k.pasting {
				return out, need
			}
			out = append(out, text...)
			if text == blockKeys {
				return out, needNothing
			}
			continue
		}
		size, text := k.key(paused)
		if size == 0 {
			return out, needPause
		}
		key := k.in[:size]
		k.in = k.in[size:]
		endsCRLF := k.afterCR && key[0] == '\n'
		k.afterCR = key[0] == '\r'
		switch {
		case endsCRLF:
		case bytes.Equal(key, pasteBegin):
			k.pasting = true
		case bytes.Equal(key, pasteEnd): // an end mark without a beginning
		case text:
			out = append(out, literal(key)...)
		case key[0] == 0x1a:
			return out, needSuspend
		default:
			out = append(out, key...)
			if endsLine(key[0]) {
				return out, needNothing
			}
		}
	}
	return out, needInput
}

// skipToAbort removes the input up to the first Ctrl-C that is a key, and reports whether there is one.
func (k *keys) skipToAbort() bool {
	if bytes.IndexByte(k.in, 0x03) < 0 { // saves the conversion of a long paste for each of its lines
		return false
	}
	for ahead := (keys{in: k.in}); ; {
		switch out, need := ahead.convert(true); {
		case bytes.HasSuffix(out, []byte{0x03}):
			*k = keys{in: ahead.in}
			return true
		case need == needInput:
			return false
		}
	}
}

// endsLine reports whether the line editor ends a line at a key: Enter or Ctrl-C.
func endsLine(key byte) bool { return key == '\r' || key == '\n' || key == 0x03 }

// key returns the length of the first key or character of in, and whether it is text. The length is 0 if the result
// depends on more input.
func (k *keys) key(paused bool) (size int, text bool) {
	switch first := k.in[0]; {
	case first == 0x1b:
		for _, mark := range [][]byte{pasteBegin, pasteEnd} {
			if bytes.HasPrefix(k.in, mark) {
				return len(mark), false
			}
			if bytes.HasPrefix(mark, k.in) && !paused {
				return 0, false
			}
		}
		return 1, false
	case first == '\t':
		rest := bytes.TrimLeft(k.in, "\t")
		if len(rest) == 0 && !paused {
			return 0, false
		}
		return 1, len(rest) > 0
	case first < ' ' || first == 0x7f:
		return 1, false
	case !utf8.FullRune(k.in) && !paused:
		return 0, false
	}
	_, size = utf8.DecodeRune(k.in)
	return size, true
}

// takePaste moves pasted text from in to paste. At its end it returns the input for the line editor.
//
// Some terminals do not remove end marks from the text that is pasted. If a second end mark follows the first one
// without a new begin mark, the first one belongs to the text. Otherwise pasted text could press Enter.
//
// If the end mark is lost, Ctrl-C discards the pasted text.
func (k *keys) takePaste(paused bool) (text string, need need) {
	for {
		end := bytes.Index(k.in, pasteEnd)
		if end < 0 && string(k.in) == "\x03" {
			if paused {
				k.pasting, k.paste = false, nil
			}
			return "", needPause
		}
		if end < 0 {
			k.keepPaste(len(k.in) - partOfEnd(k.in))
			return "", needInput
		}
		behind := k.in[end+len(pasteEnd):]
		next, begin := bytes.Index(behind, pasteEnd), bytes.Index(behind, pasteBegin)
		if next < 0 || begin >= 0 && begin < next {
			if begin < 0 && !paused {
				return "", needPause
			}
			k.keepPaste(end)
			k.in = behind
			return k.endPaste(), needInput
		}
		k.keepPaste(end + len(pasteEnd))
	}
}

// partOfEnd returns how many bytes at the end of in may be the beginning of pasteEnd.
func partOfEnd(in []byte) int {
	n := len(pasteEnd) - 1
	for !bytes.HasSuffix(in, pasteEnd[:n]) {
		n--
	}
	return n
}

// keepPaste moves n bytes from in to paste. It drops them if paste already exceeds maxPaste.
func (k *keys) keepPaste(n int) {
	if len(k.paste) <= maxPaste {
		k.paste = append(k.paste, k.in[:n]...)
	}
	k.in = k.in[n:]
}

func (k *keys) endPaste() string {
	text := k.paste
	k.pasting, k.paste = false, nil
	if len(text) <= maxLine && !bytes.ContainsAny(text, "\r\n") {
		return literal(text)
	}
	k.block = lineEnds(text)
	return blockKeys
}

// lineEnds replaces lone carriage returns by line feeds, because most terminals send a carriage return for each line
// end of pasted text. A carriage return before a line feed is part of the text.
func lineEnds(text []byte) []byte {
	for i, b := range text {
		if b == '\r' && (i+1 == len(text) || text[i+1] != '\n') {
			text[i] = '\n'
		}
	}
	return text
}
