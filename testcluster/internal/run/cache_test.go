//go:build unix

package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestUnchangedPackagesAreSkipped(t *testing.T) {
	c := newCheckout(t, map[string]string{
		"plain/p_test.go": `package p; import "testing"; func Test(t *testing.T) { t.TempDir() }`,
		"child/p_test.go": `package p; import ("os"; "os/exec"; "testing")
			func Test(t *testing.T) {
				os.Getenv("RSQLD_TEST_SOURCE")
				if exec.Command("sh", "../script").Run() != nil { t.Fatal("planted") }
			}`,
		"script": "true",
	})
	cached := func(failure string, args ...string) string {
		shown := c.expect(c.test(nil, append(args, "-p", "1", "./child", "./plain")...), failure)
		var names []string
		for _, found := range regexp.MustCompile(`(\w+)\\t\(cached\)`).FindAllStringSubmatch(shown, -1) {
			names = append(names, found[1])
		}
		return strings.Join(names, " ")
	}
	c.equal(cached("", "--cached"), "")
	c.equal(cached("", "--cached"), "child plain")
	c.equal(cached(""), "")
	c.write("script", "false")
	c.equal(cached("planted", "--cached"), "plain")
}

// A file system in memory may be small, or forbid the execution of programs.
func TestProgramsStayOnDisk(t *testing.T) {
	c := newCheckout(t, map[string]string{"p_test.go": `package p; import ("os"; "strings"; "testing")
		func Test(t *testing.T) {
			if !strings.HasPrefix(os.Args[0], os.Getenv("RSQLD_TEST_DISK")) { t.Error(os.Args[0]) }
			if !strings.HasPrefix(t.TempDir(), os.TempDir()) { t.Error(t.TempDir()) }
		}`})
	c.expect(c.test([]string{"GOTMPDIR="}, "--cached", "--memory", "."), "")
}
