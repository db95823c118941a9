package datadir

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/rsqld/rsqld/db/internal/durable"
)

// distrustCache makes this process read from the disk, unless the last one has closed its files in order. The page
// cache may have writes that the disk has lost, and no further sync reports them.
//
// A failing disk may refuse the mark, and a process may be killed before it writes one. But then SQLite's write-ahead
// log remains.
func (d *Dir) distrustCache() error {
	logs, err := fs.Glob(os.DirFS(d.File("db")), "*/main.sqlite-wal")
	if _, unmarked := os.Lstat(d.File(durable.FailureMark)); unmarked != nil && len(logs) == 0 {
		return err
	}
	for _, part := range []string{"wal", "db", "snapshots"} {
		if err := durable.DropCache(d.File(part)); err != nil {
			return fmt.Errorf("removing the files of the last process from the page cache: %w", err)
		}
	}
	return nil
}
