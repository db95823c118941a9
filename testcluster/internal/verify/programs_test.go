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
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// programs contains the paths of what one commit provides. user is the command in ./user with the driver of this commit.
type programs struct{ source, rsqld, user string }

func (p programs) buildUser() error {
	return release.Build(p.source, filepath.Join(root, "testcluster", "internal", "verify", "user", "main.go"), p.user)
}

// forReleases runs a test for each release that a condition selects.
func forReleases(t *testing.T, selects func(release.Release) bool, test func(t *testing.T, old, current programs)) {
	for _, r := range release.All {
		if !selects(r) {
			continue
		}
		t.Run(r.String(), func(t *testing.T) {
			current, err := checkout()
			check(t, err)
			old := programs{user: filepath.Join(scratch, "user-"+r.String())}
			old.source, err = r.Source()
			check(t, err)
			old.rsqld, err = r.Program()
			check(t, err)
			check(t, old.buildUser())
			test(t, old, current)
		})
	}
}

// withClients selects the releases whose API, clients and peers must work.
func withClients(r release.Release) bool { return !r.StoresOnly }

// install builds a tool, given as PACKAGE@VERSION, and returns its path.
func install(t *testing.T, tool string) string {
	t.Helper()
	name, _, _ := strings.Cut(filepath.Base(tool), "@")
	_, err := execute(scratch, []string{"GOBIN=" + scratch}, "go", "install", tool)
	check(t, err)
	return filepath.Join(scratch, name)
}

// execute is [release.Run] with further environment variables.
func execute(dir string, variables []string, program string, args ...string) (string, error) {
	return release.Run(dir, "env", append(append(variables[:len(variables):len(variables)], program), args...)...)
}
