package sqltext

import "strings"

// Kind is the kind of a token.
type Kind uint8

// The kinds of tokens.
const (
	// End follows the last token of a text.
	End Kind = iota
	// Space is white space, or a byte order mark.
	Space
	// Comment is -- up to the line feed, which is not included, or /* up to */.
	Comment
	// Word is a keyword or a name without quotes.
	Word
	// Name is a quoted name: "a", `a` or [a].
	Name
	// String is a text in single quotes.
	String
	// Blob is x'00ff'.
	Blob
	// Number is an integer or a floating-point number without a sign.
	Number
	// Parameter is ?, ?1, :a, @a, #a, $a or $a::b(c).
	Parameter
	// Operator is an operator, a parenthesis, a comma or a dot.
	Operator
	// Semicolon is ;
	Semicolon
	// Illegal is a text that SQLite reports as an unrecognized token, such as a quote without its end or a malformed
	// number. A NUL byte outside of quotes and comments is one too, and the text after it is scanned. SQLite stops at a
	// NUL byte; package sqlite refuses text that contains one.
	Illegal
)

// Token is a token of a text.
type Token struct {
	Kind Kind
	// Open is set if the text ends inside of the token, which is a quote or a comment. [Token.Closing] ends it.
	Open bool
	// Pos is the offset of Text in the scanned text.
	Pos  int
	Text string
}

// Is reports whether the token is one of the keywords, which must be in lower case. A quoted name is not a keyword.
func (t Token) Is(keywords ...string) bool {
	if t.Kind != Word {
		return false
	}
	for _, keyword := range keywords {
		// Equal lengths exclude characters beyond ASCII that fold to a letter, such as the Kelvin sign.
		if len(t.Text) == len(keyword) && strings.EqualFold(t.Text, keyword) {
			return true
		}
	}
	return false
}

// Name returns the name in a token without its quotes. SQLite accepts a String as a name where only a name is possible.
// ok is false for all other kinds.
func (t Token) Name() (name string, ok bool) {
	switch t.Kind {
	case Word:
		return t.Text, true
	case Name, String:
		inside := t.Text[1 : len(t.Text)-1]
		if t.Text[0] == '[' {
			return inside, true
		}
		quote := t.Text[:1]
		return strings.ReplaceAll(inside, quote+quote, quote), true
	}
	return "", false
}

// Closing returns the text that ends an open token: the closing quote, */ or a line feed. It is empty for other tokens.
func (t Token) Closing() string {
	switch {
	case !t.Open:
		return ""
	case strings.HasPrefix(t.Text, "--"):
		return "\n"
	case strings.HasPrefix(t.Text, "/*"):
		return "*/"
	case t.Text[0] == '[':
		return "]"
	case t.Text[0] == 'x' || t.Text[0] == 'X':
		return "'"
	}
	return t.Text[:1]
}

// FoldName returns a name in the form in which SQLite compares names: only the letters of ASCII are in lower case.
func FoldName(name string) string {
	folded := []byte(name)
	for i, b := range folded {
		if 'A' <= b && b <= 'Z' {
			folded[i] = b + 'a' - 'A'
		}
	}
	return string(folded)
}

// QuoteName returns the token of a name.
func QuoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
