package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// Compose copies the content that write produces, such as the pages of several databases, to a new file in dir. The
// caller must close the Image.
func Compose(ctx context.Context, dir string, cluster [16]byte, base raft.Base, write func(io.Writer) error) (*Image, error) {
	image, err := create(dir, cluster)
	if err != nil {
		return nil, fmt.Errorf("creating a snapshot: %w", err)
	}
	image.manifest.Base = base
	err = inChunks(ctx, write, func(chunk []byte) error {
		if err := image.add(chunk); err != nil {
			return err
		}
		return image.pace(ctx)
	})
	if err == nil {
		err = image.manifest.Check()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("copying the databases for a snapshot: %w", err), image.Close())
	}
	return image, nil
}

// WritePages writes the pages of a database. The connection must be in a read transaction, and must not have an authorizer.
func WritePages(conn *sqlite.Conn, to io.Writer) error {
	stmt, err := conn.Internal("SELECT data FROM builtin.sqlite_dbpage ORDER BY pgno")
	if err != nil {
		return err
	}
	defer stmt.Release()
	for {
		if more, err := stmt.Step(); err != nil || !more {
			return err
		}
		if _, err := to.Write(stmt.ColumnRaw(0)); err != nil {
			return err
		}
	}
}

// eachChunk calls use with each chunk of the database, in order. The connection must be in a read transaction, so
// concurrent writes have no effect. use must not retain the chunk.
func eachChunk(ctx context.Context, conn *sqlite.Conn, use func(chunk []byte) error) error {
	return inChunks(ctx, func(w io.Writer) error { return WritePages(conn, w) }, use)
}

// inChunks calls use with each chunk of the content that write produces, until ctx ends.
func inChunks(ctx context.Context, write func(io.Writer) error, use func(chunk []byte) error) error {
	c := &chunker{ctx: ctx, chunk: make([]byte, 0, ChunkSize), use: use}
	if err := write(c); err != nil || len(c.chunk) == 0 {
		return err
	}
	return c.flush()
}

// chunker is an io.Writer that divides its content into chunks.
type chunker struct {
	ctx   context.Context
	chunk []byte
	use   func(chunk []byte) error
}

func (c *chunker) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		n := min(len(b)-written, ChunkSize-len(c.chunk))
		c.chunk, written = append(c.chunk, b[written:written+n]...), written+n
		if len(c.chunk) == ChunkSize {
			err = c.flush()
		}
	}
	return written, err
}

func (c *chunker) flush() error {
	if err := c.use(c.chunk); err != nil {
		return err
	}
	c.chunk = c.chunk[:0]
	return context.Cause(c.ctx)
}
