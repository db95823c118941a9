package pieces

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"
)

// The pieces have the characters and the base64 of the whole value, wherever the cut falls.
func FuzzCut(f *testing.F) {
	for before := range uint8(6) {
		f.Add(before, "\U0001F600é€")
		f.Add(before, "\xf0\x9f\x98\x80\x80\x80\x80\x80\xe2\x82")
	}
	f.Fuzz(func(t *testing.T, before uint8, end string) {
		text := strings.Repeat("a", size-int(before)) + end
		piece, rest := CutText(text)
		if len(piece) > size || !slices.Equal(append([]rune(piece), []rune(rest)...), []rune(text)) {
			t.Errorf("%q is cut before %q", end, rest)
		}
		encode := base64.StdEncoding.EncodeToString
		if first, others := CutBytes([]byte(text)); encode(first)+encode(others) != encode([]byte(text)) {
			t.Errorf("the bytes are cut after %d", len(first))
		}
	})
}
