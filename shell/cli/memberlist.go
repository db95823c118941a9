package cli

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/transport/identity"
)

const (
	// memberListFile is the name of the memberList in a data directory.
	memberListFile   = "members.json"
	memberListFormat = 1
	// memberListInterval is how often a node looks for a change of the members.
	memberListInterval = 500 * time.Millisecond
)

// memberList tells commands where the other members are while the node of a data directory is down. It is only a
// cache. A wrong address does no harm, because a client verifies the node before it sends its credential.
type memberList struct {
	Format int `json:"format"`
	// Cluster and Epoch are those of node.json. After a recovery, the former members may still accept the credential,
	// but are not this node's cluster.
	Cluster   string         `json:"cluster"`
	Epoch     identity.Epoch `json:"epoch,omitzero"`
	Addresses []string       `json:"addresses"`
}

// otherMembers returns the addresses in the list of a data directory. It returns none if the list is missing, is
// damaged or belongs to another cluster.
func otherMembers(data string) []string {
	self, err := datadir.ReadNode(filepath.Join(data, "node.json"))
	if err != nil {
		return nil
	}
	content, err := userfile.ReadFile(filepath.Join(data, memberListFile))
	if err != nil {
		return nil
	}
	var list memberList
	err = json.Unmarshal(content, &list)
	if err != nil || list.Format != memberListFormat || list.Cluster != self.Cluster || list.Epoch != self.Epoch {
		return nil
	}
	return slices.DeleteFunc(list.Addresses, func(address string) bool {
		config, err := driver.ParseDSN(address)
		return err != nil || !slices.Equal(config.Addresses, []string{address})
	})
}

// writeMemberList replaces the list of a data directory. It does not sync, because the next start repairs the list.
func writeMemberList(data string, addresses []string) error {
	self, err := datadir.ReadNode(filepath.Join(data, "node.json"))
	if err != nil {
		return err
	}
	content, err := json.Marshal(memberList{memberListFormat, self.Cluster, self.Epoch, addresses})
	if err != nil {
		return err
	}
	path := filepath.Join(data, memberListFile)
	if err := os.WriteFile(path+".new", append(content, '\n'), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// keepMemberList keeps the list in the data directory of a node current until ctx or the node ends.
func keepMemberList(ctx context.Context, n node, data string, log *slog.Logger) {
	tick := time.NewTicker(memberListInterval)
	defer tick.Stop()
	written := otherMembers(data)
	hasFailed := false
	for {
		if addresses := addressesOfOthers(n); !slices.Equal(addresses, written) {
			err := writeMemberList(data, addresses)
			if err == nil {
				written = addresses
			} else if !hasFailed {
				log.Warn("cannot save the list of members: while this node is down, commands may need --addr",
					"err", err)
			}
			hasFailed = err != nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		case <-n.Done():
			return
		}
	}
}

// addressesOfOthers returns the addresses of the other members. Learners are last, because they refuse most commands.
func addressesOfOthers(n node) []string {
	var voters, learners []string
	for _, m := range slices.DeleteFunc(n.Members(), func(m db.Member) bool { return m.ID == n.ID() }) {
		if m.Learner {
			learners = append(learners, m.Address)
		} else {
			voters = append(voters, m.Address)
		}
	}
	return append(voters, learners...)
}
