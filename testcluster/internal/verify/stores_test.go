//go:build verify

package verify

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// stores contains what the program of a release has written: one node in several states, its backup, its dump and its credentials.
type stores struct {
	old programs
	// users, archive and feed report whether the release has these features.
	users, archive, feed bool
	// node is the place at which each state is started. The other files are beside its directory.
	node node
	// firstChange is the index at which the change feed begins.
	firstChange string
	// acknowledged contains the writes of the load before the node was killed.
	acknowledged []string
}

// The states of the node.
const (
	stopped = "stopped"
	killed  = "killed"
	// behind has the log of killed and the database of stopped, as after a power failure: the entries between them are executed again.
	behind = "behind"
)

// writeStores runs the program of a release.
func writeStores(t *testing.T, old programs) *stores {
	flags := options(t, old.rsqld, "start")
	offers := func(name string) bool {
		return slices.ContainsFunc(flags, func(o option) bool { return o.name == name })
	}
	s := &stores{old: old, node: *newNode(t, old.rsqld), users: parse(old.rsqld, "user") == nil, archive: offers("--archive"), feed: offers("--changes-max-bytes")}
	s.writeStopped(t)
	s.writeKilled(t)
	copyDir(t, s.file(killed), s.file(behind))
	copyDir(t, filepath.Join(s.file(stopped), "db"), filepath.Join(s.file(behind), "db"))
	if s.archive {
		copyDir(t, s.file(killed+".archive"), s.file(behind+".archive"))
	}
	return s
}

func (s *stores) file(name string) string { return s.node.beside(name) }

// archiveOf returns the address of the archive of a data directory.
func archiveOf(dir string) string { return "file://" + dir + ".archive" }

func (s *stores) writeStopped(t *testing.T) {
	n := s.start(t, s.old, "--set", "sql.recursive_triggers=on")
	s.awaitArchive(t, n) // its snapshot comes first, so that all rows are in the archived log
	n.run(t, "set", "sql.max_rows=123456", "cluster.replace_after=7m")
	if s.feed {
		n.run(t, "set", "changes.keep=24h")
		s.firstChange = strconv.Itoa(applied(t, n) + 1)
	}
	s.old.use(t, "schema", dsn(n))
	s.old.use(t, "fill", dsn(n), "first")
	keep := func(name, secret string) { check(t, os.WriteFile(s.file(name), []byte(secret), 0o600)) }
	keep("learner.token", n.run(t, "token", "--learner"))
	if s.users {
		for _, name := range []string{"reader", "revoked"} {
			keep(name+".token", n.run(t, "user", "add", name, "--role", "read", "--ttl", "30d"))
		}
		n.run(t, "user", "revoke", "revoked")
		n.run(t, "user", "add", "certified", "-o", s.file("certified.pem"))
	}
	n.run(t, "backup", s.file("backup"))
	n.run(t, "dump", s.file("dump"))
	s.awaitArchive(t, n)
	n.stop(t)
	s.copy(t, n.dir, s.file(stopped))
}

func (s *stores) writeKilled(t *testing.T) {
	n := s.start(t, s.old)
	s.old.use(t, "fill", dsn(n), "replaced")
	n.run(t, "restore", s.file("backup"), "--yes")
	s.old.use(t, "fill", dsn(n), "second")
	if s.users {
		n.run(t, "user", "add", "late", "--role", "admin")
	}
	writer := startLoad(t, s.old, dsn(n))
	writer.awaitWrites(t, 100)
	n.kill(t)
	writer.kill(t)
	s.acknowledged = writer.acknowledged(t)
	s.copy(t, n.dir, s.file(killed))
}

func (s *stores) start(t *testing.T, p programs, flags ...string) *node {
	t.Helper()
	n := s.node
	if n.rsqld = p.rsqld; s.archive {
		flags = append(flags, "--archive", archiveOf(n.dir))
	}
	return n.start(t, flags...)
}

// open starts a copy of a state.
func (s *stores) open(t *testing.T, p programs, state string) *node {
	t.Helper()
	s.copy(t, s.file(state), s.node.dir)
	return s.start(t, p)
}

// copy copies a data directory with its archive.
func (s *stores) copy(t *testing.T, from, to string) {
	t.Helper()
	if copyDir(t, from, to); s.archive {
		copyDir(t, from+".archive", to+".archive")
	}
}

// copyDir replaces a directory by a copy of another one, with the permissions and times of its files.
func copyDir(t *testing.T, from, to string) {
	t.Helper()
	check(t, os.RemoveAll(to))
	_, err := try(scratch, "cp", "-pR", from, to)
	check(t, err)
}

func applied(t *testing.T, n *node) int {
	t.Helper()
	index, err := strconv.Atoi(n.status(t, "applied"))
	check(t, err)
	return index
}

// lastArchived matches the last index in the output of `rsqld archive list`.
var lastArchived = regexp.MustCompile(`(?s).* \d+ to (\d+) `)

// awaitArchive waits until the archive contains all applied entries.
func (s *stores) awaitArchive(t *testing.T, n *node) {
	t.Helper()
	if !s.archive {
		return
	}
	want := applied(t, n)
	await(t, "the archive", func() error {
		list, err := n.try("archive", "list", archiveOf(n.dir))
		if match := lastArchived.FindStringSubmatch(list); match != nil {
			if have, err := strconv.Atoi(match[1]); err == nil && have >= want {
				return nil
			}
		}
		return fmt.Errorf("it lacks entry %d: %s (%v)", want, strings.TrimSpace(list), err)
	})
}
