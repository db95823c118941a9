package offline

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/identity"
)

// Copy describes the state of a stopped node in its data directory.
type Copy struct {
	Dir     string
	Cluster identity.Cluster
	Epoch   identity.Epoch
	Node    raft.ID
	Name    string
	Address string
	// Last is the newest entry of this copy, committed or not. All its databases have executed the entries up to
	// Applied. The log begins after Base.
	Base, Last, Applied raft.EntryID
	// Newest is the newest entry that any of its databases has executed. After a crash it can be later than Applied, because
	// each file loses other entries. The databases are then of no common moment until the log is executed up to Newest.
	Newest    raft.EntryID
	HardState raft.HardState
	// Configuration is the newest configuration of this copy, committed or not.
	Configuration raft.ConfigurationAt
	// Members are the members as of an entry from Applied to Newest.
	Members []system.Member
	// HasKey is set if the copy has the private key of the authority, without which no node can join.
	HasKey bool
	// Reached is the newest entry that this node is known to have had. It is newer than Last if the log is damaged.
	Reached raft.EntryID
	// EndUnknown is set if the node may have had entries after Reached.
	EndUnknown bool
	// LacksLog is set if the copy has usable databases and no log. A recovery begins one after Applied.
	LacksLog bool
	// Quarantined is the reason why the node is quarantined, or nil.
	Quarantined error
	// Begun is set if a recovery of this copy has begun and is not complete. The next start or Recover completes it.
	Begun bool
	// Unusable is the reason why the log cannot be used without a repair, BadRows why the database cannot be used; nil
	// if it can.
	Unusable, BadRows error
	// Damaged contains the named databases that cannot be used. They prevent no recovery.
	Damaged []File

	self datadir.Node
	base raft.Base
	// id is the certificate of the node. authority is nil unless HasKey is set.
	id        *identity.Identity
	authority *identity.Authority
	// files is set if Newest is after Applied.
	files []File
	// named contains the named databases, if Survey has checked them.
	named []File
	// generation is the generation of the database.
	generation string
	// log and hard have the values in the files. If the log is damaged, log begins after the damage.
	log     raft.Log
	hard    raft.HardState
	damaged bool
}

// Survey reads the data directory of a stopped node, including all databases. It does not change the state of the
// node. The error wraps datadir.ErrInUse if the node is running.
func Survey(path string) (c Copy, err error) {
	d, self, err := datadir.OpenToRead(path, "db")
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	c, err = survey(d, self, readOnlyFiles{wal.OS()})
	if err == nil && c.BadRows == nil && hasDatabases(d) {
		c.BadRows = c.checkDatabases(d)
	}
	return c, err
}

// checkDatabases reads all databases completely, and returns the error of default.
func (c *Copy) checkDatabases(d *datadir.Dir) error {
	set, err := openDatabases(d)
	if err != nil {
		return err
	}
	files := checkFiles(set)
	if files[0].Err == nil {
		c.Damaged = slices.DeleteFunc(slices.Clone(files), func(f File) bool { return f.Err == nil })
		c.named = files[1:]
	}
	return errors.Join(files[0].Err, set.Close())
}

func survey(d *datadir.Dir, self datadir.Node, files wal.Files) (c Copy, err error) {
	c = Copy{Dir: d.Path, Epoch: self.Epoch, Node: self.Node, Name: self.Name, Address: self.Address,
		Begun: self.Recovery != nil, self: self}
	if c.Cluster, err = self.ClusterID(); err != nil {
		return c, err
	}
	if c.id, err = identity.Load(d.File("tls")); err != nil {
		return c, fmt.Errorf("loading the node's certificate: %w", err)
	}
	if c.authority, err = c.id.LoadAuthority(d.File("tls")); err != nil {
		return c, fmt.Errorf("loading the authority's key: %w", err)
	}
	c.HasKey = c.authority != nil
	c.BadRows = c.readDatabase(d)
	if _, unknown := errors.AsType[*system.FormatError](c.BadRows); unknown { // it is not damaged, so no other may replace it
		return c, c.BadRows
	}
	if q, found := d.Quarantine(); found && q.About(c.generation) {
		if c.Quarantined = q; q.Dropped {
			c.BadRows = q // no recovery may continue with this database
		}
	}
	c.Applied, c.Newest = c.base.Applied, newer(c.base.Applied, c.Newest)
	c.Configuration = raft.ConfigurationAt{Index: c.base.ConfigurationIndex, Configuration: c.base.Configuration}
	i, err := wal.Inspect(files, d.File("wal"))
	if errors.Is(err, wal.ErrNoLog) && c.BadRows == nil && c.joined() {
		target, noLink := os.Readlink(d.File("wal"))
		if noLink != nil {
			c.withoutLog()
			return c, nil
		}
		err = fmt.Errorf("%w, a link to %s: mount its volume, or remove the link if the log is lost", err, target)
	}
	if err != nil {
		c.Unusable, c.EndUnknown, c.Reached = fmt.Errorf("its log cannot be read: %w", err), true, c.Newest
		return c, nil
	}
	if i.Node != 0 && (i.Node != self.Node || i.Cluster != c.Cluster) {
		return c, fmt.Errorf("the log in %s is node %d's of cluster %x, and node.json says node %d of cluster %x",
			d.Path, i.Node, i.Cluster, self.Node, c.Cluster)
	}
	c.readLog(&i)
	if c.Unusable != nil && !self.Jump.IsZero() && c.Newest.Index == self.Jump.To && c.BadRows == nil {
		c.Unusable = errors.New("its first start after a recovery or a restore was interrupted: start the node again")
	}
	return c, nil
}

// readDatabase reads the applied entries and the members from the databases.
func (c *Copy) readDatabase(d *datadir.Dir) (err error) {
	if !hasDatabases(d) {
		return nil
	}
	set, err := openDatabases(d)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	// The applied entry must be durable, because the log may begin after it from now on.
	if c.base, err = set.Durable(); err != nil {
		return err
	}
	e := set.Default()
	if cluster := e.Cluster(); cluster != (identity.Cluster{}) && cluster != c.Cluster {
		return fmt.Errorf("the database in %s is of cluster %x", d.Path, cluster)
	}
	c.generation = set.Generation()
	for _, m := range e.Members() {
		c.Members = append(c.Members, m)
		if m.ID == c.Node {
			c.Name, c.Address = m.Name, m.Address
		}
	}
	if c.Newest, err = set.Newest(); c.Newest.Index > c.base.Applied.Index {
		c.files = filesOf(set)
	}
	return err
}

// withoutLog sets the fields that depend on the log if there is none. The votes in it do not matter in a new epoch.
func (c *Copy) withoutLog() {
	c.Base, c.Last, c.Reached, c.EndUnknown = c.Applied, c.Applied, c.Newest, true
	c.LacksLog = c.Newest == c.Applied
	if !c.LacksLog {
		c.Unusable = unevenError(c.Applied, c.Newest)
	}
}

// readLog sets the fields that depend on the log, with the rules of a start: a log that does not continue the database
// begins after it.
func (c *Copy) readLog(i *wal.Inspection) {
	c.HardState = i.HardState
	applied := c.Configuration
	if i.Configuration.Index >= applied.Index {
		c.Configuration = i.Configuration
	}
	c.EndUnknown = i.EndUnknown != nil
	c.Reached = newer(c.Newest, i.HardState.Acked)
	if len(i.Parts) > 0 {
		c.Reached = newer(c.Reached, i.Parts[len(i.Parts)-1].Last)
	}
	// A start repairs damage to entries that the database has applied, without loss.
	c.damaged = i.Damage != nil
	repairable := len(i.Parts) > 0 && !c.EndUnknown && c.BadRows == nil && i.Parts[len(i.Parts)-1].Base.Index <= c.Applied.Index
	if (c.damaged || len(i.Parts) != 1) && !repairable {
		c.Unusable = fmt.Errorf("its log is damaged: `rsqld inspect %s` shows the damage, and --accept-loss "+
			"repairs the log without the missing entries", c.Dir)
		if err := checkLevels(i, c.Applied, c.Newest); err != nil && c.BadRows == nil {
			c.Unusable = fmt.Errorf("its log is damaged: %w", err)
		}
		return
	}
	p := i.Parts[len(i.Parts)-1]
	c.log = raft.Log{Base: p.Base, Last: p.Last, Runs: p.Terms}
	c.Base, c.Last, c.hard = p.Base, p.Last, i.HardState
	if w := replica.Rebase(c.base, c.HardState, c.log); w != nil {
		c.HardState, c.Base, c.Last = w.HardState, c.base.Applied, c.base.Applied
		c.Configuration = applied
	}
	if c.BadRows == nil && c.base.Applied.Index < p.Base.Index {
		c.BadRows = fmt.Errorf("its database has applied %d entries and its log begins after entry %d: the entries between them are lost",
			c.base.Applied.Index, p.Base.Index)
	}
	switch {
	case !c.joined():
		c.Unusable = fmt.Errorf("node %d joined and has not received the entries up to its admission", c.Node)
	case c.Newest != c.Applied && c.Newest.Index >= c.Base.Index && !holds(c.held(), c.Newest):
		c.Unusable = unevenError(c.Applied, c.Newest)
	case c.HardState.Acked.Compare(c.Last) > 0:
		c.Unusable = fmt.Errorf("its log was damaged, and entries up to %d that it acknowledged are missing: "+
			"`rsqld inspect --accept-loss %s` accepts their loss",
			c.HardState.Acked.Index, c.Dir)
	}
}

func newer(a, b raft.EntryID) raft.EntryID {
	if b.Compare(a) > 0 {
		return b
	}
	return a
}

// joined reports whether the copy has the entry that added its node to the configuration.
func (c *Copy) joined() bool {
	configuration := c.Configuration.Configuration
	return configuration.Member(c.Node) || slices.Contains(configuration.Removed, c.Node)
}

// Part returns the role of the node in the newest configuration of the copy: voter, learner or removed.
func (c *Copy) Part() string {
	switch configuration := c.Configuration.Configuration; {
	case configuration.Empty():
		return "role unknown"
	case configuration.Voter(c.Node):
		return "voter"
	case configuration.Learner(c.Node):
		return "learner"
	}
	return "removed"
}

// Lost lists the members that a recovery of the copy removes: all except its own node.
func (c *Copy) Lost() string {
	members := slices.Clone(c.Configuration.Configuration.Members())
	return c.Describe(slices.DeleteFunc(members, func(id raft.ID) bool { return id == c.Node }))
}
