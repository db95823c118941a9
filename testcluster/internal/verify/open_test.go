//go:build verify

package verify

import (
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// TestStores proves that everything that a release has stored opens whole. The release itself determines what each store contains.
func TestStores(t *testing.T) {
	forReleases(t, func(release.Release) bool { return true }, func(t *testing.T, old, current programs) {
		s, want := writeStores(t, old), map[string]content{}
		for _, state := range []string{stopped, killed, behind} {
			n := s.open(t, old, state)
			want[state] = s.read(t, n)
			n.kill(t)
			t.Run(state, func(t *testing.T) {
				n := s.open(t, current, state)
				s.read(t, n).compare(t, want[state])
				s.checkUsers(t, n)
				if state == stopped {
					s.checkJoins(t, n)
				} else {
					n.checkWrites(t, s.acknowledged)
				}
				if state == killed && s.archive {
					s.awaitArchive(t, n)
					n.run(t, "archive", "verify", archiveOf(n.dir))
				}
			})
		}
		sameLines(t, "rows that the release computes from its log", want[behind].rows, want[killed].rows)
		s.checkFiles(t, current, want[stopped].rows)
		if s.feed {
			t.Run("back", func(t *testing.T) { s.checkReturn(t, current, want[stopped]) })
		}
	})
}

// checkUsers checks that old credentials permit what they did, and nothing more.
func (s *stores) checkUsers(t *testing.T, n *node) {
	if !s.users {
		return
	}
	for _, use := range []struct {
		flag, value, sql string
		permitted        bool
	}{
		{"--token", "@reader.token", "SELECT 1", true},
		{"--cred", "certified.pem", "SELECT 1", true},
		{"--token", "@reader.token", "DELETE FROM times", false},
		{"--token", "@revoked.token", "SELECT 1", false},
	} {
		if _, err := try(s.file("."), n.rsqld, "sql", "--addr", n.address, use.flag, use.value, "-c", use.sql); (err == nil) != use.permitted {
			t.Errorf("%+v: %v", use, err)
		}
	}
}

// checkJoins checks that old join tokens admit nodes, which get the same content.
func (s *stores) checkJoins(t *testing.T, n *node) {
	n.sibling(t, "by-token").join(t, n, s.file("learner.token"), "--learner")
	n.sibling(t, "by-first-token").join(t, n, filepath.Join(n.dir, "join-token"), "--learner")
	n.awaitSuccess(t, "verify")
}

// checkFiles loads the backup, the dump and the archive into new clusters. A program that is built again finds its times in them.
func (s *stores) checkFiles(t *testing.T, current programs, want string) {
	commands := map[string][]string{"backup": {"restore", s.file("backup"), "--yes"}, "dump": {"sql", "-f", s.file("dump")}}
	if s.archive {
		commands["archive"] = []string{"archive", "restore", archiveOf(s.file(stopped)), "--yes"}
	}
	timeFormat := ""
	if !s.users { // the first release stored times with their zone
		timeFormat = "&time_format=zoned"
	}
	for name, command := range commands {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, current.rsqld).start(t)
			n.run(t, command...)
			sameLines(t, "rows", n.rows(t), want)
			current.use(t, "time", dsn(n)+timeFormat)
		})
	}
}

// checkReturn checks that the release opens a directory in which the checkout has kept the execution version and has named the
// format of the change feed.
func (s *stores) checkReturn(t *testing.T, current programs, want content) {
	n := s.open(t, s.old, stopped)
	n.run(t, "set", "cluster.upgrade=manual")
	n.stop(t)
	n = s.start(t, current)
	s.read(t, n)
	n.stop(t)
	s.read(t, s.start(t, s.old)).compare(t, want)
}
