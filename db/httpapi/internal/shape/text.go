package shape

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"unicode/utf8"
)

// CheckText returns an error if encoding/json would change a string of a body without an error. It replaces both
// invalid bytes and half of a surrogate pair by U+FFFD, so that different names become equal. Other faults of the body
// are left to the decoder.
func CheckText(body []byte) error {
	if !utf8.Valid(body) {
		return errors.New("the body is not valid UTF-8: convert its texts, or send other bytes as a blob")
	}
	duplicates := jsontext.AllowDuplicateNames(true)
	_, err := jsontext.NewDecoder(bytes.NewBuffer(body), duplicates).ReadValue()
	fault, is := errors.AsType[*jsontext.SyntacticError](err)
	if !is || !jsontext.Value(body).IsValid(duplicates, jsontext.AllowInvalidUTF8(true)) {
		return nil
	}
	return fmt.Errorf("the body has half of a surrogate pair at byte %d, %.6s, which is no character: "+
		"cut texts between characters, or send other data as a blob", fault.ByteOffset+1, body[fault.ByteOffset:])
}
