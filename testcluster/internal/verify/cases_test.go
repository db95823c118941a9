//go:build verify

package verify

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// TestCases proves that a script which succeeds with a release succeeds with the checkout and prints the same, also if
// only the node is upgraded. No expectation is written down, so no change can edit one.
//
// A case must fail with the releases that it excludes. With -short, it uses an older release only if the newest does
// not offer it.
func TestCases(t *testing.T) {
	t.Parallel()
	current, err := checkout()
	check(t, err)
	for _, c := range readCases(t) {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			got := c.run(t, current, current)
			newest := versionOf(release.Newest())
			if c.since > newest {
				check(t, got.err) // no release offers it yet
			}
			for _, r := range release.All {
				isNeeded := !testing.Short() || versionOf(r) == newest || !c.isOfferedBy(newest)
				if withClients(r) && isBuilt(r) && isNeeded {
					t.Run(r.Version, func(t *testing.T) { c.checkAgainst(t, r, current, got) })
				}
			}
		})
	}
}

// outcome is the standard output of a script, and its failure.
type outcome struct {
	output string
	err    error
}

// checkAgainst compares got, the outcome of the checkout, with that of a release.
func (c scriptCase) checkAgainst(t *testing.T, r release.Release, current programs, got outcome) {
	old, err := released[r]()
	check(t, err)
	want := c.run(t, old, old)
	if !c.isOfferedBy(versionOf(r)) {
		if want.err == nil {
			t.Errorf("%s offers the case: correct its first line", r.Version)
		}
		return
	}
	if want.err != nil {
		t.Fatalf("%s does not offer the case: %v", r.Version, want.err)
	}
	difference := func(clients string, o outcome) error {
		if o.err == nil {
			o.err = c.compare(o.output, want.output)
		}
		if o.err != nil {
			return fmt.Errorf("with the %s clients: %w", clients, o.err)
		}
		return nil
	}
	c.change.judge(t, r, errors.Join(difference("new", got), difference("old", c.run(t, current, old))))
}

// run executes the script beside a new node.
func (c scriptCase) run(t *testing.T, server, clients programs) outcome {
	n := newNode(t, server.rsqld)
	dir, bin := n.Beside("."), t.TempDir()
	check(t, os.Symlink(clients.rsqld, filepath.Join(bin, "rsqld")))
	check(t, os.Symlink(clients.user, filepath.Join(bin, "app")))
	variables := []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + dir, "LC_ALL=C", "NODE_PROGRAM=" + server.rsqld,
		"A=" + n.Address, "DSN=" + dsn(n), "RSQLD_ADDR=" + n.Address, "RSQLD_CRED=" + n.Credential,
	}
	if strings.Contains(c.script, "$ARCHIVE") {
		n.archive = &archive{dir: n.Beside("archive")}
		variables = append(variables, "ARCHIVE=file://"+n.archive.dir)
	}
	defer n.start(t, "--http-host", "shop.test").Kill()
	if n.archive != nil {
		n.awaitArchive(t)
	}
	if strings.Contains(c.script, "$OTHER_ADDR") {
		other := newNode(t, server.rsqld).start(t)
		defer other.Kill()
		variables = append(variables, "OTHER_ADDR="+other.Address, "OTHER_CRED="+other.Credential)
	}
	variables = append(variables, "T="+strings.TrimSpace(n.Run(t, "user", "add", "me", "--role", "admin")))
	script := readFile(t, "testdata/cases/prelude.sh") + c.script
	bash := exec.Command("bash", temporaryFile(t, script))
	bash.Dir, bash.Env = dir, variables
	output, err := launch.Output(bash)
	return outcome{output, err}
}
