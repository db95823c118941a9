package files

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"os"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// A snapshot of several databases is one image:
//
//	the pages of each database, by increasing ID, each in a slot; none of a damaged one
//	the uploaded bytes of each unfinished restore, in the same order, each in a slot
//	commandpb.StoredPosition with its checksum, and their length in 4 bytes, little-endian
//
// It begins with default, whose format tells that the rest follows. A slot is larger than its content and filled with
// zeros, so that it seldom moves when an earlier database grows: receivers and the archive compare blocks by their
// offsets.

const (
	leastSlot = 256 << 10
	// A slot is a power of two up to roundSlot. A larger one is a multiple of a quarter of a power of two.
	roundSlot = 16 << 20
	// lengthBytes is the size of the length at the end, and maxPositionBytes is its maximum.
	lengthBytes      = 4
	maxPositionBytes = 16 << 20
)

// SlotAfter returns the place of content of a size if the preceding slot ends at an offset. Content that fills a chunk
// begins one.
func SlotAfter(offset, size int64) (begin, end int64) {
	if size == 0 {
		return offset, offset
	}
	slot := max(leastSlot, int64(1)<<bits.Len64(uint64(size-1)))
	if slot > roundSlot {
		step := slot / 8
		slot = (size + step - 1) / step * step
	}
	if slot >= snapshot.ChunkSize {
		offset = snapshot.Behind(offset)
	}
	return offset, offset + slot
}

// ImageWriter writes the slots that this node would have in an image, for a comparison with one that it receives.
type ImageWriter struct {
	To     io.Writer
	offset int64
}

var zeros [64 << 10]byte

// AddPages writes the slot of a database that is not frozen.
func (w *ImageWriter) AddPages(f *HeldFile) error {
	begin, end := SlotAfter(w.offset, f.Bytes)
	if err := w.padTo(begin); err != nil {
		return err
	}
	if err := snapshot.WritePages(f.Conn, w); err != nil {
		return err
	}
	if w.offset != begin+f.Bytes {
		return fmt.Errorf("a file has %d bytes instead of %d", w.offset-begin, f.Bytes)
	}
	return w.padTo(end)
}

func (w *ImageWriter) Write(b []byte) (int, error) {
	n, err := w.To.Write(b)
	w.offset += int64(n)
	return n, err
}

func (w *ImageWriter) padTo(offset int64) (err error) {
	for w.offset < offset && err == nil {
		_, err = w.Write(zeros[:min(offset-w.offset, int64(len(zeros)))])
	}
	return err
}

// imagePart is a database or its upload in an image.
type imagePart struct {
	id           model.DatabaseID
	isUpload     bool
	offset, size int64
}

// readImage returns the position of an image, and its parts in their order.
func readImage(image io.ReaderAt, size int64) (*SetPosition, []imagePart, error) {
	var length [lengthBytes]byte
	if _, err := image.ReadAt(length[:], size-lengthBytes); err != nil {
		return nil, nil, err
	}
	n := int64(binary.LittleEndian.Uint32(length[:]))
	slotsEnd := size - lengthBytes - n
	if slotsEnd < 0 || n > maxPositionBytes {
		return nil, nil, fmt.Errorf("its list of databases has %d of %d bytes", n, size)
	}
	b := make([]byte, n)
	if _, err := image.ReadAt(b, slotsEnd); err != nil {
		return nil, nil, err
	}
	m, l, err := decodePosition(b)
	if err != nil {
		return nil, nil, fmt.Errorf("reading its list of databases: %w", err)
	}
	var parts, uploads []imagePart
	for _, d := range m.Databases {
		if l.Skipped[model.DatabaseID(d.Id)] != 0 {
			continue
		}
		parts = append(parts, imagePart{id: model.DatabaseID(d.Id), size: d.Bytes})
		if d.UploadBytes != 0 {
			uploads = append(uploads, imagePart{id: model.DatabaseID(d.Id), isUpload: true, size: d.UploadBytes})
		}
	}
	parts, end := append(parts, uploads...), int64(0)
	for i, p := range parts {
		if p.size <= 0 || p.size > slotsEnd-end {
			return nil, nil, fmt.Errorf("a file of database %d has %d bytes, and %d remain", p.id, p.size, slotsEnd-end)
		}
		parts[i].offset, end = SlotAfter(end, p.size)
	}
	if end != slotsEnd {
		return nil, nil, fmt.Errorf("its files end at %d instead of %d", end, slotsEnd)
	}
	return l, parts, nil
}

// Unpack divides the image of size bytes that is the file of a generation of default. It leaves the pages of default in
// that file, creates the family, and returns its position. It works from the end and truncates the image, so it needs
// little further space.
func (g Generation) Unpack(ctx context.Context, size int64) (_ *SetPosition, err error) {
	if err := g.CheckDir(); err != nil {
		return nil, err
	}
	image, err := os.OpenFile(g.File(), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, image.Close()) }()
	l, parts, err := readImage(image, size)
	if err != nil {
		return nil, err
	}
	files := g.Named()
	if err := files.Begin(); err != nil {
		return nil, err
	}
	for _, p := range slices.Backward(parts[1:]) {
		target := files.First(p.id)
		if p.id == model.DefaultID {
			target = g
		}
		if p.isUpload {
			target = target.Upload()
		}
		if err := p.moveTo(ctx, target, image); err != nil {
			return nil, fmt.Errorf("extracting a file of database %d: %w", p.id, err)
		}
	}
	return l, errors.Join(image.Truncate(parts[0].size), files.WritePosition(wal.OS(), l))
}

// moveStep returns the number of bytes that may exist twice while a part is moved. A node accepts a snapshot that
// leaves only 1 MiB of its disk free.
func moveStep(free int64) int64 { return min(max(free/4, 64<<10), 32<<20) }

// moveTo durably makes the last part of an image the file of a generation.
func (p imagePart) moveTo(ctx context.Context, g Generation, image *os.File) error {
	if err := g.Begin(); err != nil {
		return err
	}
	file, err := os.OpenFile(g.File(), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	free, _ := FreeSpace(g.Path()) // if it is unknown, the steps are small
	for end, step := p.size, moveStep(free); end > 0 && err == nil; end -= step {
		begin := max(0, end-step)
		to := cancelableWriter{ctx, io.NewOffsetWriter(file, begin)}
		_, err = io.CopyN(to, io.NewSectionReader(image, p.offset+begin, end-begin), end-begin)
		if err == nil {
			err = image.Truncate(p.offset + begin)
		}
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if p.isUpload {
		return errors.Join(SyncFile(wal.OS(), g.File()), wal.OS().SyncDir(g.Path()))
	}
	return g.Commit(wal.OS())
}
