package repl

import (
	"slices"
	"strings"
	"testing"
)

func TestWindowsPaths(t *testing.T) {
	for line, want := range map[string][]string{
		`"Z:\tmp\new\t.csv" t`:             {`Z:\tmp\new\t.csv`, "t"},
		`"Z:\\tmp\\new\\t.csv" "a \"b\""`:  {`Z:\tmp\new\t.csv`, `a "b"`},
		`"\\server\my share\t.csv"`:        {`\\server\my share\t.csv`},
		`"my files\"`:                      {`my files\`},
		`--separator "\t" --csv "a\t.csv"`: {"--separator", "\t", "--csv", `a\t.csv`},
	} {
		if got, err := splitWords(line, true); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v; want %q", line, got, err, want)
		}
	}
	var names []string
	for _, command := range builtins() {
		if command.takesPath() {
			names = append(names, command.Name)
		}
	}
	slices.Sort(names)
	if got, want := strings.Join(names, " "), ".backup .cd .dump .import .once .output .read .restore"; got != want {
		t.Errorf("paths are arguments of %s, want %s", got, want)
	}
}

// Any word that is escaped completely means the same on all systems.
func FuzzSplitWords(f *testing.F) {
	f.Add(`C:\a "b"\`, true)
	f.Fuzz(func(t *testing.T, word string, windows bool) {
		_, _ = splitWords(word, windows) // must not panic
		line := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(word) + `" next`
		if got, err := splitWords(line, windows); !slices.Equal(got, []string{word, "next"}) {
			t.Errorf("%s: got %q, %v", line, got, err)
		}
	})
}
