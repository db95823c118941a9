package whole

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

// invoices is a cluster whose databases each have one invoice, which a test can spoil in the files of a node, and the
// model of their content. The invoice has its own page, which only pay and rowsAt read.
type invoices struct {
	*Cluster
	ids   map[string]uint64
	model map[string]account
	// writes numbers the writes, so that no two histories are equal.
	writes int
	// blemished contains the databases that were spoiled on any node.
	blemished []string
	// hasReverted reports that all nodes have returned to older disks.
	hasReverted bool
}

// account is the content of one database: the sums of the numbers of its writes.
type account struct{ paid, noted int }

func (a account) String() string { return fmt.Sprint(invoiceText, " ", a.paid, " ", a.noted) }

const (
	invoiceText  = "unpaid-invoice"
	accountQuery = "select state || ' ' || paid || ' ' || noted from invoice, note"
)

var invoiceDatabases = []string{"default", "shop", "blog"}

// shortLogs lets invoices.age compact the log with few writes.
func shortLogs(_ int, config *db.Config) {
	config.LogSegmentBytes, config.LogKeepBytes, config.LogMaxBytes = 16<<10, 16<<10, db.MinLogMaxBytes
	db.MachineOf(config).SQLFault = nil
}

func newInvoices(c *Cluster) *invoices {
	v := &invoices{Cluster: c, ids: make(map[string]uint64), model: make(map[string]account)}
	for _, name := range invoiceDatabases {
		if name != driver.DefaultDatabase {
			v.control("database", "create", name)
		}
		v.ids[name] = c.Leader().DatabaseID(name)
		v.write(name, `create table invoice(state, paid); create table note(noted); insert into note values(0);
			insert into invoice values('`+invoiceText+`', 0)`)
	}
	return v
}

// session calls f in a session within the process of a node, which costs no handshake.
func (v *invoices) session(n *Node, database string, f func(*driver.Conn) error) error {
	connector, err := n.db.ConnectorWith(driver.Config{Database: database})
	if err != nil {
		return err
	}
	conn, err := connector.Open(v.Context())
	if err == nil {
		err = errors.Join(f(conn), conn.Close())
	}
	return errors.Join(err, connector.Close())
}

func (v *invoices) control(verb string, args ...string) {
	v.Helper()
	v.Until(verb, func() error {
		return v.session(v.Leader(), "", func(conn *driver.Conn) error {
			_, err := collect(conn.Control(v.Context(), verb, args...))
			return err
		})
	})
}

// write executes a statement exactly once, although a fault may hide its outcome.
func (v *invoices) write(database, sql string) {
	v.Helper()
	v.writes++
	request := driver.Request{SQL: sql, Atomic: true, Key: fmt.Sprint("write ", v.writes)}
	v.Until("a write to "+database, func() error {
		return v.session(v.Leader(), database, func(conn *driver.Conn) error {
			_, err := collect(conn.Execute(v.Context(), request))
			return err
		})
	})
}

// pay is a write that meets the invoice, and has another result where that is spoiled.
func (v *invoices) pay(database string) {
	v.Helper()
	v.model[database] = account{v.model[database].paid + v.writes, v.model[database].noted}
	v.write(database, fmt.Sprintf("update invoice set paid = paid + %d where state = '%s'", v.writes, invoiceText))
}

// note is a write that does not meet the invoice.
func (v *invoices) note(database string) {
	v.Helper()
	v.model[database] = account{v.model[database].paid, v.model[database].noted + v.writes}
	v.write(database, fmt.Sprint("update note set noted = noted + ", v.writes))
}

// age writes until the logs have lost all present entries, so that a new or stopped node needs a snapshot.
func (v *invoices) age() {
	v.Helper()
	last := v.Leader().db.Status().Raft.Last.Index
	v.Eventually("compaction", func() bool {
		for range 3 {
			v.write("default", "delete from note where noted = '"+strings.Repeat("x", 17<<10)+"'")
		}
		time.Sleep(2 * time.Second)
		return !slices.ContainsFunc(v.running(), func(n *Node) bool { return n.db.Status().Raft.First <= last+1 })
	})
}

// catchUp waits until the running nodes have applied what the leader has.
func (v *invoices) catchUp() {
	v.Helper()
	time.Sleep(50 * time.Millisecond) // a status is one tick old
	last := v.Leader().db.Status().Raft.Commit
	v.Eventually("equal progress", func() bool {
		return !slices.ContainsFunc(v.running(), func(n *Node) bool { return n.db.Status().Raft.Applied < last })
	})
}

// A blemish changes the page that contains the invoice.
type blemish func(page []byte)

func changedBit(page []byte) { page[bytes.Index(page, []byte(invoiceText))] ^= 0x20 }
func lostPage(page []byte)   { clear(page) }

// spoil restarts a node with a blemish in one database.
func (v *invoices) spoil(n *Node, database string, b blemish) {
	v.Helper()
	v.catchUp()
	n.DatabaseID(database) // only an open database moves its write-ahead log to the file at the stop
	n.Stop()
	v.blemished = append(v.blemished, database)
	v.History.Note("fault", "the invoice in %s of %v is spoiled", database, n)
	dir := filepath.Join(n.Dir(), "db")
	if database != driver.DefaultDatabase {
		dir = v.directoryOf(n.Dir(), v.ids[database])
	}
	path := v.onlyFile(filepath.Join(dir, "[0-9]*", databaseName))
	content, err := os.ReadFile(path)
	v.must(err)
	const pageSize = 4096
	page := bytes.Index(content, []byte(invoiceText)) / pageSize
	if page == 0 {
		v.Fatalf("%s has no invoice", path)
	}
	b(content[page*pageSize:][:pageSize])
	v.must(os.WriteFile(path, content, 0o600))
	n.Start()
}

func (v *invoices) onlyFile(pattern string) string {
	v.Helper()
	found, err := filepath.Glob(pattern)
	if len(found) != 1 {
		v.Fatalf("%s matches %v, want one file: %v", pattern, found, err)
	}
	return found[0]
}

// replaceLost replaces a machine that has failed for good by one that needs a snapshot.
func (v *invoices) replaceLost(old *Node) *Node {
	v.Helper()
	v.age()
	name := old.db.Name()
	old.Retire()
	v.control("remove", name)
	n := v.AddNode()
	n.Start()
	v.Eventually("new voter", func() bool { return n.db.Status().Raft.Configuration.Voter(n.db.ID()) })
	return n
}

// verify runs a consistency check, and returns the state of each member.
func (v *invoices) verify() (states []string) {
	v.Helper()
	v.Until("a consistency check", func() error {
		return v.session(v.Leader(), "", func(conn *driver.Conn) error {
			members, err := control.New(conn.Control).Verify(v.Context())
			for _, m := range members {
				states = append(states, m.State)
			}
			return err
		})
	})
	return states
}

// rowsAt returns the account in a database of a node, or the error.
func (v *invoices) rowsAt(n *Node, database string) (text string) {
	err := v.session(n, database, func(conn *driver.Conn) error {
		results, err := collect(conn.Execute(v.Context(), driver.Request{SQL: accountQuery, Level: driver.LevelLocal}))
		if err == nil {
			text = strings.Trim(fmt.Sprint(results[0].rows), "[]")
		}
		return err
	})
	if err != nil {
		return err.Error()
	}
	return text
}

// faultsAt returns the warnings of a node, without the incidents of a spoiled leader and of older disks.
func (v *invoices) faultsAt(n *Node) string {
	healed := regexp.MustCompile(`.*had acknowledged writes to (` + strings.Join(v.blemished, "|") + `) with .*\n`)
	text := healed.ReplaceAllString(v.warningsAt(n), "")
	if v.hasReverted {
		text = regexp.MustCompile(`.*the archive has writes that this cluster lacks.*\n`).ReplaceAllString(text, "")
	}
	return text
}

// awaitWell waits until the status has no warning, and then compares all databases with the model. Reads come last,
// because they would start a healing themselves.
func (v *invoices) awaitWell() {
	v.Helper()
	time.Sleep(2 * time.Second) // results are compared within that time
	for _, n := range v.running() {
		v.Until("a status without warnings", func() error {
			if text := v.faultsAt(n); text != "" {
				return errors.New(text)
			}
			return nil
		})
	}
	v.compareNodes(invoiceDatabases)
}

// compareNodes compares some databases of the running nodes with the model.
func (v *invoices) compareNodes(names []string) {
	v.Helper()
	for _, n := range v.running() {
		for _, name := range names {
			if got := v.rowsAt(n, name); got != v.model[name].String() {
				v.Errorf("violation: %s of %v has %q, want %q", name, n, got, v.model[name])
			}
		}
	}
}

// awaitWarning waits until the status contains a text.
func (v *invoices) awaitWarning(want string) {
	v.Helper()
	v.Until("the warning "+want, func() error {
		if text := v.warningsAt(v.Leader()); !strings.Contains(text, want) {
			return fmt.Errorf("got %q", text)
		}
		return nil
	})
}

// bothKinds returns the default database and a named one. With -short, the name of the test selects one of them.
func bothKinds(t *testing.T) []string {
	return sized(invoiceDatabases[len(t.Name())%2:][:1], invoiceDatabases[:2])
}
