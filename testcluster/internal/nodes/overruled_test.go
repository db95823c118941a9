package nodes_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// spoilIndex gives t the rows a and b, and an index that has no entries on some nodes.
func (c *poisoned) spoilIndex(nodes ...int) {
	mustRun(c, c.session(), "create index i on t(a) where a > ''; insert into t values('a'), ('b')")
	c.wantRows("a,b")
	for _, number := range nodes {
		n := c.Node(number)
		dir := filepath.Join(n.Dir(), "db")
		if c.database != driver.DefaultDatabase {
			dir = filepath.Join(dir, "databases", "[0-9]*", fmt.Sprint(n.DatabaseID(c.database)))
		}
		n.Stop()
		found, err := filepath.Glob(filepath.Join(dir, "*", "main.sqlite"))
		if len(found) != 1 {
			c.Fatalf("%s has the files %v: %v", dir, found, err)
		}
		conn, err := sqlite.Open(found[0], sqlite.Options{})
		noError(c, err)
		noError(c, errors.Join(conn.Exec(`pragma writable_schema=on;
			update sqlite_schema set sql = sql || ' and 0' where name = 'i'; pragma writable_schema=reset; reindex i;
			pragma writable_schema=on; update sqlite_schema set sql = replace(sql, ' and 0', '') where name = 'i'`),
			conn.Close()))
		n.Start()
		time.Sleep(2 * time.Second)
	}
}

// overruleLeader lets only node 1 execute, acknowledge and archive a write, and cuts it off. It returns the entry.
func (c *poisoned) overruleLeader() raft.Index {
	c.spoilIndex(2, 3)
	conn := c.session(1)
	mustRun(c, conn, "delete from t where rowid = 1")
	c.Network.Cut(whole.Apart(1), 0)
	time.Sleep(5 * time.Second)
	mustRun(c, c.session(2, 3), "reindex; insert into t values('c')")
	return raft.Index(conn.Index())
}

// A majority with the same error of a statement continues without the leader that had a success. However that one
// returns, it heals, keeps its file, and tells the operator.
func TestLostLeaderIsOverruled(t *testing.T) {
	t.Parallel()
	o := whole.Options{Configure: func(_ int, config *db.Config) {
		config.LogSegmentBytes, config.LogKeepBytes, config.LogKeepTime = 16<<10, 16<<10, time.Second
	}}
	for name, absence := range map[string]func(*poisoned){
		"partition": func(*poisoned) {},
		"crash of all": func(c *poisoned) {
			c.Node(1).Kill()
			c.Node(2).CutPower()
			c.Node(3).CutPower()
		},
		"snapshot": func(c *poisoned) {
			c.Node(1).Kill()
			judged := c.applied()
			c.Eventually("compaction", func() bool {
				mustRun(c, c.session(2, 3), "delete from t where rowid = length(?)", make([]byte, 20<<10))
				time.Sleep(5 * time.Second)
				return c.Leader().DB().Status().Raft.First > judged
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inEachDatabase(t, o, func(c *poisoned) {
				failed := c.overruleLeader()
				c.awaitSnapshotFrom(failed)
				c.wantArchived(failed, "b")
				c.wantArchived(c.applied(), "a,b,c")
				absence(c)
				c.Network.Heal()
				for _, n := range c.Nodes() {
					if !n.Up() {
						n.Start()
					}
				}
				c.wantRows("a,b,c")
				time.Sleep(3 * time.Second)
				survey := c.survey()
				if strings.Count(survey, "had acknowledged writes to "+c.database) != 1 ||
					!strings.Contains(survey, fmt.Sprint("has executed entry ", failed)) {
					c.Errorf("the status is %s", survey)
				}
				file := filepath.Join(c.Node(1).Dir(), "replaced", c.database+".sqlite")
				if got := queryPath(c, file, "select min(rowid) from t"); got[0] != "2" {
					c.Errorf("the kept file begins with row %s", got[0])
				}
				c.wantArchived(c.applied(), "a,b,c")
			})
		})
	}
}
