//go:build !linux

package datadir

// isUnchanged leaves the comparison to os.Stat.
func (*place) isUnchanged() bool { return false }
