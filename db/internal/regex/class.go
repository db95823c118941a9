package regex

import (
	"regexp/syntax"
	"slices"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/internal/ucd"
)

// bracketedClass reads a class after its [. A ] at the beginning is a member, and so is a - at the end.
func (w *rewriter) bracketedClass() ucd.Set {
	negated := w.skip("^")
	var named, listed []ucd.Range
	for first := true; w.err == nil && (first || !w.skip("]")); first = false {
		if set, found := w.namedClass(); found {
			named = ucd.SetOf(append(named, set...)...)
			continue
		}
		c := w.character()
		r := ucd.Range{First: c, Last: c}
		if len(w.rest) > 1 && w.rest[1] != ']' && w.skip("-") {
			r.Last = w.character()
		}
		listed = append(listed, r)
	}
	set := ucd.SetOf(append(named, w.folded(listed...)...)...)
	if negated {
		return set.Complement()
	}
	return set
}

// namedClass reads a class such as \pL, \d or [:alpha:], if one follows.
func (w *rewriter) namedClass() (set ucd.Set, found bool) {
	if match := w.take(unicodeToken); match != nil {
		w.beyondASCII = true
		set, _ = w.edition.Class(match[3]+match[4], w.ignoreCase) // checkSyntax has found it
		if (match[1] == "P") != (match[2] == "^") {
			set = set.Complement()
		}
		return set, true
	}
	match := w.take(asciiToken)
	if match == nil {
		return nil, false
	}
	class := "[" + match[0] + "]"
	if w.ignoreCase {
		class = "(?i)" + class
	}
	for ends := range slices.Chunk(w.parse(class), 2) {
		set = append(set, ucd.Range{First: ends[0], Last: ends[1]})
	}
	return set, true
}

// character reads a character, which may be escaped.
func (w *rewriter) character() rune {
	c, n := utf8.DecodeRuneInString(w.rest)
	if match := w.take(escapeToken); match != nil {
		c = w.parse(match[0])[0]
	} else if c == '\\' || n == 0 {
		w.err = &syntax.Error{Code: syntax.ErrInvalidEscape, Expr: w.rest[:min(2, len(w.rest))]}
	} else {
		w.rest = w.rest[n:]
	}
	w.beyondASCII = w.beyondASCII || c >= utf8.RuneSelf
	return c
}

// parse returns the character of an escape, or the ends of the ranges of a class. After an error they are meaningless.
func (w *rewriter) parse(token string) []rune {
	parsed, err := syntax.Parse(token, syntax.Perl)
	if err != nil {
		w.err = err
		return []rune{0, 0}
	}
	return parsed.Rune
}

// folded returns the characters that ranges match with the current flags.
func (w *rewriter) folded(ranges ...ucd.Range) ucd.Set {
	if w.ignoreCase {
		return w.edition.Fold(ucd.SetOf(ranges...))
	}
	return ucd.SetOf(ranges...)
}
