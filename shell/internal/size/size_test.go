package size

import (
	"math/big"
	"regexp"
	"strings"
	"testing"
)

// FuzzParseLimit compares the parser with a grammar and unbounded numbers.
func FuzzParseLimit(f *testing.F) {
	for _, seed := range []string{"1", "0", "OFF", "512MB", "2 gib", "+3k", "-1", "8388607T", "8388608T", "1.5GB", "", "B"} {
		f.Add(seed)
	}
	grammar := regexp.MustCompile(`^(\+?\d+)(?:\s*([KMGT]))?I?B?$`)
	f.Fuzz(func(t *testing.T, text string) {
		if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
			if n, _ := ParseLimit(text); n < 0 {
				t.Errorf("%q is %d", text, n)
			}
			return
		}
		want, valid := new(big.Int), strings.EqualFold(text, "off")
		if parts := grammar.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text))); parts != nil {
			want.SetString(parts[1], 10)
			want.Lsh(want, map[string]uint{"K": 10, "M": 20, "G": 30, "T": 40}[parts[2]])
			valid = want.IsInt64() && want.Sign() > 0
		}
		if n, err := ParseLimit(text); valid != (err == nil) || valid && n != want.Int64() {
			t.Errorf("%q is %d, %v; want %v, valid: %t", text, n, err, want, valid)
		}
	})
}
