package ucd

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"unicode"
)

// For all characters, every Go gives the results of the standard library of Go 1.26, which has Unicode 15.
func TestTextsOfUnicode15(t *testing.T) {
	var b strings.Builder
	for c := range unicode.MaxRune {
		b.WriteRune(c)
	}
	all := b.String() + "\xff"
	got := ToUpper(all) + ToLower(all) + EscapeUnassigned(strconv.Quote(all))
	if sum := fmt.Sprintf("%.8x", sha256.Sum256([]byte(got))); sum != "04f7d4a67ea0fbca" {
		t.Errorf("the results have the hash %s", sum)
	}
}
