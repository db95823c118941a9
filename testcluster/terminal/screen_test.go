package terminal

import (
	"strings"
	"testing"
)

// The expected screens follow from ECMA-48.
func TestScreen(t *testing.T) {
	for output, want := range map[string]string{
		"abc\bX":              "abX",
		"a\tb":                "a       b",
		"abc\x1b[2DX\x1b[K":   "aX",
		"a\x1b[2Cb\x1b[1GX":   "X  b",
		"a\x1b[Bb\x1b[Ac":     "a c\n b",
		"0123456789x":         "0123456789\nx",
		"012345678日\r\nafter": "012345678\n日\nafter",
	} {
		s := Screen{Columns: 10}
		s.Write(output)
		if got := strings.TrimRight(s.Text(0, strings.Count(want, "\n")+1), "\n"); got != want {
			t.Errorf("%q shows %q, want %q", output, got, want)
		}
	}
}
