package repl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// loadedNode is a node in virtual time, so that the size of requests does not depend on the machine.
type loadedNode struct {
	*whole.Cluster
	// logged counts the pages in SQLite's write-ahead logs, and temporary the bytes in its temporary files.
	logged, temporary atomic.Int64
}

func withLoadedNode(t *testing.T, test func(n *loadedNode)) {
	n := new(loadedNode)
	configure := func(_ int, config *db.Config) {
		config.Memory = 4 << 30
		db.MachineOf(config).SQLFault = func(op sqlite.FaultOp, file string, _ int64, bytes int) int {
			switch {
			case op == sqlite.FaultWrite && file == "":
				n.temporary.Add(int64(bytes))
			case op == sqlite.FaultWrite && strings.HasSuffix(file, "-wal") && bytes == sqlite.PageSize:
				n.logged.Add(1)
			}
			return 0
		}
	}
	whole.Start(t, whole.Options{Nodes: 1, Configure: configure}, func(c *whole.Cluster) {
		n.Cluster = c
		n.check(c.Node(1).DB().CreateDatabase(c.Context(), "named"))
		test(n)
	})
}

func (n *loadedNode) check(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

// watchedSession calls before with each request, which fails with its error.
type watchedSession struct {
	Session
	before func(driver.Request) error
}

func (s *watchedSession) Execute(ctx context.Context, request driver.Request) (Results, error) {
	if s.before != nil {
		if err := s.before(request); err != nil {
			return nil, err
		}
	}
	return s.Session.Execute(ctx, request)
}

func (n *loadedNode) open(database string) *watchedSession {
	connector, err := n.Node(1).DB().ConnectorWith(driver.Config{Database: database})
	n.check(err)
	conn, err := connector.Open(n.Context())
	n.check(err)
	n.Cleanup(func() { n.check(errors.Join(conn.Close(), connector.Close())) })
	return &watchedSession{Session: Session{conn}}
}

// try runs a script, and returns all that the shell prints.
func (n *loadedNode) try(client Client, script string) (string, error) {
	var out bytes.Buffer
	err := runScript(n.T, newShell(n.T, Options{Client: client, Stdout: &out, Stderr: &out}), script)
	return out.String(), err
}

func (n *loadedNode) run(client Client, script string) string {
	n.Helper()
	said, err := n.try(client, script)
	if err != nil {
		n.Fatal(said)
	}
	return said
}

func (n *loadedNode) number(client Client, query string) (number int64) {
	n.check(Execute(n.Context(), client, driver.Request{SQL: query}, func(row []any) { number, _ = row[0].(int64) }))
	return number
}

// keyedFile returns the path of a file whose rows have the ids from 1 on, and random keys of some length.
func keyedFile(t *testing.T, rows, length int) string {
	random, text := rand.New(rand.NewPCG(1, 1)), []byte("id,k\n")
	for id := range rows {
		text = fmt.Appendf(text, "%d,k%016x%s\n", id+1, random.Uint64(), strings.Repeat("x", length-17))
	}
	return writeFile(t, t.TempDir(), "keyed.csv", string(text))
}

const keyedTable = "DROP TABLE IF EXISTS t; CREATE TABLE t(id INTEGER PRIMARY KEY, k TEXT);\n" +
	"CREATE INDEX by_k ON t(k);\n"

// TestCostsStayFlat counts the pages that an import writes for each page of its table and of an index on random keys.
// With a commit for each INSERT, or with a cache that is smaller than the index, that ratio grows with the file.
func TestCostsStayFlat(t *testing.T) {
	withLoadedNode(t, func(n *loadedNode) {
		const keyBytes, mostForEachPage = 250, 5
		ofDefault := make(map[int]int64)
		for _, database := range []string{"default", "named"} {
			client := n.open(database)
			for _, rows := range []int{10_000, 120_000} {
				n.run(client, keyedTable)
				logged, temporary := n.logged.Load(), n.temporary.Load()
				n.run(client, ".import '"+keyedFile(n.T, rows, keyBytes)+"' t")
				logged, temporary = n.logged.Load()-logged, n.temporary.Load()-temporary
				pages := int64(2 * rows * keyBytes / sqlite.PageSize) // if they were full
				n.Logf("%d rows in %s: %d pages, %d written", rows, database, pages, logged)
				if logged < pages || logged > mostForEachPage*pages {
					n.Errorf("%d rows in %s have %d pages, for which the node writes %d", rows, database, pages, logged)
				}
				ofDefault[rows] = cmp.Or(ofDefault[rows], logged)
				if logged > ofDefault[rows]*5/4 {
					n.Errorf("%d rows in %s take %d pages, and in default %d", rows, database, logged, ofDefault[rows])
				}
				if temporary > 0 {
					n.Errorf("%d rows in %s take %d bytes of statement journals", rows, database, temporary)
				}
			}
		}
	})
}
