package migrate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/identity"
)

// oldFormat is the format of the internal tables of the first release.
const oldFormat = 2

// ErrCurrent reports that a directory has the formats of this program.
var ErrCurrent = errors.New("the directory needs no migration")

// Node describes the data directory of a stopped node of the first release.
type Node struct {
	Self    datadir.Node
	Cluster identity.Cluster
	// Last is the newest entry, committed or not. Applied is the newest one that the database contains. The log begins after Base.
	Base, Last, Applied raft.EntryID
	// Reached is the newest entry that the node is known to have had. EndUnknown is set if it may have had more.
	Reached    raft.EntryID
	EndUnknown bool
	HardState  raft.HardState
	// Configuration is the newest one, committed or not. Members are those as of Applied.
	Configuration raft.ConfigurationAt
	Members       []system.Member
	// Authority signs certificates. It is nil unless the node has its key.
	Authority *identity.Authority
	// Quarantined is the reason why the database may differ from those of the other nodes, or nil.
	Quarantined error
	// Unusable is the reason why the directory cannot be converted, or nil.
	Unusable error

	dir *datadir.Dir
	id  *identity.Identity
	// foreign is set as soon as the directory is known to have other formats than those of this program.
	foreign bool
	// database is the path of the database, or empty if the node has none. state contains its internal tables.
	database string
	state    *state
}

// Survey reads a directory that the caller has locked. It completes a migration that was interrupted after its marker, and
// changes nothing else. The error is ErrCurrent if there is nothing to convert, and a *system.FormatError if the
// database has an unknown format.
func Survey(d *datadir.Dir) (*Node, error) {
	if err := resume(d); err != nil {
		return nil, err
	}
	n := &Node{dir: d}
	if err := n.read(); err != nil {
		return nil, err
	}
	return n, nil
}

func (n *Node) read() (err error) {
	d := n.dir
	n.state = newState()
	if n.Self, err = datadir.ReadNode(d.File(nodeFile)); err != nil {
		return err
	}
	if n.Cluster, err = n.Self.ClusterID(); err != nil {
		return err
	}
	if err := n.readDatabase(); err != nil {
		return err
	}
	if n.id, err = identity.Load(d.File("tls")); err != nil {
		return fmt.Errorf("loading the node's certificate: %w", err)
	}
	log, err := wal.Inspect(wal.OS(), d.File("wal"))
	// Without a database, the log is old if it begins at the first entry and its cluster has an authority of the first release,
	// which no later one limits in this way. The logs of a converted cluster begin at a snapshot.
	if n.database == "" && (!n.id.CA.MaxPathLenZero || err == nil && !beginsAtFirstEntry(&log)) {
		return ErrCurrent
	}
	if err != nil {
		return fmt.Errorf("reading the log: %w", err)
	}
	n.foreign = true
	if n.Authority, err = n.id.LoadAuthority(d.File("tls")); err != nil {
		return fmt.Errorf("loading the authority's key: %w", err)
	}
	n.readLog(&log)
	return nil
}

func beginsAtFirstEntry(log *wal.Inspection) bool {
	return len(log.Parts) > 0 && log.Parts[0].Base.Index == 0 && log.Parts[0].Last.Index > 0
}

// readDatabase reads the internal tables, if there is a database.
func (n *Node) readDatabase() (err error) {
	pointer, err := os.ReadFile(n.dir.File("db", "current"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	generation := strings.TrimSpace(string(pointer))
	n.database = databaseFile(n.dir.File("db"), generation)
	conn, err := openUnchanged(n.database)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	format, err := queryInt(conn, "SELECT format FROM _rsqld_meta")
	isCurrent := format == system.FormatVersion || format == system.CatalogFormat
	n.foreign = err == nil && !isCurrent
	switch {
	case err != nil:
		return fmt.Errorf("reading the format of %s: %w", n.database, err)
	case isCurrent:
		return ErrCurrent
	case format != oldFormat:
		return &system.FormatError{Format: format}
	}
	if err := n.state.load(conn); err != nil {
		return fmt.Errorf("reading the internal tables of %s: %w", n.database, err)
	}
	if cluster := n.state.cluster; cluster != n.Cluster && cluster != (identity.Cluster{}) {
		return fmt.Errorf("the database belongs to cluster %x, but node.json to cluster %x", cluster, n.Cluster)
	}
	if q, found := n.dir.Quarantine(); found && q.About(generation) {
		n.Quarantined = q
	}
	n.Applied = n.state.base.Applied
	n.Members = n.state.currentMembers()
	return nil
}

func databaseFile(dir, generation string) string {
	return filepath.Join(dir, generation, "main.sqlite")
}

// openUnchanged opens a database so that reading and closing it leave all its files as they are. With an exclusive lock,
// SQLite keeps the index of its write-ahead log in memory. A checkpoint at the end only removes a log that did not exist.
func openUnchanged(path string) (*sqlite.Conn, error) {
	_, err := os.Stat(path + "-wal")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return sqlite.Open(path, sqlite.Options{
		Pragmas: []sqlite.Pragma{{Name: "locking_mode", Value: "EXCLUSIVE"}},
		Configs: []sqlite.ConfigValue{{Config: sqlite.ConfigNoCheckpointOnClose, On: err == nil}},
	})
}

// readLog sets the fields that depend on the log. As at the start of a node, a log that does not continue the database
// has no entries to execute, and damage to applied entries does no harm.
func (n *Node) readLog(log *wal.Inspection) {
	base := n.state.base
	n.HardState, n.EndUnknown = log.HardState, log.EndUnknown != nil
	n.Base, n.Last = n.Applied, n.Applied
	n.Configuration = raft.ConfigurationAt{Index: base.ConfigurationIndex, Configuration: base.Configuration}
	if len(log.Parts) > 0 {
		p := log.Parts[len(log.Parts)-1]
		if replica.Rebase(base, log.HardState, raft.Log{Base: p.Base, Last: p.Last, Runs: p.Terms}) == nil {
			n.Base, n.Last = p.Base, p.Last
			if log.Configuration.Index >= base.ConfigurationIndex {
				n.Configuration = log.Configuration
			}
		}
	}
	if n.Reached = n.Last; n.HardState.Acked.Compare(n.Last) > 0 {
		n.Reached = n.HardState.Acked
	}
	switch {
	case log.Node != n.Self.Node || log.Cluster != n.Cluster:
		n.Unusable = fmt.Errorf("its log is that of node %d of cluster %x, and node.json is not", log.Node, log.Cluster)
	case n.EndUnknown || len(log.Parts) == 0 || n.Base.Index > n.Applied.Index || n.Reached != n.Last:
		n.Unusable = fmt.Errorf("its log lacks entries that its database needs: `rsqld inspect %s` shows them, "+
			"and the old program repairs the log with --accept-loss", n.dir.Path)
	case !n.Configuration.Configuration.Member(n.Self.Node):
		n.Unusable = fmt.Errorf("node %d was removed from its cluster, or has not received the entries up to its admission", n.Self.Node)
	}
}

// alone reports whether the node is the only member of its cluster.
func (n *Node) alone() bool {
	members := n.Configuration.Configuration.Members()
	return len(members) == 1 && members[0] == n.Self.Node
}
