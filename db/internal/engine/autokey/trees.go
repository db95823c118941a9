package autokey

import (
	"slices"

	"github.com/rsqld/rsqld/db/sqlite"
)

// Trees contains tables and indexes by their root pages. With sqlite.AnyTree it contains all.
type Trees []int32

func (s *Trees) add(roots ...int32) {
	for _, root := range roots {
		if !slices.Contains(*s, root) {
			*s = append(*s, root)
		}
	}
}

func (s Trees) has(root int32) bool {
	if root == sqlite.AnyTree {
		return len(s) > 0
	}
	return slices.Contains(s, root) || slices.Contains(s, sqlite.AnyTree)
}

func (s Trees) overlaps(other Trees) bool { return slices.ContainsFunc(other, s.has) }
