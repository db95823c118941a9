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
			n.checkExecution(t, s.old)
			s.checkFeatures(t, n, state)
			n.Kill()
			t.Run(state, func(t *testing.T) {
				n := s.open(t, current, state).awaitUpgrade(t)
				s.read(t, n).compare(t, want[state])
				s.checkUsers(t, n)
				s.checkFeatures(t, n, state)
				if state == stopped {
					s.checkJoins(t, n)
				} else {
					for name, ids := range s.acknowledged {
						n.in(name).checkWrites(t, ids)
					}
				}
				if state == killed && s.archive {
					n.verifyArchive(t)
				}
			})
		}
		sameTexts(t, "rows that the release computes from its log", want[behind].rows, want[killed].rows)
		s.checkFiles(t, current, want[stopped].rows)
		if s.old.Databases {
			t.Run("archived cluster", func(t *testing.T) { s.checkArchivedDatabases(t, current, want[stopped].rows) })
		}
		if s.old.BackupAll {
			t.Run("backup of all", func(t *testing.T) { s.checkBackupOfAll(t, current, want[stopped].rows) })
			t.Run("archived restore key", func(t *testing.T) { s.checkArchivedKey(t, current, want[stopped].rows) })
			t.Run("restored cluster", func(t *testing.T) { s.checkSuccessor(t, current, want[stopped].rows) })
		}
		if s.old.Outages {
			t.Run("outage", func(t *testing.T) { s.checkOutage(t, current, want[stopped].rows) })
		}
		if s.old.Execution >= 5 {
			t.Run("verdict", func(t *testing.T) { s.checkVerdict(t, current) })
		}
		if s.old.Execution >= 6 {
			t.Run("incident", func(t *testing.T) { s.checkIncident(t, current) })
		}
		if s.old.Logins {
			t.Run("logins", func(t *testing.T) { s.checkLogins(t, current) })
		}
		if s.old.Journals {
			t.Run("journal", func(t *testing.T) { s.checkJournal(t, current) })
		}
		if s.old.Release == release.Newest() {
			t.Run("back", func(t *testing.T) { s.checkReturn(t, current, want[stopped]) })
		}
	})
}

// checkFeatures checks what a state must have because of the features of the release. With the program of the release,
// it proves that the samples have these features.
func (s *stores) checkFeatures(t *testing.T, n *node, state string) {
	t.Helper()
	if s.old.Databases {
		s.checkDatabases(t, n, state)
	}
	if s.old.ArchiveKey {
		n.checkEncrypted(t)
	}
	if s.old.Execution >= 3 {
		for _, name := range s.lasting() {
			n.in(name).checkVersion3(t)
		}
		if got := n.status(t, "setting.sql.max_result_bytes"); got != maxResultBytes {
			t.Errorf("sql.max_result_bytes is %s, want %s", got, maxResultBytes)
		}
	}
	if s.old.Execution >= 4 {
		for _, name := range s.lasting() {
			n.in(name).checkVersion4(t)
		}
	}
	if s.old.Execution >= 5 {
		for _, name := range s.lasting() {
			n.in(name).checkVersion5(t, s.old.Execution)
		}
		n.checkLong(t)
	}
	if s.old.Execution >= 6 {
		for _, name := range s.lasting() {
			n.in(name).checkVersion6(t)
		}
		if got := n.status(t, "setting."+version6Setting); got != "on" {
			t.Errorf("%s is %s, want on", version6Setting, got)
		}
	}
	if s.old.Execution >= 7 {
		for _, name := range s.lasting() {
			n.in(name).checkVersion7(t, s.old.Execution)
		}
		if got := n.status(t, "setting."+version7Setting); got != "72h0m0s" {
			t.Errorf("%s is %s, want 72h0m0s", version7Setting, got)
		}
	}
	if s.old.Execution >= 8 {
		for _, name := range s.lasting() {
			n.in(name).checkVersion8(t)
		}
	}
	if s.old.Execution == 10 {
		for _, name := range s.lasting() {
			n.in(name).checkVersion10(t)
		}
	}
	if s.old.Execution == 11 {
		for _, name := range s.lasting() {
			n.in(name).checkVersion11(t)
		}
	}
	if s.old.Execution >= 12 {
		for _, name := range s.lasting() {
			n.in(name).checkVersion12(t)
		}
	}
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
		if _, err := try(s.file("."), n.Program, "sql", "--addr", n.Address, use.flag, use.value, "-c", use.sql); (err == nil) != use.permitted {
			t.Errorf("%+v: %v", use, err)
		}
	}
}

// checkJoins checks that old join tokens admit nodes, which get the same content.
func (s *stores) checkJoins(t *testing.T, n *node) {
	n.sibling(t, "by-token").join(t, n, s.file("learner.token"), "--learner")
	n.sibling(t, "by-first-token").join(t, n, filepath.Join(n.Data, "join-token"), "--learner")
	n.AwaitSuccess(t, "verify")
}

// checkFiles loads the backup, the dump and the archive into new clusters. A program that is built again finds its times in them.
func (s *stores) checkFiles(t *testing.T, current programs, want map[string]string) {
	commands := map[string]func(database string) []string{
		"backup": func(database string) []string { return []string{"restore", s.file(database + "backup"), "--yes"} },
		"dump":   func(database string) []string { return []string{"sql", "-f", s.file(database + "dump")} },
	}
	if s.archive {
		commands["archive"] = func(database string) []string {
			selection := "--same-owner" // the archive is of another cluster
			if database == "" {
				selection = "--database=default"
			}
			return s.stoppedArchive().after("archive", "--yes", selection, "restore")
		}
	}
	timeFormat := ""
	if !s.users { // the first release stored times with their zone
		timeFormat = "&time_format=zoned"
	}
	for name, command := range commands {
		t.Run(name, func(t *testing.T) {
			started := newNode(t, current.rsqld).start(t)
			for _, database := range s.lasting() {
				if database != "" {
					started.Run(t, "database", "create", database)
				}
				n := started.in(database)
				n.Run(t, command(database)...)
				sameLines(t, "rows of "+database+name, s.rows(t, n), want[database])
				current.use(t, "time", dsn(n)+timeFormat)
			}
		})
	}
}

// stoppedArchive returns the archive as the release has left it when it was stopped.
func (s *stores) stoppedArchive() *archive {
	return &archive{dir: s.file(stopped + ".archive"), key: s.node.archive.key}
}

// checkReturn checks that the release opens a directory in which the checkout has kept the execution version and has named the
// format of the change feed.
func (s *stores) checkReturn(t *testing.T, current programs, want content) {
	n := s.open(t, s.old, stopped)
	n.Run(t, "set", "cluster.upgrade=manual")
	n.Stop(t)
	n = s.start(t, current)
	n.checkExecution(t, s.old)
	s.read(t, n)
	n.Stop(t)
	s.read(t, s.start(t, s.old)).compare(t, want)
}
