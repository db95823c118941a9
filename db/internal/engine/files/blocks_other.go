//go:build unix && !linux

package files

import "golang.org/x/sys/unix"

// blockBytes returns the unit of the counts of blocks.
func blockBytes(stat *unix.Statfs_t) int64 { return int64(stat.Bsize) }
