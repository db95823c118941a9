package repl

import "testing"

// TestWrap proves that lines are broken between words if possible, and that no other white space is lost.
func TestWrap(t *testing.T) {
	for _, test := range []struct {
		text  string
		width int
		want  string
	}{
		{"one two three", 0, "one two three"},
		{"one two three", 13, "one two three"},
		{"one two three", 8, "one two\nthree"},
		{"one two three", 7, "one two\nthree"},
		{"one two\n  three  four\n", 8, "one two\n  three \nfour\n"},
		{"  abcdefgh", 6, "  abcd\nefgh"},
		{"東京東京", 5, "東京\n東京"},
		{"東", 1, "東"},
		{"a\n\nlonger line", 6, "a\n\nlonger\nline"},
	} {
		if got := Wrap(test.text, test.width); got != test.want {
			t.Errorf("%q in %d columns is %q, want %q", test.text, test.width, got, test.want)
		}
	}
}
