package files

import "golang.org/x/sys/unix"

// blockBytes returns the unit of the counts of blocks. Bsize is the best size of a transfer, which can be far larger.
func blockBytes(stat *unix.Statfs_t) int64 { return int64(stat.Frsize) }
