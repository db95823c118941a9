package repl

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// The line editor can display only printable characters of one line. A literal is a character that represents any other
// byte of a text. Characters that are used as literals are themselves represented by literals, so that every sequence
// of bytes can be converted back.
const (
	// controlPicture + c is the Unicode symbol for the control character c, such as ␉ for a tab.
	controlPicture = 0x2400
	deletePicture  = 0x2421
	// byteRune + b, in a private-use area, represents the byte b of invalid UTF-8 and of characters that are used as
	// literals.
	byteRune = 0x10FF00

	foldBegin, foldEnd = '⟦', '⟧'
)

// maxLine is the maximum size in bytes of a text that the line editor shows completely. The editor redraws the line at
// each key, and cannot redraw a line that is higher than the screen.
const maxLine = 1000

// literal replaces control characters and invalid bytes, which the line editor cannot display, by literals.
func literal(text []byte) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r < ' ':
			b.WriteRune(controlPicture + r)
		case r == 0x7f:
			b.WriteRune(deletePicture)
		case r == utf8.RuneError && size == 1, r >= 0x80 && r < 0xa0, isLiteral(r):
			for _, raw := range text[:size] {
				b.WriteRune(byteRune + rune(raw))
			}
		default:
			b.WriteRune(r)
		}
		text = text[size:]
	}
	return b.String()
}

// isLiteral reports whether a character is used as a literal.
func isLiteral(r rune) bool {
	return r >= controlPicture && r <= deletePicture || r == foldBegin || r == foldEnd || r >= byteRune
}

// unliteral is the inverse of literal.
func unliteral(line string) string {
	var b strings.Builder
	for _, r := range line {
		switch {
		case r >= byteRune:
			b.WriteByte(byte(r - byteRune))
		case r == deletePicture:
			b.WriteByte(0x7f)
		case r >= controlPicture && r < controlPicture+' ':
			b.WriteByte(byte(r - controlPicture))
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// folds stores the ends of long entries of the history, by a label that the line editor shows in their place, such as
// ⟦#1: 3450 more bytes⟧.
type folds map[string]string

// show returns text in the form that the line editor can display.
func (f folds) show(text string) string {
	head, rest := cutLong(text)
	if rest == "" {
		return literal([]byte(head))
	}
	label := fmt.Sprintf("#%d: %d more bytes", len(f)+1, len(rest))
	f[label] = rest
	return literal([]byte(head)) + string(foldBegin) + label + string(foldEnd)
}

var errFold = errors.New("the label in ⟦ ⟧ was changed, so its text is unknown: recall the statement again")

// text returns the text of a line with its labels replaced.
func (f folds) text(line string) (string, error) {
	var b strings.Builder
	for {
		before, rest, folded := strings.Cut(line, string(foldBegin))
		if strings.ContainsRune(before, foldEnd) {
			return "", errFold
		}
		b.WriteString(unliteral(before))
		if !folded {
			return b.String(), nil
		}
		label, after, _ := strings.Cut(rest, string(foldEnd))
		hidden, known := f[label]
		if !known {
			return "", errFold
		}
		b.WriteString(hidden)
		line = after
	}
}
