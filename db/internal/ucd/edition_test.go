package ucd

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp/syntax"
	"slices"
	"strings"
	"testing"
	"unicode"
)

var rewrite = flag.Bool("rewrite", false, "write the file for the Unicode version of this Go")

// The file of this Go's Unicode version contains what its regular expressions know.
func TestTablesOfThisGo(t *testing.T) {
	want := classLines() + caseLines()
	if *rewrite {
		if err := os.WriteFile(unicode.Version+".txt", []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got, exists := map[string]string{Unicode15.Version(): text15, Unicode17.Version(): text17}[unicode.Version]
	if !exists {
		t.Skipf("no edition has Unicode %s; TestTablesAreFixed covers the files", unicode.Version)
	}
	if !slices.Equal(strings.Fields(got), strings.Fields(want)) {
		t.Errorf("the file of Unicode %s differs from the standard library", unicode.Version)
	}
}

func TestTablesAreFixed(t *testing.T) {
	sum := sha256.Sum256([]byte(strings.Join(strings.Fields(text15+text17), " ")))
	if got := fmt.Sprintf("%.8x", sum); got != "dcb76314ba9f914b" {
		t.Errorf("the files have the hash %s: logs and archives depend on their content", got)
	}
}

func classLines() string {
	names := []string{"Any", "Assigned", "ASCII"}
	names = slices.AppendSeq(names, maps.Keys(unicode.Categories))
	names = slices.AppendSeq(names, maps.Keys(unicode.CategoryAliases))
	names = slices.AppendSeq(names, maps.Keys(unicode.Scripts))
	namesOf := make(map[string][]string)
	for _, name := range names {
		if exact := parsedClass(`\p{` + name + `}`); exact != nil {
			added := SetOf(append(parsedClass(`(?i)\p{`+name+`}`).Complement(), exact...)...).Complement()
			sets := strings.TrimSpace(format(exact) + " " + format(added))
			namesOf[sets] = append(namesOf[sets], classKey(name))
		}
	}
	var lines []string
	for sets, names := range namesOf {
		slices.Sort(names)
		lines = append(lines, fmt.Sprintln("class", strings.Join(names, ","), sets))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// parsedClass returns nil if this Go does not know the class.
func parsedClass(pattern string) (s Set) {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	switch {
	case err != nil:
		return nil
	case parsed.Op == syntax.OpAnyChar:
		return s.Complement()
	}
	for ends := range slices.Chunk(parsed.Rune, 2) {
		s = append(s, Range{ends[0], ends[len(ends)-1]})
	}
	return SetOf(s...)
}

func caseLines() string {
	var b strings.Builder
	for c := range unicode.MaxRune {
		if unicode.SimpleFold(c) >= c {
			continue // each group is written at its last member
		}
		cases := []Range{{c, c}}
		for other := unicode.SimpleFold(c); other != c; other = unicode.SimpleFold(other) {
			cases = append(cases, Range{other, other})
		}
		fmt.Fprintln(&b, "cases", format(SetOf(cases...)))
	}
	return b.String()
}

func format(s Set) string {
	items := make([]string, len(s))
	for i, r := range s {
		items[i] = fmt.Sprintf("%x", r.First)
		if r.Last != r.First {
			items[i] += fmt.Sprintf("-%x", r.Last)
		}
	}
	return strings.Join(items, ",")
}
