package share

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var repository = os.DirFS("../../..")

func TestManualListsAllPools(t *testing.T) {
	page, err := fs.ReadFile(repository, "docs/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n### Fair-share limits\n")
	section, _, _ = strings.Cut(section, "\n#")
	var listed, want []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)`").FindAllStringSubmatch(section, -1) {
		listed = append(listed, row[1])
	}
	for _, kind := range Kinds {
		want = append(want, kind.Name)
	}
	if !slices.Equal(listed, want) {
		t.Errorf("the manual lists %q, want %q", listed, want)
	}
}
