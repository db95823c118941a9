package regex

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/internal/ucd"
)

// The tokens of a pattern. They exclude syntax that a later Go may add.
var (
	groupToken     = regexp.MustCompile(`^\((?:\?([imsU]*)-?([imsU]*)[:)]|\?P?<\w+>)?`)
	assertionToken = regexp.MustCompile(`^\\[AbBz]`)
	unicodeToken   = regexp.MustCompile(`^\\([pP])(?:\{(\^?)([^}]*)\}|(.))`)
	asciiToken     = regexp.MustCompile(`^(?:\\[dDsSwW]|\[:\^?[a-z]+:\])`)
	escapeToken    = regexp.MustCompile(`^\\(?:x\{\w+\}|x\w\w|[0-7]{1,3}|[afnrtv]|[^[:alnum:]])`)
)

// A rewriter reads a pattern whose syntax is valid. An atom is a part that matches one character.
type rewriter struct {
	edition ucd.Edition
	rest    string
	// ignoreCase is the flag i, and outer contains its values outside of the open groups.
	ignoreCase bool
	outer      []bool
	// beyondASCII reports that the current atom names other characters.
	beyondASCII bool
	// placeholders are the characters that stand for atoms in the shape.
	placeholders    map[string]rune
	explicit, shape strings.Builder
	err             error
}

// rewrite returns two forms of a pattern for which package regexp needs no Unicode tables. explicit matches the same
// texts. shape has the same elements, with placeholders for all atoms beyond ASCII: the parser merges equal atoms, and
// would ask its own tables which ones are equal.
func rewrite(source string, edition ucd.Edition) (explicit, shape string, _ error) {
	w := &rewriter{edition: edition, rest: source, placeholders: make(map[string]rune)}
	for w.rest != "" && w.err == nil {
		switch c := w.rest[0]; {
		case c == '(':
			w.openGroup()
		case c == ')':
			last := len(w.outer) - 1
			w.ignoreCase, w.outer = w.outer[last], w.outer[:last]
			w.pass(1)
		case c < utf8.RuneSelf && c != '[' && c != '\\':
			w.pass(1)
		case assertionToken.MatchString(w.rest):
			w.pass(2)
		case strings.HasPrefix(w.rest, `\Q`):
			w.unquote()
		default:
			w.atom()
		}
	}
	return w.explicit.String(), w.shape.String(), w.err
}

// pass copies the next n bytes to both forms.
func (w *rewriter) pass(n int) {
	w.keep(w.rest[:n])
	w.rest = w.rest[n:]
}

func (w *rewriter) keep(text string) {
	w.explicit.WriteString(text)
	w.shape.WriteString(text)
}

// take consumes a token and returns its submatches, or nil if something else follows.
func (w *rewriter) take(token *regexp.Regexp) []string {
	match := token.FindStringSubmatch(w.rest)
	if match != nil {
		w.rest = w.rest[len(match[0]):]
	}
	return match
}

// skip consumes a prefix if it follows.
func (w *rewriter) skip(prefix string) (found bool) {
	w.rest, found = strings.CutPrefix(w.rest, prefix)
	return found
}

// openGroup reads the beginning of a group, or flags.
func (w *rewriter) openGroup() {
	match := w.take(groupToken)
	if match[0] == "(" && strings.HasPrefix(w.rest, "?") {
		w.err = &syntax.Error{Code: syntax.ErrInvalidPerlOp, Expr: "(" + w.rest[:2]}
	}
	if !strings.HasSuffix(match[0], ")") {
		w.outer = append(w.outer, w.ignoreCase)
	}
	w.ignoreCase = (w.ignoreCase || strings.Contains(match[1], "i")) && !strings.Contains(match[2], "i")
	w.keep(match[0])
}

// unquote turns the text between \Q and \E into ordinary atoms. An empty quotation remains, because it separates
// tokens.
func (w *rewriter) unquote() {
	text, rest, _ := strings.Cut(w.rest[2:], `\E`)
	w.keep(`\Q\E`)
	w.rest = regexp.QuoteMeta(text) + rest
}

func (w *rewriter) atom() {
	before := w.rest
	w.beyondASCII = false
	set, isClass := ucd.Set(nil), w.skip("[")
	if isClass {
		set = w.bracketedClass()
	} else {
		set, isClass = w.namedClass()
	}
	if !isClass {
		c := w.character()
		set = w.folded(ucd.Range{First: c, Last: c})
	}
	if !w.beyondASCII {
		w.keep(before[:len(before)-len(w.rest)])
		return
	}
	ranges := spell(set)
	w.explicit.WriteString(ranges)
	w.shape.WriteString(w.placeholder(ranges, set, isClass))
}

// placeholder returns an atom of the kind that the parser makes of a set: a literal, a literal in any case, or a class.
func (w *rewriter) placeholder(key string, set ucd.Set, isClass bool) string {
	const privateUse = 0xF0000 // these characters will never have a case
	c, exists := w.placeholders[key]
	if !exists {
		c = privateUse + 2*rune(len(w.placeholders))
		w.placeholders[key] = c
	}
	switch n := set.Len(); {
	case !isClass:
		return string(c)
	case n == 1:
		return fmt.Sprintf("[%c]", c)
	case n == 2 && slices.Equal(set, w.edition.Fold(ucd.Set{{First: set[0].First, Last: set[0].First}})):
		return fmt.Sprintf("(?i:%c)", c)
	}
	return fmt.Sprintf("[%c%c]", c, c+1)
}

// spell returns a pattern that matches exactly the characters of a set.
func spell(set ucd.Set) string {
	if len(set) == 0 {
		return `[^\s\S]`
	}
	b := []byte("(?-i:[")
	for _, r := range set {
		b = appendCharacter(append(appendCharacter(b, r.First), '-'), r.Last)
	}
	return string(b) + "])"
}

func appendCharacter(b []byte, c rune) []byte {
	if c < utf8.RuneSelf || !utf8.ValidRune(c) {
		return fmt.Appendf(b, `\x{%x}`, c)
	}
	return utf8.AppendRune(b, c)
}
