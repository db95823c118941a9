package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/rsqld/rsqld/raft/quorum"
)

// MaxMembers is the maximum number of members of a cluster. MaxRemoved is the maximum number of removed ids in a
// configuration. The log stores configurations in fields of fixed size.
const (
	MaxMembers = 64
	MaxRemoved = 64
)

// Configuration lists the members of a cluster. It is a value: no function modifies one in place. All lists are sorted
// and without duplicates, and no id is in two of Voters, Learners and Removed.
//
// A joint configuration (§4.3) also has Outgoing voters: a quorum then consists of a majority of Voters and a majority
// of Outgoing. LearnersNext are voters of Outgoing that become learners at the end of the joint configuration.
type Configuration struct {
	Voters       []ID
	Outgoing     []ID
	Learners     []ID
	LearnersNext []ID
	// Removed are former members. Their ids are never reused, because votes and acknowledgements of the old disk must
	// not count for a new one. The list is part of the configuration because the log entry of a removal is compacted.
	// It holds the MaxRemoved highest ids; ids are assigned in ascending order.
	Removed []ID
}

// Joint reports whether a quorum needs two majorities.
func (c Configuration) Joint() bool { return len(c.Outgoing) > 0 }

// Voter reports whether id is a voter, also of Outgoing.
func (c Configuration) Voter(id ID) bool {
	return contains(c.Voters, id) || contains(c.Outgoing, id)
}

// Learner reports whether id is a learner.
func (c Configuration) Learner(id ID) bool { return contains(c.Learners, id) }

// Member reports whether id is a voter or a learner.
func (c Configuration) Member(id ID) bool { return c.Voter(id) || c.Learner(id) }

// Members returns all ids, sorted.
func (c Configuration) Members() []ID {
	return changed(c.voters(), c.Learners, nil)
}

// Empty reports whether there are no members. This is the case on a new node that has received no entry yet.
func (c Configuration) Empty() bool { return len(c.Voters) == 0 && len(c.Learners) == 0 }

func (c Configuration) String() string {
	text := fmt.Sprintf("voters=%v", c.Voters)
	for _, more := range []struct {
		name string
		ids  []ID
	}{{"outgoing", c.Outgoing}, {"learners", c.Learners}, {"learners_next", c.LearnersNext}} {
		if len(more.ids) > 0 {
			text += fmt.Sprintf(" %s=%v", more.name, more.ids)
		}
	}
	return text
}

// Recovered returns the configuration of a cluster that continues with one survivor after the loss of all other
// members. No quorum has committed it. The caller must ensure that the cluster never accepts a message from the former
// members.
func (c Configuration) Recovered(survivor ID) Configuration {
	removed := changed(c.Removed, slices.Concat(c.Members(), c.LearnersNext), []ID{survivor})
	return Configuration{Voters: []ID{survivor}, Removed: removed[max(0, len(removed)-MaxRemoved):]}
}

// configurationFormat is the first byte of an encoded Configuration.
const configurationFormat = 2

// errConfiguration is wrapped by all errors about invalid configurations.
var errConfiguration = errors.New("not a configuration")

// AppendBinary appends the encoding of c that the data of an EntryConfiguration holds:
//
//	byte     format
//	5 lists  Voters, Outgoing, Learners, LearnersNext, Removed
//
// A list is a uvarint count followed by uvarint ids in ascending order.
func (c Configuration) AppendBinary(b []byte) ([]byte, error) {
	b = append(b, configurationFormat)
	for _, list := range [][]ID{c.Voters, c.Outgoing, c.Learners, c.LearnersNext, c.Removed} {
		b = binary.AppendUvarint(b, uint64(len(list)))
		for _, id := range list {
			b = binary.AppendUvarint(b, uint64(id))
		}
	}
	return b, nil
}

// DecodeConfiguration decodes the result of AppendBinary.
func DecodeConfiguration(b []byte) (Configuration, error) {
	if len(b) == 0 || b[0] != configurationFormat {
		return Configuration{}, fmt.Errorf("%w: format byte is not %d", errConfiguration, configurationFormat)
	}
	b = b[1:]
	var c Configuration
	for _, list := range []*[]ID{&c.Voters, &c.Outgoing, &c.Learners, &c.LearnersNext, &c.Removed} {
		var err error
		if *list, b, err = decodeIDs(b); err != nil {
			return Configuration{}, err
		}
	}
	if len(b) > 0 {
		return Configuration{}, fmt.Errorf("%w: %d bytes too many", errConfiguration, len(b))
	}
	return c, nil
}

func decodeIDs(b []byte) (ids []ID, rest []byte, err error) {
	count, n := binary.Uvarint(b)
	if n <= 0 || count > uint64(len(b)) {
		return nil, nil, fmt.Errorf("%w: bad count", errConfiguration)
	}
	b = b[n:]
	for range count {
		id, n := binary.Uvarint(b)
		if n <= 0 || id == 0 || (len(ids) > 0 && ID(id) <= ids[len(ids)-1]) {
			return nil, nil, fmt.Errorf("%w: bad or unsorted id", errConfiguration)
		}
		ids, b = append(ids, ID(id)), b[n:]
	}
	return ids, b, nil
}

func contains(sorted []ID, id ID) bool {
	_, found := slices.BinarySearch(sorted, id)
	return found
}

// validate returns an error if c cannot be the configuration of a running cluster.
func (c Configuration) validate() error {
	if len(c.Voters) == 0 {
		return fmt.Errorf("%w: no voters", errConfiguration)
	}
	if members := c.Members(); len(members) > MaxMembers || len(c.Removed) > MaxRemoved {
		return fmt.Errorf("%w: %d members and %d removed, the maximum is %d and %d",
			errConfiguration, len(members), len(c.Removed), MaxMembers, MaxRemoved)
	}
	for _, list := range [][]ID{c.Voters, c.Outgoing, c.Learners, c.LearnersNext, c.Removed} {
		for i, id := range list {
			if id == 0 || i > 0 && id <= list[i-1] {
				return fmt.Errorf("%w: ids %v are not in ascending order from 1", errConfiguration, list)
			}
		}
	}
	for _, id := range c.LearnersNext {
		if !contains(c.Outgoing, id) || contains(c.Voters, id) {
			return fmt.Errorf("%w: %d is in the list of future learners, but is not a leaving voter", errConfiguration, id)
		}
	}
	parts := slices.Concat(c.voters(), c.Learners, c.Removed)
	if len(changed(parts, nil, nil)) < len(parts) {
		return fmt.Errorf("%w: an id of %s and the removed %v is in two lists", errConfiguration, c, c.Removed)
	}
	return nil
}

// quorum returns the groups of voters that must both agree.
func (c *Configuration) quorum() quorum.Joint[ID] {
	return quorum.Joint[ID]{Incoming: c.Voters, Outgoing: c.Outgoing}
}

// voters returns the ids of Voters and Outgoing, each once.
func (c *Configuration) voters() []ID {
	return changed(c.Voters, c.Outgoing, nil)
}

// configurations is the history of configurations in the log, by index. The first one is that of the log's base, the
// others come from entries after it. The last one is active, committed or not (§4.1). The history depends on the log
// alone, so a truncation of the log restores the former configuration.
type configurations struct {
	list []ConfigurationAt
}

func newConfigurations(from Log) (configurations, error) {
	if from.BaseConfiguration.Index > from.Base.Index {
		return configurations{}, fmt.Errorf("base configuration of index %d is newer than the log's base %s",
			from.BaseConfiguration.Index, from.Base)
	}
	c := configurations{list: []ConfigurationAt{from.BaseConfiguration}}
	if !from.BaseConfiguration.Configuration.Empty() {
		if err := from.BaseConfiguration.Configuration.validate(); err != nil {
			return configurations{}, err
		}
	}
	for _, next := range from.Configurations {
		if next.Index <= max(from.Base.Index, c.active().Index) || next.Index > from.Last.Index {
			return configurations{}, fmt.Errorf("configuration of index %d is out of order in a log from %s to %s",
				next.Index, from.Base, from.Last)
		}
		if err := next.Configuration.validate(); err != nil {
			return configurations{}, fmt.Errorf("configuration of index %d: %w", next.Index, err)
		}
		c.list = append(c.list, next)
	}
	return c, nil
}

// active returns the newest configuration.
func (c *configurations) active() *ConfigurationAt { return &c.list[len(c.list)-1] }

// activeAt returns the configuration that is active at index, which must not be below the log's base.
func (c *configurations) activeAt(index Index) *ConfigurationAt {
	after := sort.Search(len(c.list), func(i int) bool { return c.list[i].Index > index })
	return &c.list[max(after, 1)-1]
}

// push adds the configuration of an appended entry.
func (c *configurations) push(next ConfigurationAt) { c.list = append(c.list, next) }

// cut removes the configurations of entries from index on. It reports whether the active one changed.
func (c *configurations) cut(index Index) bool {
	keep := len(c.list)
	for keep > 1 && c.list[keep-1].Index >= index {
		keep--
	}
	changed := keep < len(c.list)
	c.list = c.list[:keep:keep]
	return changed
}

// compact removes the configurations that are older than the active one at index.
func (c *configurations) compact(index Index) {
	for len(c.list) > 1 && c.list[1].Index <= index {
		c.list = c.list[1:]
	}
}
