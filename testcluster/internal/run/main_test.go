package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestMain makes this program the runner if its first argument is a job.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && jobs[os.Args[1]] != nil {
		main()
		return
	}
	m.Run()
}

// checkout is a small module. Its path and that of its TMPDIR have spaces.
type checkout struct {
	*testing.T
	dir, temporary string
}

func newCheckout(t *testing.T, files map[string]string) checkout {
	t.Parallel()
	c := checkout{t, filepath.Join(t.TempDir(), "a checkout"), filepath.Join(t.TempDir(), "some files")}
	c.must(os.Mkdir(c.temporary, 0o777))
	c.write("go.mod", "module example.com/m\n\ngo 1.27\n")
	for name, content := range files {
		c.write(name, content)
	}
	return c
}

func (c checkout) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c checkout) write(name, content string) {
	c.Helper()
	c.must(os.MkdirAll(filepath.Dir(filepath.Join(c.dir, name)), 0o777))
	c.must(os.WriteFile(filepath.Join(c.dir, name), []byte(content), 0o666))
}

func (c checkout) read(name string) string {
	c.Helper()
	content, err := os.ReadFile(filepath.Join(c.dir, name))
	c.must(err)
	return string(content)
}

// runner prepares the runner, without the variables of a make that has started this test.
func (c checkout) runner(variables []string, args ...string) *exec.Cmd {
	self, err := os.Executable()
	c.must(err)
	runner := exec.Command(self, args...)
	runner.Dir = c.dir
	runner.Env = append(runner.Environ(), "PKG=", "RUN=", "SEED=", "MAKEFLAGS=", "TMPDIR="+c.temporary)
	runner.Env = append(runner.Env, variables...)
	return runner
}

// expect runs a command, and returns its output. It must fail with the given text, or succeed if that is empty.
func (c checkout) expect(runner *exec.Cmd, failure string) string {
	c.Helper()
	output, err := runner.CombinedOutput()
	if (err != nil) != (failure != "") || !strings.Contains(string(output), failure) {
		c.Fatalf("%v: %v, want the failure %q:\n%s", runner.Args[1:], err, failure, output)
	}
	return string(output)
}

func (c checkout) equal(got, want string) {
	c.Helper()
	if got != want {
		c.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestNeed(t *testing.T) {
	c := newCheckout(t, nil)
	c.expect(c.runner(nil, "need", "go"), "")
	c.expect(c.runner(nil, "need", "go", "no-such-program"), "needs no-such-program")
}

func TestHelp(t *testing.T) {
	c := newCheckout(t, map[string]string{"Makefile": "##@ All\n# why\nhidden:\n## One\n## two\nshown: hidden\n\tx\n"})
	c.equal(c.expect(c.runner(nil, "help", "Makefile"), ""), `All
  make shown    One
                two
`)
}
