//go:build verify

package verify

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// archive is an archive in a directory. key is the file with its key, or empty.
type archive struct{ dir, key string }

// addArchive gives a new cluster an archive beside the directory of its first node. It is encrypted if the release can
// do that.
func (n *node) addArchive(t *testing.T, old programs) {
	t.Helper()
	n.archive = &archive{dir: n.Data + ".archive"}
	if old.ArchiveKey {
		key, err := try(scratch, old.rsqld, "archive", "key")
		check(t, err)
		n.archive.key = n.Beside("archive.key")
		check(t, os.WriteFile(n.archive.key, []byte(key), 0o600))
	}
}

// after returns arguments, followed by the address and the key of the archive.
func (a *archive) after(args ...string) []string {
	args = append(args, "file://"+a.dir)
	if a.key != "" {
		args = append(args, "--archive-key", "@"+a.key)
	}
	return args
}

// lastArchived matches the last index in the output of `rsqld archive list`.
var lastArchived = regexp.MustCompile(`(?s).* \d+ to (\d+) `)

// awaitArchive waits until the archive contains all applied entries.
func (n *node) awaitArchive(t *testing.T) {
	t.Helper()
	want := applied(t, n)
	launch.Await(t, "the archive", func() error {
		list, err := n.Try(n.archive.after("archive", "list")...)
		if match := lastArchived.FindStringSubmatch(list); match != nil {
			if have, err := strconv.Atoi(match[1]); err == nil && have >= want {
				return nil
			}
		}
		return fmt.Errorf("it lacks entry %d: %s (%v)", want, strings.TrimSpace(list), err)
	})
}

// verifyArchive lets the node's program execute all archived entries, and compare their results with the archived ones.
func (n *node) verifyArchive(t *testing.T) {
	t.Helper()
	n.awaitArchive(t)
	n.Run(t, n.archive.after("archive", "verify")...)
}

// checkEncrypted checks that the archive cannot be read without its key.
func (n *node) checkEncrypted(t *testing.T) {
	t.Helper()
	keyless := archive{dir: n.archive.dir}
	n.refuses(t, "the archive needs the key", keyless.after("archive", "verify")...)
}

// restore starts a new cluster with the newest state of the archive.
func (a *archive) restore(t *testing.T, rsqld string) *node {
	t.Helper()
	n := newNode(t, rsqld)
	_, err := try(scratch, rsqld, a.after("archive", "--data", n.Data, "restore")...)
	check(t, err)
	return n.start(t)
}
