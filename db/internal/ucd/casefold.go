package ucd

import (
	"sync"
	"unicode"
	"unicode/utf8"
)

// FoldCase returns a text in which the characters that differ only in their case are equal, by the simple case folding
// of Unicode 15. Each character remains one character, and bytes that are not UTF-8 remain as they are.
func FoldCase(text []byte) []byte {
	folded := make([]byte, 0, len(text))
	for len(text) > 0 {
		c, size := utf8.DecodeRune(text)
		if c < utf8.RuneSelf {
			folded = append(folded, byte(unicode.ToLower(c)))
		} else if to, isCased := foldings()[c]; isCased {
			folded = utf8.AppendRune(folded, to)
		} else {
			folded = append(folded, text[:size]...)
		}
		text = text[size:]
	}
	return folded
}

// foldings contains the usual lower case of each character that has several cases. The edition says which characters
// belong together. Package unicode only chooses among them, by case pairs that Unicode promises never to change.
var foldings = sync.OnceValue(func() map[rune]rune {
	all := make(map[rune]rune)
	for c, cases := range tables15().cases {
		all[c] = unicode.ToLower(unicode.ToUpper(cases[0].First))
	}
	return all
})
