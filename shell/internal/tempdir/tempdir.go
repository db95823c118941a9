package tempdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/offline"
)

// Explain adds the directory and the remedy if work in the system's temporary directory has found its disk full. It
// returns other errors unchanged, including those of a cluster and of files elsewhere.
func Explain(err error) error {
	if failed, is := errors.AsType[*fs.PathError](err); !offline.IsDiskFull(err) || is && !contains(failed.Path) {
		return err
	}
	return fmt.Errorf("the temporary directory %s is too small: %w; set TMPDIR to a directory with more space",
		os.TempDir(), err)
}

// contains reports whether a path is in the system's temporary directory.
func contains(path string) bool {
	within, err := filepath.Rel(os.TempDir(), path)
	return err == nil && filepath.IsLocal(within)
}
