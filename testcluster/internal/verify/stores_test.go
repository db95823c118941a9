//go:build verify

package verify

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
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
	// acknowledged contains the writes of the load in each lasting database before the node was killed.
	acknowledged map[string][]string
	// beforeDrop is the index of the last state of the database gone, and dropped contains its rows.
	beforeDrop, dropped string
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
	if s.archive {
		s.node.addArchive(t, old)
	}
	s.writeStopped(t)
	s.writeKilled(t)
	copyDir(t, s.file(killed), s.file(behind))
	copyDir(t, filepath.Join(s.file(stopped), "db"), filepath.Join(s.file(behind), "db"))
	if s.archive {
		copyDir(t, s.file(killed+".archive"), s.file(behind+".archive"))
	}
	return s
}

func (s *stores) file(name string) string { return s.node.Beside(name) }

func (s *stores) keep(t *testing.T, name, secret string) {
	t.Helper()
	check(t, os.WriteFile(s.file(name), []byte(secret), 0o600))
}

// fill writes rows to the node's database. Those of named databases come from concurrent transactions.
func (s *stores) fill(t *testing.T, n *node, round string) {
	t.Helper()
	target := dsn(n)
	if n.Database != "" {
		target += concurrent
	}
	s.old.use(t, "fill", target, round+n.Database)
	if s.old.Execution >= 3 {
		n.writeVersion3(t)
	}
	if s.old.Execution >= 4 {
		n.writeVersion4(t)
	}
	if s.old.Execution >= 5 {
		n.writeVersion5(t)
	}
	if s.old.Execution >= 6 {
		n.writeVersion6(t)
	}
	if s.old.Execution >= 7 {
		n.writeVersion7(t)
	}
	if s.old.Execution >= 8 {
		n.writeVersion8(t)
	}
	if s.old.Execution == 10 {
		n.writeVersion10(t)
	}
	if s.old.Execution == 11 {
		n.writeVersion11(t)
	}
	if s.old.Execution >= 12 {
		n.writeVersion12(t)
	}
}

func (s *stores) writeStopped(t *testing.T) {
	n := s.start(t, s.old, "--set", "sql.recursive_triggers=on")
	s.awaitArchive(t, n) // its snapshot comes first, so that all rows are in the archived log
	n.Run(t, "set", "sql.max_rows=123456", "cluster.replace_after=7m")
	if s.old.Execution >= 3 {
		n.Run(t, "set", "sql.max_result_bytes="+maxResultBytes)
	}
	if s.old.Databases {
		s.createDatabases(t, n)
	}
	if s.old.Execution >= 4 {
		n.Run(t, append([]string{"set"}, version4Settings...)...)
	}
	if s.old.Execution >= 6 {
		n.Run(t, "set", version6Setting+"=on")
	}
	if s.old.Execution >= 7 {
		n.Run(t, "set", version7Setting+"=72h0m0s")
	}
	if s.feed {
		n.Run(t, "set", "changes.keep=24h")
		s.firstChange = strconv.Itoa(applied(t, n) + 1)
	}
	for _, name := range s.databases(t, n) {
		s.old.use(t, "schema", dsn(n.in(name)))
		s.fill(t, n.in(name), "first")
	}
	if s.old.Execution >= 5 {
		n.writeLong(t)
	}
	if s.old.Databases {
		s.dropDatabase(t, n)
	}
	s.keep(t, "learner.token", n.Run(t, "token", "--learner"))
	if s.users {
		add := func(args ...string) string {
			if s.old.Execution >= 11 { // earlier releases give all databases by default
				args = append(args, "--database", "*")
			}
			return n.Run(t, append([]string{"user", "add"}, args...)...)
		}
		for _, name := range []string{"reader", "revoked"} {
			s.keep(t, name+".token", add(name, "--role", "read", "--ttl", "30d"))
		}
		n.Run(t, "user", "revoke", "revoked")
		add("certified", "-o", s.file("certified.pem"))
	}
	for _, name := range s.lasting() {
		s.whole(n, name).Run(t, "backup", s.file(name+"backup"))
		s.whole(n, name).Run(t, "dump", s.file(name+"dump"))
	}
	if s.old.BackupAll {
		n.Run(t, "backup", "--all", s.file(backupOfAll))
	}
	s.awaitArchive(t, n)
	n.Stop(t)
	s.copy(t, n.Data, s.file(stopped))
}

// whole returns the node for the commands that save or replace a database. From 0.11.0 on, they must name default too.
func (s *stores) whole(n *node, database string) *node {
	if database == "" && s.old.Execution >= 11 {
		database = "default"
	}
	return n.in(database)
}

func (s *stores) writeKilled(t *testing.T) {
	n := s.start(t, s.old)
	for _, name := range s.lasting() {
		s.fill(t, n.in(name), "replaced")
		s.whole(n, name).Run(t, "restore", s.file(name+"backup"), "--yes")
		s.fill(t, n.in(name), "second")
	}
	if s.old.Execution >= 5 {
		n.in(shop).writeLong(t)
	}
	if s.users {
		n.Run(t, "user", "add", "late", "--role", "admin")
	}
	writers := map[string]load{"": startLoad(t, s.old, dsn(n))}
	if s.old.Databases {
		s.changeDatabases(t, n)
		writers[shop] = startLoad(t, s.old, dsn(n.in(shop))+concurrent)
	}
	for _, writer := range writers {
		writer.awaitWrites(t, 100)
	}
	n.Kill()
	s.acknowledged = map[string][]string{}
	for name, writer := range writers {
		writer.Kill()
		s.acknowledged[name] = writer.acknowledged(t)
	}
	s.copy(t, n.Data, s.file(killed))
}

func (s *stores) start(t *testing.T, p programs, flags ...string) *node {
	t.Helper()
	n := s.node
	n.Program = p.rsqld
	return n.start(t, flags...)
}

// open starts a copy of a state.
func (s *stores) open(t *testing.T, p programs, state string) *node {
	t.Helper()
	s.copy(t, s.file(state), s.node.Data)
	return s.start(t, p)
}

// copy copies a data directory with its archive.
func (s *stores) copy(t *testing.T, from, to string) {
	t.Helper()
	if copyDir(t, from, to); s.archive {
		copyDir(t, from+".archive", to+".archive")
	}
}

func applied(t *testing.T, n *node) int {
	t.Helper()
	index, err := strconv.Atoi(n.status(t, "applied"))
	check(t, err)
	return index
}

// awaitArchive waits until the archive, if the release has one, contains all applied entries.
func (s *stores) awaitArchive(t *testing.T, n *node) {
	t.Helper()
	if s.archive {
		n.awaitArchive(t)
	}
}
