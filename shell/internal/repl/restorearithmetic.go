package repl

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/shell/internal/arithmetic"
)

// sharesArithmetic reports whether the node is known to compute what this program does.
func (r *restoreJob) sharesArithmetic() bool {
	return r.status["arithmetic"] == sqlite.Newest.Arithmetic()
}

// compute calls create, which writes the file at path, until it has used the mathematical functions of the cluster.
func (r *restoreJob) compute(
	ctx context.Context, progress *progress, path string, create func(sqlite.Mathematics) error,
) error {
	if r.sharesArithmetic() {
		return create(nil)
	}
	query := func(sql string, args []any, visit func([]any)) error {
		return r.shell.query(ctx, "strong", visit, sql, args...)
	}
	unchecked, err := arithmetic.Run(query, func(m sqlite.Mathematics) error {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
		return create(m)
	})
	if unchecked != nil && ctx.Err() == nil { // a damaged database answers no query, and must still be restored
		progress.warn("mathematical functions have the results of this machine, whose last digit may differ from "+
			"that of the cluster: %v", unchecked)
	}
	return err
}

// executeForeignDump creates a database for a cluster on another platform. It copies the dump, which may be a pipe, to
// read it again.
func (r *restoreJob) executeForeignDump(ctx context.Context, progress *progress, content io.Reader, path string) error {
	kept := filepath.Join(r.dir, "source.sql")
	if err := unpack(ctx, content, kept); err != nil {
		return err
	}
	err := r.compute(ctx, progress, path, func(m sqlite.Mathematics) error {
		file, err := os.Open(kept)
		if err != nil {
			return err
		}
		return errors.Join(r.executeDump(ctx, progress, file, path, m), file.Close())
	})
	return errors.Join(err, os.Remove(kept))
}
