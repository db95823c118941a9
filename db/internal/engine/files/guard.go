package files

import (
	"cmp"
	"fmt"
	"os"
)

// Guard says whether paths still lead to the directory of this node. A volume that is mounted over it has files with
// the same names, which must be neither opened nor removed.
type Guard interface{ Check() error }

// check asks a guard, which may be nil.
func check(g Guard) error {
	if g == nil {
		return nil
	}
	return g.Check()
}

// CheckDir returns an error if the paths of the generation must not be used.
func (g Generation) CheckDir() error { return cmp.Or(check(g.Guard), g.Fuse.Err()) }

// Remove deletes the files of the generation.
func (g Generation) Remove() error { return g.removeTree(g.Path()) }

// RemoveAll deletes all generations of the database.
func (g Generation) RemoveAll() error { return g.removeTree(g.Dir) }

func (g Generation) removeTree(dir string) error {
	err := g.CheckDir()
	if err == nil {
		err = os.RemoveAll(dir)
	}
	if err != nil {
		return fmt.Errorf("removing %s, which is not in use: %w", dir, err)
	}
	return nil
}
