package verify

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/engine"
)

// replacedDir contains the databases that this node had when it last differed from the majority. The majority can be wrong: a
// snapshot copies the damage of its sender.
const replacedDir = "replaced"

// keepDatabases copies all databases to replacedDir. A failure, such as a full disk, does not prevent the healing.
func (vf *Verifier) keepDatabases(ctx context.Context) {
	dir := vf.dir.File(replacedDir)
	err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700))
	for _, d := range vf.databases.Databases() {
		if err == nil {
			err = vf.keepDatabase(ctx, d.ID, filepath.Join(dir, d.Name+".sqlite"))
		}
	}
	if err != nil {
		vf.log.Warn("cannot keep the databases that differ", "node", vf.self.Node, "err", errors.Join(err, os.RemoveAll(dir)))
		return
	}
	vf.log.Warn("kept the databases that differ; delete them when you need them no longer", "node", vf.self.Node, "dir", dir)
}

func (vf *Verifier) keepDatabase(ctx context.Context, id engine.DatabaseID, path string) error {
	database, err := vf.databases.Engine(id)
	if err != nil {
		return err
	}
	copied, err := database.Copy(ctx, func(engine.BackupState) {})
	if err != nil {
		return err
	}
	return errors.Join(os.Link(copied.Path(), path), copied.Close())
}
