// Package jsontext finds the texts in a JSON body that encoding/json would change without an error: it replaces both
// invalid bytes and half of a surrogate pair by U+FFFD, so that different names become equal.
//
// The package does not check the syntax. The decoder does that.
package jsontext

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// escapeSize is the length of an escape such as \ud83d in bytes.
const escapeSize = len(`\u0000`)

// Check returns an error unless each string of a body is Unicode text.
func Check(body []byte) error {
	if !utf8.Valid(body) {
		return errors.New("the body is not valid UTF-8: convert its texts, or send other bytes as a blob")
	}
	for at := 0; ; {
		next := bytes.IndexByte(body[at:], '\\')
		if next < 0 {
			return nil
		}
		at += next
		switch first := escaped(body[at:]); {
		case !utf16.IsSurrogate(first):
			at = min(at+len(`\\`), len(body))
		case utf16.DecodeRune(first, escaped(body[at+escapeSize:])) != utf8.RuneError:
			at += 2 * escapeSize
		default:
			return fmt.Errorf("the body has half of a surrogate pair at byte %d, %s, which is no character: "+
				"cut texts between characters, or send other data as a blob", at+1, body[at:at+escapeSize])
		}
	}
}

// escaped returns the code unit of the escape with which a text begins, or 0 if it begins otherwise.
func escaped(text []byte) rune {
	if len(text) < escapeSize || !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0
	}
	unit, err := strconv.ParseUint(string(text[len(`\u`):escapeSize]), 16, 16)
	if err != nil {
		return 0
	}
	return rune(unit)
}
