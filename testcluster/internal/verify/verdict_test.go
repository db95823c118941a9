//go:build verify

package verify

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// checkVerdict checks that a write stays undone if the release has logged its failure, although the checkout could
// execute it.
func (s *stores) checkVerdict(t *testing.T, current programs) {
	const state, query = "verdict", "SELECT v FROM switched WHERE what = 'verdict'"
	n := s.open(t, s.old.withFault(t), stopped)
	for _, name := range s.lasting() {
		n.in(name).refuses(t, "the nodes cannot execute", "sql", "-c", "INSERT INTO switched VALUES ('verdict', 'doomed')")
		n.in(name).AwaitSuccess(t, "sql", "-c", query)
		n.in(name).Run(t, "sql", "-c", "INSERT INTO switched VALUES ('verdict', 'later')")
	}
	n.awaitArchive(t)
	n.Kill()
	s.copy(t, n.Data, s.file(state))
	checkRows := func(n *node) {
		t.Helper()
		for _, name := range s.lasting() {
			n.awaitUpgrade(t).in(name).expect(t, query, "later")
		}
		n.Kill()
	}
	checkRows(s.open(t, current, state))

	copyDir(t, filepath.Join(s.file(stopped), "db"), filepath.Join(s.file(state), "db"))
	checkRows(s.open(t, current, state))

	stored := archive{dir: s.file(state + ".archive"), key: n.archive.key}
	checkRows(stored.restore(t, current.rsqld))
}

// withFault returns the programs with a node that cannot execute an entry with the word "doomed". Only a bug provokes a
// verdict, so it adds one through the hook of the release's own tests.
func (p programs) withFault(t *testing.T) programs {
	storage := filepath.Join(p.source, "db", "storage.go")
	hooked := strings.Replace(readFile(t, storage), "n.config.applyFault", "failDoomed", 1)
	fault, err := filepath.Abs("testdata/fault.go")
	check(t, err)
	p.rsqld = filepath.Join(t.TempDir(), "rsqld")
	check(t, release.Build(p.source, ".", p.rsqld, overlay(t, map[string]string{
		storage: temporaryFile(t, hooked), filepath.Join(p.source, "db", "faildoomed.go"): fault,
	})))
	return p
}
