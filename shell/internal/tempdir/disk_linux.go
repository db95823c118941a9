package tempdir

import (
	"os"

	"golang.org/x/sys/unix"
)

// PreferDisk makes /var/tmp the temporary directory of the process if /tmp is in memory, as in Debian 13 and Fedora.
// It leaves the user's TMPDIR, and also /tmp if /var/tmp is no better, as in a container that can write only to /tmp.
func PreferDisk() {
	const disk = "/var/tmp"
	if os.Getenv("TMPDIR") == "" && isInMemory("/tmp") && !isInMemory(disk) && unix.Access(disk, unix.W_OK) == nil {
		_ = os.Setenv("TMPDIR", disk) // it fails only for an invalid name or value
	}
}

func isInMemory(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && (fs.Type == unix.TMPFS_MAGIC || uint32(fs.Type) == unix.RAMFS_MAGIC)
}
