package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestFormat(t *testing.T) {
	const untidy = "package   p\n"
	c := newCheckout(t, map[string]string{
		"p.go": "package p\n", "bin/p.go": untidy, ".hidden/p.go": untidy, "page/node_modules/p.go": untidy,
	})
	c.expect(c.runner(nil, "fmt"), "")
	c.write("db/bin/p.go", untidy)
	c.expect(c.runner(nil, "fmt"), filepath.FromSlash("db/bin/p.go"))
	c.write("db/bin/p.go", "no Go")
	c.expect(c.runner(nil, "fmt"), "expected 'package'")
}

func TestTidy(t *testing.T) {
	const tidied = "module nested\n\ngo 1.27\n"
	c := newCheckout(t, map[string]string{"nested/go.mod": "module   nested\ngo 1.27"})
	c.expect(c.runner(nil, "tidy"), "")
	c.equal(c.read("nested/go.mod"), tidied)
}

func TestVetAllowsOnlyPointersOfSQLite(t *testing.T) {
	const pointer = `package p; import "unsafe"; func F(p uintptr) unsafe.Pointer { return unsafe.Pointer(p) }`
	c := newCheckout(t, map[string]string{"db/sqlite/p.go": pointer})
	c.expect(c.runner(nil, "vet", "./..."), "")
	c.write("raft/p.go", pointer)
	output := c.expect(c.runner(nil, "vet", "./..."), filepath.FromSlash("raft/p.go"))
	if strings.Contains(output, "sqlite") {
		t.Errorf("the output has an allowed finding:\n%s", output)
	}
	c.expect(c.runner(nil, "vet", "./absent"), "absent")
}
