//go:build verify

package verify

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// shop is the named database that all states of the stores have, with a size limit and the bound user clerk. The others
// are:
//
//   - gone, which is dropped with its user former before the node is stopped,
//   - draft, which is dropped before the node is killed,
//   - fork, a copy of blog that is made before the node is killed, from execution version 4 on, and
//   - blog, which is dropped and created again before the node is killed.
const shop = "shop"

// The size limits of shop when the node is stopped, and when it is killed.
const firstLimit, secondLimit = 4 << 20, 6 << 20

// databases returns the names of the databases of a node. That of default is empty.
func (s *stores) databases(t *testing.T, n *node) []string {
	t.Helper()
	names := []string{""}
	if s.old.Databases {
		for _, row := range columns(n.Run(t, "database", "list"), 0) {
			if name := strings.TrimSuffix(row, ","); name != "default" {
				names = append(names, name)
			}
		}
	}
	return names
}

func (n *node) databaseID(t *testing.T, name string) string {
	t.Helper()
	for _, row := range columns(n.Run(t, "database", "list"), 0, 1) {
		if id, found := strings.CutPrefix(row, name+","); found {
			return strings.TrimSuffix(id, ",")
		}
	}
	t.Fatalf("there is no database %s", name)
	return ""
}

// lasting returns the databases that are never dropped. Each has a backup, a dump and a load.
func (s *stores) lasting() []string {
	if s.old.Databases {
		return []string{"", shop}
	}
	return []string{""}
}

func (s *stores) createDatabases(t *testing.T, n *node) {
	n.Run(t, "set", "databases.max=77")
	n.Run(t, "database", "create", shop, "--max-size", fmt.Sprint(firstLimit>>20, "MB"))
	for _, name := range []string{"gone", "draft", "blog"} {
		n.Run(t, "database", "create", name)
	}
	s.keep(t, "clerk.token", n.Run(t, "user", "add", "clerk", "--database", shop))
	s.keep(t, "former.token", n.Run(t, "user", "add", "former", "--database", "gone"))
}

func (s *stores) dropDatabase(t *testing.T, n *node) {
	s.dropped, s.beforeDrop = s.rows(t, n.in("gone")), strconv.Itoa(applied(t, n))
	n.Run(t, "database", "drop", "gone", "--yes")
}

// changeDatabases writes each kind of entry about databases. The state behind executes them again.
func (s *stores) changeDatabases(t *testing.T, n *node) {
	n.Run(t, "database", "limit", shop, fmt.Sprint(secondLimit>>20, "MB"))
	for _, name := range []string{"draft", "blog"} {
		s.fill(t, n.in(name), "last")
		n.Run(t, "database", "drop", name, "--yes")
	}
	n.Run(t, "database", "create", "blog")
	s.old.use(t, "schema", dsn(n.in("blog")))
	s.fill(t, n.in("blog"), "another")
	if s.old.Execution >= 4 {
		n.Run(t, "database", "create", "fork", "--from", "blog")
	}
}

// checkDatabaseList checks the name, the size limit and the number of users of each database, in the order of names.
func (n *node) checkDatabaseList(t *testing.T, want ...string) {
	t.Helper()
	got := columns(n.Run(t, "database", "list"), 0, 3, 4)
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("the databases are %q, want %q", got, want)
	}
}

// checkDatabases checks that a state has its databases, and that the size limit, the binding and the drop are in force.
func (s *stores) checkDatabases(t *testing.T, n *node, state string) {
	t.Helper()
	limit, others, round := secondLimit, []string{"blog,,0,", "default,,0,"}, "anotherblog"
	if state == stopped {
		limit, others, round = firstLimit, append(others, "draft,,0,"), "firstblog"
	} else if s.old.Execution >= 4 {
		others = append(others, "fork,,0,")
		sameLines(t, "rows of the copy", s.rows(t, n.in("fork")), s.rows(t, n.in("blog")))
	}
	n.checkDatabaseList(t, append(others, fmt.Sprintf("shop,%d,1,", limit))...)
	n.in("blog").expect(t, "SELECT DISTINCT k FROM pairs", round)
	n.in(shop).checkLimit(t, limit)
	n.in("gone").refuses(t, `no database "gone"`, "sql", "-c", "SELECT 1")

	clerk := "@" + s.file("clerk.token")
	first, err := n.tryAs(clerk, "sql", "-c", "SELECT min(k) AS k FROM pairs")
	if check(t, err); first != "k\nfirstshop\n" {
		t.Errorf("the bound user reads %q", first)
	}
	_, err = n.tryAs(clerk, "sql", "--database", "default", "-c", "SELECT 1")
	checkRefusal(t, err, `may use only the database "shop"`)
	_, err = n.tryAs("@"+s.file("former.token"), "sql", "-c", "SELECT 1")
	checkRefusal(t, err, "access denied")
}

// checkLimit checks that the node's database refuses to exceed a size.
func (n *node) checkLimit(t *testing.T, limit int) {
	t.Helper()
	write := fmt.Sprintf("INSERT INTO vals(v) VALUES (zeroblob(%d))", limit)
	n.refuses(t, fmt.Sprintf("more than %d bytes in the database", limit), "sql", "-c", write)
}

// checkArchivedDatabases restores a new cluster from the archive of the release, and then the database gone.
func (s *stores) checkArchivedDatabases(t *testing.T, current programs, want map[string]string) {
	stored := s.stoppedArchive()
	n := stored.restore(t, current.rsqld)
	n.checkDatabaseList(t, "blog,,0,", "default,,0,", "draft,,0,", fmt.Sprintf("shop,%d,0,", firstLimit))
	s.checkRows(t, n, want)
	n.in(shop).checkLimit(t, firstLimit)

	n.Run(t, "database", "create", "gone")
	n.in("gone").Run(t, stored.after("archive", "--index", s.beforeDrop, "--yes", "--same-owner", "restore")...)
	sameLines(t, "rows of the dropped database", s.rows(t, n.in("gone")), s.dropped)
}
