package archive

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"

	"github.com/rsqld/rsqld/db/internal/archivepb"
)

// writer is the object by which a leader has announced that it writes the archive. The numbers are consecutive, so it
// finds a successor with one request. No restore needs these objects.
type writer struct {
	number uint64
	// Writer is nil if the object is missing or unreadable.
	*archivepb.Writer
}

// writerFormat is the format of Status.Writer.
const writerFormat = "%d %s"

func (w writer) String() string { return fmt.Sprintf(writerFormat, w.number, w.GetProcess()) }

func (s *shared) writerName(number uint64) string {
	return fmt.Sprintf("%s%s%016x", s.config.Cluster, writerDir, number)
}

func (s *shared) readWriter(ctx context.Context, number uint64) (writer, error) {
	w := writer{number, new(archivepb.Writer)}
	err := get(ctx, s.store, s.writerName(number), w.Writer)
	if isUnreadable(err) {
		return writer{number: number}, nil
	}
	return w, err
}

// newestWriter returns zero if there is none.
func (s *shared) newestWriter(ctx context.Context) (writer, error) {
	objects, err := s.store.List(ctx, s.config.Cluster+writerDir)
	if err != nil {
		return writer{}, fmt.Errorf("listing the archive: %w", err)
	}
	for _, o := range slices.Backward(objects) {
		if number, other := strconv.ParseUint(path.Base(o.Name), 16, 64); other == nil {
			return s.readWriter(ctx, number)
		}
	}
	return writer{}, nil
}

// isStored reports whether the archive contains w.
func (s *shared) isStored(ctx context.Context, w writer) (bool, error) {
	stored, err := s.readWriter(ctx, w.number)
	return err == nil && stored.GetProcess() == w.Process, err
}
