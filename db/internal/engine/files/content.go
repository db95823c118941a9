package files

import (
	"bytes"
	"encoding/binary"
	"io"
	"sort"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/snapshot"
)

// Content is what a snapshot contains: frozen databases and further bytes, with zeros between them. It implements
// snapshot.Content. Once it is complete, ReadAt may be called concurrently.
type Content struct {
	scratch *Scratch
	// parts are ordered by their offsets. size is the end of the last one, or of its slot.
	parts  []contentPart
	size   int64
	frozen []*Frozen
}

type contentPart struct {
	offset, size int64
	from         io.ReaderAt
}

// NewContent returns empty content, whose Close also closes the Scratch.
func NewContent(scratch *Scratch) *Content { return &Content{scratch: scratch} }

func (c *Content) add(offset, size int64, from io.ReaderAt) {
	c.parts, c.size = append(c.parts, contentPart{offset, size, from}), offset+size
}

func (c *Content) addSlot(size int64, from io.ReaderAt) {
	begin, end := SlotAfter(c.size, size)
	c.add(begin, size, from)
	c.size = end
}

// take makes the content the owner of the pages of a frozen file.
func (c *Content) take(f *HeldFile) *Frozen {
	pages := f.Frozen
	c.frozen, f.Frozen = append(c.frozen, pages), nil
	return pages
}

// AddSingle adds a frozen file in the layout of a node without named databases: its pages, and its upload.
func (c *Content) AddSingle(f *HeldFile) error {
	c.add(0, f.Bytes, c.take(f))
	if f.Upload == nil {
		return nil
	}
	upload, err := f.copyUpload(c.scratch)
	c.add(snapshot.Behind(c.size), f.State.Upload.Have, upload)
	return err
}

// AddPages adds the slot of a frozen file, see image.go.
func (c *Content) AddPages(f *HeldFile) { c.addSlot(f.Bytes, c.take(f)) }

// AddUpload adds the slot of the uploaded bytes of a file.
func (c *Content) AddUpload(f *HeldFile) error {
	upload, err := f.copyUpload(c.scratch)
	c.addSlot(f.State.Upload.Have, upload)
	return err
}

// AddPosition adds the end of an image with slots.
func (c *Content) AddPosition(m *commandpb.StoredPosition) error {
	b, err := encodePosition(m)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(b)))
	c.add(c.size, int64(len(b)), bytes.NewReader(b))
	return err
}

// Size returns the number of bytes.
func (c *Content) Size() int64 { return c.size }

// ReadAt implements io.ReaderAt.
func (c *Content) ReadAt(b []byte, offset int64) (int, error) {
	n := int(max(0, min(int64(len(b)), c.size-offset)))
	end := offset + int64(n)
	clear(b[:n])
	first := sort.Search(len(c.parts), func(i int) bool { return c.parts[i].offset+c.parts[i].size > offset })
	for _, p := range c.parts[first:] {
		from, to := max(offset, p.offset), min(end, p.offset+p.size)
		if from >= to {
			break
		}
		if _, err := p.from.ReadAt(b[from-offset:to-offset], from-p.offset); err != nil {
			return 0, err
		}
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// Close releases all parts.
func (c *Content) Close() error {
	for _, f := range c.frozen {
		f.Close()
	}
	return c.scratch.Close()
}
