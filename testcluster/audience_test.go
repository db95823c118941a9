package testcluster_test

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// forUsers lists the packages that applications import. The drop-in replacements are modules of their own.
var forUsers = []string{
	"db", "db/control", "db/driver", "db/httpapi", "db/rsqldtest", "docs/examples/notes", "testcluster",
}

// notForUsers matches the first sentence of the comment of any other public package.
var notForUsers = regexp.MustCompile(`^Package \w+(, which)? is (for rsqld's own (use|tests)|kept for compatibility)\b`)

// TestAudience proves that a list of packages, which shows the first sentence of each, tells users which are for them.
func TestAudience(t *testing.T) {
	const format = `{{if ne .Name "main"}}{{.ImportPath}} {{.Doc}}{{end}}`
	out := goList(t, "-f", format, module+"/...")
	missing := slices.Clone(forUsers)
	for line := range strings.Lines(out) {
		importPath, sentence, _ := strings.Cut(strings.TrimSpace(line), " ")
		pkg := path.Clean("." + strings.TrimPrefix(importPath, module))
		missing = slices.DeleteFunc(missing, func(p string) bool { return p == pkg })
		switch isForUsers, warnsUsers := slices.Contains(forUsers, pkg), notForUsers.MatchString(sentence); {
		case slices.Contains(strings.Split(pkg, "/"), "internal"):
		case isForUsers && warnsUsers:
			t.Errorf("%s is in forUsers, but its comment begins with %q", pkg, sentence)
		case !isForUsers && !warnsUsers:
			t.Errorf("the comment of %s begins with %q: write \"Package %s, which is for rsqld's own use, …\", "+
				"move the package below internal/, or add it to forUsers", pkg, sentence, path.Base(pkg))
		}
	}
	if len(missing) > 0 {
		t.Errorf("the packages %v of forUsers do not exist", missing)
	}
}
