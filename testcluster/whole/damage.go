package whole

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// Damage is what happens to the files of one named database.
type Damage string

// The kinds of damage.
const (
	Deleted   Damage = "deleted"
	Truncated Damage = "truncated"
	Older     Damage = "replaced by an older copy"
	Foreign   Damage = "replaced by that of another database"
)

// Damages contains all kinds of damage.
var Damages = []Damage{Deleted, Truncated, Older, Foreign}

// Damage damages the files of a named database, which must be closed. Older needs an earlier Image, and Foreign another database.
func (n *Node) Damage(how Damage, id, other uint64, image string) {
	c := n.cluster
	c.Helper()
	c.History.Note("fault", "the file of database %d of %v is %s", id, n, how)
	c.isDamaged = true
	dir := c.directoryOf(n.Dir(), id)
	switch how {
	case Deleted:
		c.must(os.RemoveAll(dir))
	case Truncated:
		files, err := filepath.Glob(filepath.Join(dir, "*", databaseName))
		for _, file := range files {
			err = errors.Join(err, os.Truncate(file, 8192), os.RemoveAll(file+"-wal"))
		}
		c.must(err)
	case Older:
		c.must(errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(c.directoryOf(image, id)))))
	case Foreign:
		c.must(errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(c.directoryOf(n.Dir(), other)))))
	}
}

// checkDamage reports a violation if a node has found a damaged database although no test has damaged one. Its repair would hide
// that the node has lost a write.
func (c *Cluster) checkDamage() {
	if !c.isDamaged && strings.Contains(c.History.String(), `msg="a database is damaged`) {
		c.Error("violation: a node has found a damaged database")
	}
	if !c.isDamaged && strings.Contains(c.History.String(), "kind=unknown_database") {
		c.Error("violation: a node cannot explain the files that a crash has left")
	}
}

// directoryOf returns the directory of a named database in a data directory.
func (c *Cluster) directoryOf(data string, id uint64) string {
	c.Helper()
	found, err := filepath.Glob(filepath.Join(data, "db", "databases", "[0-9]*", fmt.Sprint(id)))
	if err != nil || len(found) != 1 {
		c.Fatalf("%s has the directories %v for database %d, want one: %v", data, found, id, err)
	}
	return found[0]
}

// DatabaseID waits until the node itself answers a linearizable read of a database, and returns the ID of that.
func (n *Node) DatabaseID(name string) (id uint64) {
	c := n.cluster
	c.Helper()
	connector, err := n.db.ConnectorWith(driver.Config{Database: name, Level: driver.LevelLinearizable})
	c.must(err)
	defer connector.Close()
	c.Until(fmt.Sprintf("a read of %s at %v", name, n), func() error {
		conn, err := connector.Open(c.Context())
		if err != nil {
			return err
		}
		_, err = collect(conn.Execute(c.Context(), driver.Request{SQL: "select count(*) from sqlite_schema"}))
		id = conn.DatabaseID()
		return errors.Join(err, conn.Close())
	})
	return id
}

// damageFile damages the file of one named database of a node, and waits until the node has repaired it.
func (c *Cluster) damageFile() {
	named := c.readyDatabases()[1:]
	if len(named) < 2 {
		return // Options.Databases is empty, or they are not created yet
	}
	n, first := c.anyNode(), c.random.IntN(len(named))
	name := named[first].name
	id, other := n.DatabaseID(name), n.DatabaseID(named[(first+1)%len(named)].name)
	image := n.Image()
	c.pause(3 * time.Second)
	c.Tally.add(func(t *Counts) { t.Damages++ })
	c.fall(n, func(n *Node) {
		n.Kill()
		n.Damage(Damages[c.random.IntN(len(Damages))], id, other, image)
	})
	n.DatabaseID(name)
}
