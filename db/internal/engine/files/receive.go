package files

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/rsqld/rsqld/raft"
)

// mover is content that can be renamed instead of copied, for example a *snapshot.Incoming.
type mover interface{ MoveTo(path string) error }

// Receive makes the content of a snapshot the file of the generation.
func (g Generation) Receive(size int64, content io.ReaderAt) error {
	if err := g.Remove(); err != nil {
		return err
	}
	if err := g.Begin(); err != nil {
		return err
	}
	return writeContent(g.File(), size, content)
}

func writeContent(path string, size int64, content io.ReaderAt) error {
	if m, ok := content.(mover); ok {
		return m.MoveTo(path)
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	n, err := io.Copy(file, io.NewSectionReader(content, 0, size))
	if err == nil && n != size {
		err = fmt.Errorf("the content ends at %d of %d bytes", n, size)
	}
	return errors.Join(err, file.Close())
}

// AbandonSnapshot removes the generation of a snapshot that cannot be installed, and returns the error.
func (g Generation) AbandonSnapshot(meta raft.SnapshotMeta, why error) error {
	return errors.Join(fmt.Errorf("installing a snapshot of %v: %w",
		meta.Applied, why), g.Remove(), g.Upload().Remove())
}
