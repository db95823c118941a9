package offline

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/node/migrate"
)

// Migrated is the result of Migrate.
type Migrated struct {
	Recovered
	// Dir is the converted directory, and Address that of its node.
	Dir, Address string
	// Current reports that Dir already had the formats of this program. Kept is then zero.
	Current bool
}

// Migrate converts the most advanced of the data directories, which the first release has written. As after Recover, its node
// is then the only member of the cluster. The other directories do not change. If one of them is already converted, Migrate
// converts no other, so that it can be repeated after a crash.
//
// confirm is called with the copies and the choice before anything changes. Its error ends the migration and is returned.
func Migrate(ctx context.Context, dirs []string, confirm func([]Copy, Choice) error) (done Migrated, err error) {
	nodes := make(map[string]*migrate.Node)
	var copies []Copy
	for _, path := range dirs {
		d, failed := datadir.Lock(path)
		if failed != nil {
			return done, failed
		}
		defer func() { err = errors.Join(err, d.Close()) }()
		if nodes[path], failed = migrate.Survey(d); errors.Is(failed, migrate.ErrCurrent) {
			self, err := datadir.ReadNode(d.File("node.json"))
			return Migrated{Recovered{Epoch: self.Epoch, Node: self.Node}, path, self.Address, true}, err
		} else if failed != nil {
			return done, fmt.Errorf("%s: %w", path, failed)
		}
		copies = append(copies, oldCopy(path, nodes[path]))
	}
	c, err := Choose(copies)
	if err != nil {
		return done, err
	}
	if err := confirm(copies, c); err != nil {
		return done, err
	}
	converted, err := nodes[c.Dir].Convert(ctx)
	if err != nil {
		return done, err
	}
	return Migrated{Recovered{converted.Self.Epoch, c.Node, c.Last.Index, converted.Credential}, c.Dir, converted.Self.Address, false}, nil
}

// oldCopy describes a node of the first release for Choose. It has no terms of a log, so no other database replaces its own.
func oldCopy(path string, n *migrate.Node) Copy {
	c := Copy{Dir: path, Cluster: n.Cluster, Epoch: n.Self.Epoch, Node: n.Self.Node, Name: n.Self.Name, Address: n.Self.Address,
		Base: n.Base, Last: n.Last, Applied: n.Applied, Newest: n.Applied, HardState: n.HardState, Configuration: n.Configuration,
		Members: n.Members, HasKey: n.Authority != nil, Reached: n.Reached, EndUnknown: n.EndUnknown, Quarantined: n.Quarantined, Unusable: n.Unusable}
	for _, m := range n.Members {
		if m.ID == c.Node {
			c.Name, c.Address = m.Name, m.Address
		}
	}
	return c
}
