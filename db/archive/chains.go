package archive

import (
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// chains contains the hashes of the result chains of databases. The chain of the node shows whether a restore has other
// results than the leader, and these show where.
type chains map[model.DatabaseID]uint64

func (c chains) add(newer []*archivepb.Chain) {
	for _, chain := range newer {
		c[model.DatabaseID(chain.Database)] = chain.Hash
	}
}

// since returns those that differ from earlier ones.
func (c chains) since(earlier chains) (changed []*archivepb.Chain) {
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if c[id] != earlier[id] {
			changed = append(changed, &archivepb.Chain{Database: uint64(id), Hash: c[id]})
		}
	}
	return changed
}
