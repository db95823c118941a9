package txn

import (
	"slices"

	"github.com/rsqld/rsqld/db/sqlite"
)

// rootSet contains tables and indexes by their root pages. With sqlite.AnyTree it contains all.
type rootSet []int32

func (s *rootSet) add(roots ...int32) {
	for _, root := range roots {
		if !slices.Contains(*s, root) {
			*s = append(*s, root)
		}
	}
}

func (s rootSet) has(root int32) bool {
	return slices.Contains(s, root) || slices.Contains(s, sqlite.AnyTree) || root == sqlite.AnyTree && len(s) > 0
}

func (s rootSet) overlaps(other rootSet) bool { return slices.ContainsFunc(other, s.has) }
