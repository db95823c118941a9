package ucd

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

// Two characters of Unicode 15 fold alike if package strings takes them for equal. Indexes store the results, so the hash
// of all of them must never change.
func TestFoldCase(t *testing.T) {
	hash := sha256.New()
	for c := range rune(unicode.MaxRune + 1) {
		if !utf8.ValidRune(c) {
			continue
		}
		folded := string(FoldCase([]byte(string(c))))
		hash.Write([]byte(folded))
		if !strings.EqualFold(folded, string(c)) || (!isAssigned(c) && folded != string(c)) {
			t.Errorf("%U becomes %q", c, folded)
		}
		if tables15().cases[c].Has(unicode.SimpleFold(c)) && string(FoldCase([]byte(string(unicode.SimpleFold(c))))) != folded {
			t.Errorf("%U and %U fold differently", c, unicode.SimpleFold(c))
		}
	}
	if got := fmt.Sprintf("%.8x", hash.Sum(nil)); got != "4786789f52b68435" {
		t.Errorf("the hash is %s", got)
	}
	const text, want = "ÀB\xff ΣΟΦΌΣ ς ẞß Kİı\xc3", "àb\xff σοφόσ σ ßß kİı\xc3"
	if got := string(FoldCase([]byte(text))); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
