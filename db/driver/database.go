package driver

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// DefaultDatabase is the name of the database that every cluster has.
const DefaultDatabase = "default"

// A database that is dropped and created again keeps its name, but gets another id. A Conn keeps the id, because nothing that
// it has seen or sent is valid in the new database: there, a repeated write would be executed a second time, and a position in
// the changes would skip some. Only a Conn that has just left its pool has no such past.

// database is the database of a Conn.
type database struct {
	name string
	id   uint64
	// pinned is set if the next session must have the same id.
	pinned bool
	// replaceable is set from ResetSession until the end of the next request.
	replaceable bool
	// left is the id of the dropped database that the current request has left, or zero. returns counts how often a node that is
	// behind has opened it again.
	left    uint64
	returns int
}

// maxReturns limits database.returns. Before each one, the node has waited a moment for the entries that it lacks.
const maxReturns = 30

// enter records the database of a new session.
func (d *database) enter(name string, id uint64) {
	d.name, d.id, d.pinned = name, id, true
	if d.left != 0 && id == d.left && d.returns < maxReturns {
		d.replaceable = true
		d.returns++
	}
}

// endRequest binds the Conn to its database.
func (d *database) endRequest() { d.replaceable, d.left, d.returns = false, 0, 0 }

// Database returns the name of the session's database. If Config.Database is empty, the node has chosen it. The name stays
// the same after the database was dropped.
func (c *Conn) Database() string { return c.database.name }

// DatabaseID returns the id of the session's database, which no other database of the cluster has had. That of DefaultDatabase is zero.
func (c *Conn) DatabaseID() uint64 { return c.database.id }

// resumption is what a Hello says about an earlier session. The zero value begins a new one.
type resumption struct {
	session  []byte
	database *uint64
}

func (c *Conn) resumption() resumption {
	if !c.database.pinned {
		return resumption{session: c.session}
	}
	return resumption{session: c.session, database: new(c.database.id)}
}

// leaveDropped ends the session if err says that its database was dropped, and a new one with this name can replace it. It
// reports whether it did.
func (c *Conn) leaveDropped(err error) bool {
	refused, is := errors.AsType[*Error](err) // errors.Is would also match the cause of an unknown outcome
	if !is || refused.Class != ClassNoDatabase || !c.mayLeaveDatabase() {
		return false
	}
	c.discardSession()
	c.database.pinned, c.database.replaceable, c.database.left = false, false, c.database.id
	return true
}

// mayLeaveDatabase reports whether nothing depends on the database that the session has had.
func (c *Conn) mayLeaveDatabase() bool { return c.database.replaceable && !c.outcomePending }

// checkDatabase returns an error if a node has opened a session with another database than the wanted one. A node that does not
// know named databases ignores the name, and would execute all statements in the default one.
func (c *Connector) checkDatabase(w *sqlpb.Welcome, earlier resumption) error {
	wanted, got := c.config.Database, cmp.Or(w.Database, DefaultDatabase)
	switch named := wanted != "" && wanted != got; {
	case named && w.Database == "":
		return protocolError("node %d (%s) has no named databases and cannot open %q: upgrade it", w.Node, w.Product, wanted)
	case named:
		return protocolError("node %d has opened the database %q instead of %q", w.Node, got, wanted)
	case earlier.database != nil && *earlier.database != w.DatabaseId:
		return protocolError("node %d has opened the database %q with the id %d instead of %d", w.Node, got, w.DatabaseId, *earlier.database)
	}
	return nil
}

// parseDatabase returns the name in the path of a data source name, which lacks its first slash.
func parseDatabase(path string) (string, error) {
	if strings.Contains(path, "@") { // the text before it may be a secret
		return "", errors.New("an @ follows a slash: the form is rsqld://TOKEN@HOST/DATABASE")
	}
	name, err := url.PathUnescape(strings.TrimSuffix(path, "/"))
	if err != nil {
		return "", fmt.Errorf("the path: %w", err)
	}
	return name, checkDatabaseName(name)
}

// checkDatabaseName refuses what is not meant as a name. The nodes check the rest, because they can suggest a similar one.
func checkDatabaseName(name string) error {
	if strings.Contains(name, "/") || !utf8.ValidString(name) {
		return fmt.Errorf("%.100q is not the name of a database: `rsqld database list` shows the names", name)
	}
	return nil
}
