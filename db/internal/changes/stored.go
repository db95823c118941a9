package changes

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"slices"

	"github.com/rsqld/rsqld/transport/wire"
)

// partBytes is the size up to which a reader of [Log.ReadInParts] keeps frames and events in memory.
const partBytes = 64 << 10

// span is a part of a file that a reader has verified and not kept in memory.
type span struct {
	reader       *Reader
	file         *file
	offset, size int64
}

// skipFrame verifies the next frame if it is large, and leaves its events in the file. Otherwise it reads nothing, and size is 0.
func (r *Reader) skipFrame() (f Frame, size int64, err error) {
	start, _ := r.frames.Peek(headerBytes + binary.MaxVarintLen64 + len(unnumbered)) // readFrame reports the error
	if len(start) <= headerBytes {
		return f, 0, nil
	}
	length, want := int64(binary.LittleEndian.Uint32(start)), binary.LittleEndian.Uint32(start[4:])
	last, n := binary.Uvarint(start[headerBytes:])
	if length <= partBytes || length > maxBodyBytes || n <= 0 {
		return f, 0, nil
	}
	f = Frame{Last: last, isUnnumbered: bytes.HasPrefix(start[headerBytes+n:], unnumbered)}
	_, _ = r.frames.Discard(headerBytes) // they are buffered
	sum := crc32.New(castagnoli)
	if _, err := io.CopyN(sum, r.frames, length); err != nil {
		return f, 0, fmt.Errorf("%w: reading %d bytes: %w", errFrame, length, err)
	}
	if sum.Sum32() != want {
		return f, 0, fmt.Errorf("%w: its checksum is wrong", errFrame)
	}
	f.stored = span{r, r.file, r.offset + headerBytes + int64(n), length - int64(n)}
	return f, headerBytes + length, nil
}

// from returns the span without its first bytes.
func (s span) from(offset int64) span {
	return span{s.reader, s.file, s.offset + offset, s.size - offset}
}

// append appends the first bytes of the span, at most all. It fails if the file has changed since it was verified.
func (s span) append(dst []byte, bytes int64) ([]byte, error) {
	start, size := len(dst), int(min(bytes, s.size))
	dst = slices.Grow(dst, size)[:start+size]
	_, err := s.file.ReadAt(dst[start:], s.offset)
	l := s.reader.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.era != s.reader.era || err != nil && !slices.Contains(l.files, s.file) {
		return nil, ErrInterrupted
	}
	if err != nil {
		return nil, fmt.Errorf("reading recorded changes: %w", err)
	}
	return dst, nil
}

// All yields the events of a frame, up to the first error. Large events of [Log.ReadInParts] stay in their file, and their Packed
// is nil.
func (f Frame) All() iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for part, left := f.Events, f.stored; len(part) > 0 || left.size > 0; {
			event, rest, err := CutEvent(part)
			if err != nil && left.size > 0 { // the part ends within the event
				event, rest, err = left.cutEvent()
			}
			if err != nil {
				yield(event, err)
				return
			}
			if !yield(event.withIndex(f.index), nil) {
				return
			}
			if part = rest; left.size > 0 {
				left = left.from(int64(event.Size()))
			}
		}
	}
}

// cutEvent returns the first event of the span, and the bytes that it has read after it.
func (s span) cutEvent() (e Event, rest []byte, err error) {
	part, err := s.append(nil, partBytes)
	if err != nil {
		return e, nil, err
	}
	if e, rest, err = CutEvent(part); err == nil {
		return e, rest, nil
	}
	var head []byte // the event with NULL for all values after the table
	left := s
	for i := range Fields {
		size, err := left.valueSize()
		if err == nil && i < headFields {
			head, err = left.append(head, size)
		}
		if err != nil {
			return e, nil, err
		}
		left = left.from(size)
	}
	e, _, err = CutEvent(append(head, make([]byte, Fields-headFields)...))
	e.Packed, e.stored = nil, span{s.reader, s.file, s.offset, s.size - left.size}
	return e, nil, err
}

// valueSize returns the size of the packed value with which the span begins.
func (s span) valueSize() (int64, error) {
	start, err := s.append(nil, 1+binary.MaxVarintLen64)
	if err != nil {
		return 0, err
	}
	if _, rest, err := wire.CutValue(start); err == nil {
		return int64(len(start) - len(rest)), nil
	}
	if len(start) > 0 && (wire.Class(start[0]) == wire.Text || wire.Class(start[0]) == wire.Blob) {
		if length, n := binary.Uvarint(start[1:]); n > 0 && length <= uint64(s.size)-uint64(1+n) {
			return int64(1+n) + int64(length), nil
		}
	}
	return 0, fmt.Errorf("%w: an event is incomplete", errFrame)
}

// Size returns the size of the packed event in bytes.
func (e Event) Size() int { return len(e.Packed) + len(e.head) + int(e.stored.size) }

// Append appends the packed event, which it reads from its file if necessary.
func (e Event) Append(dst []byte) ([]byte, error) {
	if e.stored.size == 0 {
		return append(dst, e.Packed...), nil
	}
	return e.stored.append(append(dst, e.head...), e.stored.size)
}
