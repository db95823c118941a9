//go:build !linux

package tempdir

// PreferDisk has no effect, because only Linux commonly has its temporary directory in memory.
func PreferDisk() {}
