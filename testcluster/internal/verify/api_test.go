//go:build verify

package verify

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"

// newVersion matches the change of a version number, which is meant to change.
var newVersion = regexp.MustCompile(`^- \S+\.\w*Version: value changed`)

// TestAPI proves that no exported name of a release has changed incompatibly, and that each name which the newest
// release lacks is for users or has a reason.
func TestAPI(t *testing.T) {
	t.Parallel()
	tool := install(t, apidiff)
	export := func(t *testing.T, source string) string {
		path := filepath.Join(t.TempDir(), "api")
		_, err := release.Run(source, tool, "-m", "-w", path, module)
		check(t, err)
		return path
	}
	current := export(t, root)
	for _, r := range release.All {
		if !withClients(r) || !isBuilt(r) {
			continue
		}
		source, err := r.Source()
		check(t, err)
		before := export(t, source)
		if r == release.Newest() {
			report, err := release.Run(root, tool, "-m", before, current)
			check(t, err)
			checkNewNames(t, source, report)
		}
		for _, alias := range internalAliases(t, source) {
			checkMembers(t, source, alias)
		}
		changes, err := release.Run(root, tool, "-m", "-incompatible", before, current)
		check(t, err)
		for line := range strings.Lines(changes) {
			if strings.HasPrefix(line, "- ") && !newVersion.MatchString(line) && !checkMoved(t, source, line) {
				t.Errorf("since %s: %s", r, strings.TrimSpace(line[2:]))
			}
		}
	}
}
