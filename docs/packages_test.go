package docs_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

// TestPackagesHaveLinkedFiles proves that the links of the manual hold in each kind of package.
func TestPackagesHaveLinkedFiles(t *testing.T) {
	const installed = `src: "(?:\./)?([^"]+)", dst: /usr/share/doc/rsqld/`
	repository := os.DirFS("..")
	for _, kind := range []struct{ name, config, lists string }{
		{"archive of make package", "Makefile", `MANUAL := ((?:.*\\\n)*.*)`},
		{"Debian package of make package", "deploy/packages/nfpm.yaml", installed},
		{"archives of a release", ".goreleaser.yaml", `files: \[([^\]]+)\]`},
		{"packages of a release", ".goreleaser.yaml", installed},
	} {
		config, err := fs.ReadFile(repository, kind.config)
		if err != nil {
			t.Fatal(err)
		}
		files := fstest.MapFS{}
		for _, list := range regexp.MustCompile(kind.lists).FindAllStringSubmatch(string(config), -1) {
			for _, pattern := range strings.Fields(strings.NewReplacer(",", " ", `\`, " ").Replace(list[1])) {
				addFiles(t, files, repository, pattern)
			}
		}
		if files["README.md"] == nil {
			t.Errorf("%s: no README.md", kind.name)
		}
		for _, fault := range readManual(t, files).faults() {
			t.Errorf("%s (%s): %s", kind.name, kind.config, fault)
		}
	}
}

func addFiles(t *testing.T, to fstest.MapFS, from fs.FS, pattern string) {
	t.Helper()
	names, err := fs.Glob(from, pattern)
	if err != nil || names == nil {
		t.Fatalf("%s matches no file: %v", pattern, err)
	}
	for _, name := range names {
		data, err := fs.ReadFile(from, name)
		if err != nil {
			t.Fatal(err)
		}
		to[name] = &fstest.MapFile{Data: data}
	}
}
