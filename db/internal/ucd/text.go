package ucd

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ToUpper returns a text in upper case, by the rules of Unicode 15.
func ToUpper(text string) string { return mapCase(unicode.ToUpper, text) }

// ToLower returns a text in lower case, by the rules of Unicode 15.
func ToLower(text string) string { return mapCase(unicode.ToLower, text) }

// mapCase relies on Unicode's promise that two assigned characters neither become a case pair nor cease to be one.
func mapCase(to func(rune) rune, text string) string {
	return strings.Map(func(c rune) rune {
		if other := to(c); other != c && isAssigned(c) && isAssigned(other) {
			return other
		}
		return c
	}, text)
}

// EscapeUnassigned writes the characters that Unicode 15 lacks as escapes. A text that was formatted with %q is then
// the same with every Go, although a newer one prints more characters.
func EscapeUnassigned(text string) string {
	var b strings.Builder
	for text != "" {
		c, n := utf8.DecodeRuneInString(text)
		if isAssigned(c) {
			b.WriteString(text[:n])
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(c), "'"))
		}
		text = text[n:]
	}
	return b.String()
}

func isAssigned(c rune) bool { return c < utf8.RuneSelf || tables15().classes["assigned"].exact.Has(c) }
