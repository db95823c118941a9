package userfile

import (
	"errors"
	"io"
	"strings"
	"testing"
)

// The bytes FF FD of two neighbouring characters are no U+FFFD, so they excuse no damaged character.
func TestDamageBesideBytesOfReplacement(t *testing.T) {
	const mark, neighbours = "\xff\xfe", "\x0c\xff\xfd\x56" // ，国
	for text, want := range map[string]error{
		neighbours + "\x00\xd8y\x00": ErrUndecodable, // half of a surrogate pair
		neighbours + "\xfd\xffy\x00": nil,
	} {
		if _, err := io.ReadAll(NewText(strings.NewReader(mark + text))); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
	}
}
