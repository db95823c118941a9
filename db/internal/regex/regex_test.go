package regex

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"regexp/syntax"
	"strings"
	"testing"
	"unicode"

	"github.com/rsqld/rsqld/db/internal/ucd"
)

var seed = flag.Uint64("seed", 1, "seed of the random patterns")

// The facts are those of the Unicode standard: version 16 added U+1C89, the script Garay, and U+A7CB as the upper case
// of U+0264. Version 17 moved U+0295 from the category Ll to Lo.
func TestEditions(t *testing.T) {
	for _, test := range []struct{ pattern, text, want string }{
		{`\pL`, "\u1c89", "false true false"},
		{`[^\pL\d]`, "\u1c89", "true false true"},
		{`\p{Ll}`, "\u0295", "true false true"},
		{`(?i)\x{264}`, "\ua7cb", "false true false"},
		{"(?i)[\u0260-\u0265]", "\ua7cb", "false true false"},
		{"(?i)\\Q\ua7cb", "\u0264", "false true false"},
		{`\p{Garay}`, "\U00010d4a", "error true true"},
		{`\p{Old_Italic}`, "\U00010300", "error true true"},
	} {
		var got []any
		for _, edition := range []ucd.Edition{ucd.Unicode15, ucd.Unicode17, ucd.Unicode15AllScripts} {
			if compiled, _, err := Compile(test.pattern, edition); err != nil {
				got = append(got, "error")
			} else {
				got = append(got, compiled.MatchString(test.text))
			}
		}
		if fmt.Sprintln(got...) != test.want+"\n" {
			t.Errorf("%+q on %+q: got %v, want %s", test.pattern, test.text, got, test.want)
		}
	}
}

var (
	pieces = strings.Fields(`a k K s é É σ ς 日 . * + ? {2} {1, } | | ( ) ( ) (?i) (?i) (?-i) (?i: (?P<n> [ ] [ ] [^ - ^ $
		\pL \PL \p{Lu} \p{^Greek} \P{^Ll} \p{Garay} \p{No_such} \d \W [:upper:] [:^alpha:] \b \Q \E \\ \] \xe9 \351
		\x{264} \x{a7cb} [éÉ] [à-ÿ] [^é] [\x{264}\x{a7cb}]`)
	texts = strings.Split(",a,K,\u212a,\u017f,é,É,Σ,ς,日,1,-,],\\,\n,\u0264,\ua7cb,\u1c89,\u0295,\xff,aé,éé,kσ,Éa", ",")
)

func randomPattern(random *rand.Rand) (pattern string) {
	for range 1 + random.IntN(7) {
		pattern += pieces[random.IntN(len(pieces))]
	}
	return pattern
}

// outcome describes an error, or where the pattern matches.
func outcome(compiled *regexp.Regexp, err error, texts ...string) (s string) {
	if err != nil {
		return err.Error()
	}
	for _, text := range texts {
		s += fmt.Sprint(compiled.FindStringIndex(text))
	}
	return s
}

func editionOfThisGo(t testing.TB) ucd.Edition {
	for _, edition := range []ucd.Edition{ucd.Unicode15, ucd.Unicode17} {
		if edition.Version() == unicode.Version {
			return edition
		}
	}
	t.Skipf("no edition has Unicode %s; TestSameWithEveryGo covers this Go", unicode.Version)
	return 0
}

func TestSameAsRegexp(t *testing.T) {
	edition, random := editionOfThisGo(t), rand.New(rand.NewPCG(*seed, 0))
	for range 20_000 {
		pattern := randomPattern(random)
		plain, plainErr := regexp.Compile(pattern)
		compiled, size, err := Compile(pattern, edition)
		if got, want := outcome(compiled, err, texts...), outcome(plain, plainErr, texts...); got != want {
			t.Fatalf("%s: got %s, want %s", pattern, got, want)
		}
		if parsed, err := syntax.Parse(pattern, syntax.Perl); err == nil && elements(parsed) != size {
			t.Errorf("%s has %d elements instead of %d", pattern, size, elements(parsed))
		}
	}
}

func TestSameWithEveryGo(t *testing.T) {
	sum, random := sha256.New(), rand.New(rand.NewPCG(1, 0))
	for i := range 9000 {
		compiled, size, err := Compile(randomPattern(random), ucd.Edition(i%3))
		fmt.Fprintln(sum, size, outcome(compiled, err, texts...))
	}
	if got := fmt.Sprintf("%.8x", sum.Sum(nil)); got != "66615ee2ccc914ec" {
		t.Errorf("the results have the hash %s: this Go changes the results of entries", got)
	}
}

func FuzzCompile(f *testing.F) {
	edition := editionOfThisGo(f)
	for i, piece := range pieces {
		f.Add("(?i)[é"+piece+"]"+piece, texts[i%len(texts)])
	}
	f.Fuzz(func(t *testing.T, pattern, text string) {
		compiled, size, err := Compile(pattern, edition)
		if size > maxSize || len(pattern) > MaxBytes {
			return
		}
		plain, plainErr := regexp.Compile(pattern)
		if (err == nil) != (plainErr == nil) || err == nil && compiled.MatchString(text) != plain.MatchString(text) {
			t.Errorf("got %s, want %s", outcome(compiled, err, text), outcome(plain, plainErr, text))
		}
	})
}
