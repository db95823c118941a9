package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

const (
	// formatVersion is the format of the objects that this program writes.
	formatVersion = 1
	// partBytes is the approximate size of the content of an object.
	partBytes = 8 << 20
	// maxObject is the maximum size of an object without compression. An entry can have 64 MiB. Only readLog accepts larger
	// objects.
	maxObject = 256 << 20
)

// ErrDamaged is wrapped by errors about an object whose content is not the one that was stored.
var ErrDamaged = errors.New("damaged object")

// newEncoder returns an encoder for one object. A shared one would have a channel that only one bubble of
// testing/synctest may use, and so would a shared decoder.
func newEncoder() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false))
}

// encode returns the content of an object. It refuses what decode would refuse.
func encode(m proto.Message) ([]byte, error) {
	encoder, err := newEncoder()
	if err != nil {
		return nil, err
	}
	if size := proto.Size(m); size > maxObject {
		return nil, fmt.Errorf("an object of %d bytes exceeds the %d that a restore accepts", size, maxObject)
	}
	raw, err := proto.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("encoding an object of the archive: %w", err)
	}
	content := encoder.EncodeAll(raw, nil)
	sum := sha256.Sum256(content)
	return append(content, sum[:]...), nil
}

// newDecoder returns a decoder with bounded memory and without goroutines. r may be nil for DecodeAll.
func newDecoder(r io.Reader) (*zstd.Decoder, error) {
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxObject))
}

// decode is the inverse of encode. All its errors wrap ErrDamaged.
func decode(content []byte, m proto.Message) error {
	decoder, err := newDecoder(nil)
	if err != nil {
		return err
	}
	defer decoder.Close()
	compressed, err := checkHash(content)
	if err != nil {
		return err
	}
	raw, err := decoder.DecodeAll(compressed, nil)
	if err == nil {
		err = proto.Unmarshal(raw, m)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

// checkHash returns the content of an object without the hash at its end.
func checkHash(content []byte) (compressed []byte, err error) {
	end := len(content) - sha256.Size
	if end < 0 || sha256.Sum256(content[:end]) != [sha256.Size]byte(content[end:]) {
		return nil, cmp.Or(needsKey(content), fmt.Errorf("%w: its hash is wrong", ErrDamaged))
	}
	return content[:end], nil
}

func put(ctx context.Context, store Store, name string, m proto.Message) (bytes int, err error) {
	content, err := encode(m)
	if err == nil {
		err = store.Put(ctx, name, content)
	}
	if err != nil {
		return 0, fmt.Errorf("storing %s: %w", name, err)
	}
	return len(content), nil
}

func get(ctx context.Context, store Store, name string, m proto.Message) error {
	content, err := store.Get(ctx, name)
	if err == nil {
		err = decode(content, m)
	}
	return readError(name, err)
}

// unusableError reports that an object is damaged or missing. No other error of a store says anything about an object.
type unusableError struct {
	name string
	err  error
}

func (e *unusableError) Error() string {
	return fmt.Sprintf("reading %s from the archive: %v", e.name, e.err)
}
func (e *unusableError) Unwrap() error { return e.err }

// isUnreadable reports whether an object is damaged or missing, or has a key that is no longer in use.
func isUnreadable(err error) bool {
	_, is := errors.AsType[*unusableError](err)
	return is || errors.Is(err, ErrKey)
}

// readError returns the error for reading an object, or nil.
func readError(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrDamaged), errors.Is(err, fs.ErrNotExist):
		return &unusableError{name, err}
	}
	return fmt.Errorf("reading %s from the archive: %w", name, err)
}

// Program describes the program that writes or reads an archive.
type Program struct {
	Version string
	// Executions are its execution versions. The entries and snapshots of the archive determine which one a restore uses.
	Executions []model.Version
}

func (p *Program) origin() *archivepb.Origin {
	return &archivepb.Origin{Format: formatVersion, Program: p.Version, Platform: sqlite.Platform}
}

// check returns an error if the program cannot use an object.
func (p *Program) check(o *archivepb.Origin) error {
	if o.GetFormat() == 0 || o.GetFormat() > formatVersion {
		return fmt.Errorf("the archive has format %d, and this program knows formats up to %d: use rsqld %s", o.GetFormat(), formatVersion, o.GetProgram())
	}
	return nil
}
