package changes

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/rsqld/rsqld/transport/wire"
)

// A long write records its events before its entry has an index. They have the index 0 in the file, and are alone in
// their batch. A reader gives them the last index of that batch, because rewriting them would delay the commit.

// unnumbered is the beginning of an event without an index.
var unnumbered = wire.AppendInteger(nil, 0)

// number gives an index to the events of the frame at the offset, if they have none.
func (r *Reader) number(f Frame) (_ Frame, err error) {
	if !f.isUnnumbered {
		return f, nil
	}
	f.index = f.Last
	if f.Last == 0 {
		f.index, err = r.batchEnd()
	}
	var numbered []byte
	for rest := f.Events; len(rest) > 0 && err == nil; {
		var e Event
		e, rest, err = CutEvent(rest)
		if err == nil {
			numbered = appendNumbered(numbered, e.Packed, f.index)
		}
	}
	f.Events = numbered
	return f, err
}

// appendNumbered appends a packed event without an index, and gives it one.
func appendNumbered(dst, packed []byte, index uint64) []byte {
	return append(wire.AppendInteger(dst, int64(index)), packed[len(unnumbered):]...)
}

// withIndex returns the event with an index, unless it has one.
func (e Event) withIndex(index uint64) Event {
	switch {
	case e.Index != 0 || index == 0:
		return e
	case e.stored.size == 0:
		e.Packed = appendNumbered(nil, e.Packed, index)
	default:
		e.head, e.stored = wire.AppendInteger(nil, int64(index)), e.stored.from(int64(len(unnumbered)))
	}
	e.Index = index
	return e
}

// batchEnd returns the last index of the batch at the offset. A readable batch is complete in its file.
func (r *Reader) batchEnd() (uint64, error) {
	for offset := r.offset; r.knownEnd == 0; {
		var start [headerBytes + 1]byte
		if _, err := r.file.ReadAt(start[:], offset); err != nil {
			return 0, fmt.Errorf("%w: its batch has no end: %w", errFrame, err)
		}
		size := headerBytes + int64(binary.LittleEndian.Uint32(start[:]))
		if isLast := start[headerBytes] != 0; isLast {
			last, _, err := readFrame(bufio.NewReader(io.NewSectionReader(r.file, offset, size)))
			if err != nil {
				return 0, err
			}
			r.knownEnd = last.Last
		}
		offset += size
	}
	return r.knownEnd, nil
}
