package cli

import (
	"errors"
	"io/fs"
	"os"
)

// Windows has no root, and new files inherit the rights of their directory.

func belongsToRoot(fs.FileInfo) bool { return false }

func handOver(*os.Root, string, fs.FileInfo) error { return errors.ErrUnsupported }
