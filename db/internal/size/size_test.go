package size

import (
	"math"
	"math/big"
	"regexp"
	"strings"
	"testing"

	"github.com/dustin/go-humanize"
)

func TestParse(t *testing.T) {
	const refused = -1
	for text, want := range map[string][2]int64{
		"1GB": {1 << 30, 1e9}, "1GiB": {1 << 30, 1 << 30}, "1.5 gb": {3 << 29, 15e8}, ".5Mi": {1 << 19, 1 << 19}, "010k": {10 << 10, 1e4},
		"0.001KiB": {1, 1}, "2000000.0": {2e6, 2e6}, "9223372036854775807B": {math.MaxInt64, math.MaxInt64},
		"1,500 MB": {refused, 15e8}, "8EB": {refused, 8e18}, "1,5 MB": {refused, refused}, "0,500GB": {refused, refused},
		"1.5": {refused, refused}, "1e6": {refused, refused}, "-1": {refused, refused}, "GB": {refused, refused},
		"1/2GB": {refused, refused}, "0x10": {refused, refused}, "1 GB 2": {refused, refused}, "": {refused, refused},
	} {
		for i, parse := range []func(string) (int64, error){Parse, ParseDecimal} {
			if got, err := parse(text); (err != nil) != (want[i] == refused) || err == nil && got != want[i] {
				t.Errorf("parser %d: %q is %d, %v; want %d", i, text, got, err, want[i])
			}
		}
	}
}

// FuzzParseLimit checks whole numbers against a grammar and unbounded numbers.
func FuzzParseLimit(f *testing.F) {
	for _, seed := range []string{"1", "0", "OFF", "512MB", "2 gib", "+3k", "-1", "8388607T", "8388608T", "1.5GB", "", "B"} {
		f.Add(seed)
	}
	grammar := regexp.MustCompile(`^(\+?\d+)\s*([KMGTPE])?I?B?$`)
	f.Fuzz(func(t *testing.T, text string) {
		if len(text) > longest || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' || r == '.' }) {
			if n, _ := ParseLimit(text); n < 0 {
				t.Errorf("%q is %d", text, n)
			}
			return
		}
		want, valid := new(big.Int), strings.EqualFold(text, "off")
		if parts := grammar.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text))); parts != nil {
			want.SetString(parts[1], 10)
			want.Lsh(want, map[string]uint{"K": 10, "M": 20, "G": 30, "T": 40, "P": 50, "E": 60}[parts[2]])
			valid = want.IsInt64() && want.Sign() > 0
		}
		if n, err := ParseLimit(text); valid != (err == nil) || valid && n != want.Int64() {
			t.Errorf("%q is %d, %v; want %v, valid: %t", text, n, err, want, valid)
		}
	})
}

// FuzzParseDecimal compares the parser with a library that follows the same conventions, but computes with floats and ignores commas.
func FuzzParseDecimal(f *testing.F) {
	for _, seed := range []string{"1", "100MB", "1GiB", "4.35 mb", "1,000,000", "1,5 MB", "7.9Ei", "5.k", "1.5"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseDecimal(text)
		want, refused := humanize.ParseBytes(text)
		switch {
		case refused != nil:
		case err == nil && math.Abs(float64(got)-float64(want)) > 1+float64(want)/1e15:
			t.Errorf("%q is %d, want %d", text, got, want)
		case err != nil && want < 1<<62 && len(text) <= longest && !strings.ContainsFunc(text, func(r rune) bool {
			return r == ',' || r == '.' || r < ' ' || r > '~'
		}):
			t.Errorf("%v, want %d", err, want)
		}
	})
}
