package explore

import (
	"strings"
	"testing"
)

func TestAll(t *testing.T) {
	var words []string
	for p := range All() {
		word := ""
		for len(word) < 2 && !strings.HasSuffix(word, ".") {
			word += Choose(p, "a", ".", "b")
		}
		words = append(words, word)
	}
	if got := strings.Join(words, " "); got != "aa a. ab . ba b. bb" {
		t.Errorf("the paths are %s", got)
	}
}
