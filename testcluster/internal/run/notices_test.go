package main

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestNotices(t *testing.T) {
	c := newCheckout(t, map[string]string{
		"LICENSE": "", "m/table/COPYING.txt": "", "m/table/license.go": "", "m/unused/LICENSE": "", "m/plain/p.go": "",
	})
	in := func(dir string) linked {
		root := filepath.Join(c.dir, "m")
		return linked{Dir: filepath.Join(root, dir), Module: struct{ Path, Dir string }{"m", root}}
	}
	files := map[string]string{}
	if in("plain").addNotices(files) == nil {
		t.Error("a package without a licence is accepted")
	}
	c.write("m/SQLITE-LICENSE", "")
	vendored := in("table")
	vendored.ImportPath, vendored.Module.Dir = "m/table", ""
	for _, p := range []linked{in("table"), vendored} {
		clear(files)
		c.must(p.addNotices(files))
		c.equal(strings.Join(slices.Sorted(maps.Keys(files)), " "), "m/SQLITE-LICENSE m/table/COPYING.txt")
	}
}
