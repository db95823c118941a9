package repl

import (
	"fmt"
	"strings"
)

// splitWords splits a command line at spaces and tabs. Text between ' is literal. Between " a backslash escapes \ " n t
// r. A word that begins with | is a command of the operating system, which extends to the end of the line. With
// windowsPaths, quoted words may be such paths, except the values of options.
func splitWords(line string, windowsPaths bool) ([]string, error) {
	var words []string
	for rest := strings.TrimLeft(line, " \t"); rest != ""; rest = strings.TrimLeft(rest, " \t\r\n") {
		var word string
		switch rest[0] {
		case '|':
			word, rest = strings.TrimSpace(rest), ""
		case '\'':
			end := strings.IndexByte(rest[1:], '\'')
			if end < 0 {
				return nil, fmt.Errorf("a quoted argument has no end: %s", rest)
			}
			word, rest = rest[1:end+1], rest[end+2:]
		case '"':
			unquote := unescape
			if windowsPaths && !awaitsValue(words) {
				unquote = unquotePath
			}
			var ok bool
			if word, rest, ok = unquote(rest[1:]); !ok {
				return nil, fmt.Errorf("a quoted argument has no end: %s", line)
			}
		default:
			end := strings.IndexAny(rest, " \t\r\n")
			if end < 0 {
				end = len(rest)
			}
			word, rest = rest[:end], rest[end:]
		}
		words = append(words, word)
	}
	return words, nil
}

var escapes = map[byte]byte{'n': '\n', 't': '\t', 'r': '\r'}

// unescape parses text up to the closing quotation mark. It returns the word and the text after the mark.
func unescape(text string) (word, rest string, ok bool) {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '"':
			return b.String(), text[i+1:], true
		case text[i] == '\\' && i+1 < len(text):
			i++
			if escaped, known := escapes[text[i]]; known {
				b.WriteByte(escaped)
			} else {
				b.WriteByte(text[i])
			}
		default:
			b.WriteByte(text[i])
		}
	}
	return "", "", false
}

// awaitsValue reports whether the last word is an option of .import with a value, such as --separator.
func awaitsValue(words []string) bool {
	if len(words) == 0 {
		return false
	}
	name, isOption := strings.CutPrefix(words[len(words)-1], "-")
	return isOption && importValues["--"+strings.TrimLeft(name, "-")] != ""
}

var withoutEscapes = strings.NewReplacer(`\\`, "", `\"`, "")

// unquotePath parses a path of Windows up to the closing quotation mark. It keeps the backslashes, unless the user has
// escaped all of them.
func unquotePath(text string) (word, rest string, ok bool) {
	word, rest, ok = unescape(text)
	if ok && !strings.Contains(withoutEscapes.Replace(strings.TrimSuffix(text, rest)), `\`) {
		return word, rest, true
	}
	return strings.Cut(text, `"`)
}
