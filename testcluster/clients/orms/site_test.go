package orms

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	_ "modernc.org/sqlite"

	_ "github.com/rsqld/rsqld/db/driver"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// site is the database of one run of a scenario, and the record of what that has seen.
type site struct {
	*testing.T
	driver, dsn string
	seen        []string

	// These are zero for a file. Clients begin at node, which is the leader.
	cluster *cluster
	node    *launch.Node
}

// compare runs a scenario on a new file and in a new database of the cluster.
func (c *cluster) compare(t *testing.T, scenario func(*site)) {
	file := &site{T: t, driver: "sqlite", dsn: "file:" + filepath.Join(t.TempDir(), "db")}
	scenario(file)

	s := c.newSite(t)
	scenario(s)

	if got, want := strings.Join(s.seen, ""), strings.Join(file.seen, ""); got != want {
		t.Errorf("the cluster gives\n%s\nand a file\n%s", got, want)
	}
}

// newSite creates a database and its user.
func (c *cluster) newSite(t *testing.T) *site {
	node, name := c.leader(t), fmt.Sprint("app", c.databases.Add(1))
	node.Run(t, "database", "create", name)
	token := strings.TrimSpace(node.Run(t, "user", "add", name, "--database", name))
	return &site{T: t, driver: "rsqld", dsn: "rsqld://" + token + "@" + node.Address, cluster: c, node: node}
}

func (s *site) isFile() bool { return s.cluster == nil }

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatalf("with %s: %v", s.driver, err)
	}
}

func (s *site) open() *sql.DB { return s.openWith(s.driver, s.dsn) }

func (s *site) openWith(driver, dsn string) *sql.DB {
	db, err := sql.Open(driver, dsn)
	s.check(err)
	s.Cleanup(func() { s.check(db.Close()) })
	return db
}

// observer opens connections that are independent of the library, and see all of its writes.
func (s *site) observer() *sql.DB {
	if s.isFile() {
		return s.open()
	}
	return s.openWith(s.driver, s.dsn+"?level=linearizable")
}

// loseNode kills the node of the clients for the rest of the test, and waits for the next leader.
func (s *site) loseNode() {
	s.node.Kill()
	s.Cleanup(func() { s.cluster.restart(s.T, s.node) })
	s.cluster.leader(s.T)
}

func (s *site) note(values ...any) { s.seen = append(s.seen, fmt.Sprintln(values...)) }

// noteRows records the result of a query with one column, and returns the number of its rows.
func (s *site) noteRows(db *sql.DB, query string) (count int) {
	s.Helper()
	rows, err := db.Query(query)
	s.check(err)
	defer rows.Close()
	for ; rows.Next(); count++ {
		var value any
		s.check(rows.Scan(&value))
		s.note(value)
	}
	s.check(rows.Err())
	return count
}

// errorOf drops the result of a call.
func errorOf[T any](_ T, err error) error { return err }
