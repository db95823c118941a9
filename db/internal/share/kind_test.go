package share

import (
	"io/fs"
	"os"
	"path"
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

// A channel of several tokens is a pool without shares, and a pool that Kinds lacks is neither tested nor documented.
func TestNoPoolWithoutShares(t *testing.T) {
	semaphore := regexp.MustCompile(`make\(chan struct\{\}, ([^1]|1[^)]).*|semaphore\.NewWeighted.*`)
	pool := regexp.MustCompile(`share\.New\(share\.(\w+)`)
	pools := make(map[string]bool)
	for _, dir := range []string{"db", "transport"} {
		err := fs.WalkDir(repository, dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(repository, name)
			if found := semaphore.Find(text); found != nil {
				t.Errorf("%s has a pool without shares: %s", name, found)
			}
			for _, found := range pool.FindAllSubmatch(text, -1) {
				pools[string(found[1])] = true
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(pools) != len(Kinds) {
		t.Errorf("a node has the pools %v, and Kinds has %d", pools, len(Kinds))
	}
}
