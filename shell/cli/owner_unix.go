//go:build unix

package cli

import (
	"io/fs"
	"os"
	"syscall"
)

func belongsToRoot(info fs.FileInfo) bool { return info.Sys().(*syscall.Stat_t).Uid == 0 }

// handOver gives a file the owner of another one. It omits a hard link, which the owner of the directory may have made
// to get a file from elsewhere.
func handOver(root *os.Root, name string, like fs.FileInfo) error {
	info, err := root.Lstat(name)
	if err != nil || !info.IsDir() && info.Sys().(*syscall.Stat_t).Nlink > 1 {
		return err
	}
	owner := like.Sys().(*syscall.Stat_t)
	return root.Lchown(name, int(owner.Uid), int(owner.Gid))
}
