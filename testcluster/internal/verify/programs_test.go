//go:build verify

package verify

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

const module = "github.com/rsqld/rsqld"

var (
	// root is the directory of the checkout, and scratch contains the programs of one run.
	root, scratch string
	// checkout returns the programs of the checkout.
	checkout = sync.OnceValues(func() (programs, error) {
		p := programs{source: root, rsqld: filepath.Join(scratch, "rsqld"), user: filepath.Join(scratch, "user")}
		if err := release.Build(root, ".", p.rsqld); err != nil {
			return p, err
		}
		return p, p.buildUser()
	})
	// released has a function for each release that returns its programs.
	released = map[release.Release]func() (programs, error){}
)

func TestMain(m *testing.M) {
	var err error
	if root, err = release.Checkout(); err == nil {
		scratch, err = os.MkdirTemp("", "rsqld-verify-")
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); err == nil && strings.HasPrefix(name, "RSQLD_") {
			err = os.Unsetenv(name)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(scratch)
	for _, r := range release.All {
		released[r] = sync.OnceValues(func() (programs, error) { return buildRelease(r) })
	}
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// programs contains the paths of what one commit provides. user is the command in ./user with the driver of this commit.
type programs struct {
	// Release is zero for the checkout.
	release.Release
	source, rsqld, user string
}

func buildRelease(r release.Release) (p programs, err error) {
	p = programs{Release: r, user: filepath.Join(scratch, "user-"+r.String())}
	if p.source, err = r.Source(); err != nil {
		return p, err
	}
	if p.rsqld, err = r.Program(); err != nil {
		return p, err
	}
	return p, p.buildUser()
}

func (p programs) buildUser() error {
	return release.Build(p.source, filepath.Join(root, "testcluster", "internal", "verify", "user", "main.go"), p.user)
}

// forReleases runs a test for each release that a condition selects. The test mostly waits for nodes, so it runs
// beside those that compute.
func forReleases(t *testing.T, selects func(release.Release) bool, test func(t *testing.T, old, current programs)) {
	t.Parallel()
	for _, r := range release.All {
		if !selects(r) {
			continue
		}
		t.Run(r.String(), func(t *testing.T) {
			if !isBuilt(r) {
				t.Skip("make verify tests this release")
			}
			t.Parallel()
			current, err := checkout()
			check(t, err)
			old, err := released[r]()
			check(t, err)
			test(t, old, current)
		})
	}
}

// forPrevious runs a test for the previous release, whose clients and peers must work with the checkout.
func forPrevious(t *testing.T, test func(t *testing.T, old, current programs)) {
	forReleases(t, func(r release.Release) bool { return r == release.Newest() }, test)
}

// isBuilt reports whether this run uses a release. So that the gate does not grow with each release, -short builds only
// the newest, and the oldest whose stores open without `rsqld migrate`.
func isBuilt(r release.Release) bool {
	return !testing.Short() || r == release.Newest() || r == release.BeforeDatabases
}

// install builds a tool, given as PACKAGE@VERSION, and returns its path. It copies the program of `go run`, which the
// Makefile uses. The program of `go install` has another build ID, so staticcheck would not find the results of
// `make lint` in its cache.
func install(t *testing.T, tool string) string {
	t.Helper()
	name, _, _ := strings.Cut(filepath.Base(tool), "@")
	path := filepath.Join(t.TempDir(), name)
	_, err := release.Run(scratch, "go", "run", "-exec", "cp", tool, path)
	check(t, err)
	return path
}

// execute is [release.Run] with further environment variables.
func execute(dir string, variables []string, program string, args ...string) (string, error) {
	return release.Run(dir, "env", append(append(variables[:len(variables):len(variables)], program), args...)...)
}
