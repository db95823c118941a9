package wire

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
)

// Chunk is the unit of a connection that several sessions share. Each session has a channel, which is a stream of bytes in
// each direction. A chunk is encoded as:
//
//	0     kind
//	1     channel
//	2–5   value, big-endian
//	6–    data, only for ChunkData
type Chunk struct {
	Kind    ChunkKind
	Channel uint8
	// Credit is the value of a ChunkCredit.
	Credit uint32
	// Data is the content of a ChunkData, whose value is the length: 1 to MaxChunk bytes.
	Data []byte
}

// ChunkKind is the kind of a Chunk.
type ChunkKind uint8

// The kinds of chunks.
const (
	// ChunkOpen asks the node for a session on an unused channel. The node accepts with ChunkCredit, or refuses with
	// ChunkClose.
	ChunkOpen ChunkKind = iota + 1
	// ChunkData contains the next bytes of a channel. The sender must have credit for them.
	ChunkData
	// ChunkCredit permits the other end to send more bytes on a channel.
	ChunkCredit
	// ChunkClose is the last chunk of its sender on a channel. The channel is unused when both ends have sent it.
	ChunkClose
	// ChunkPing asks the node for a ChunkPong. Both belong to no channel.
	ChunkPing
	ChunkPong
)

const (
	// MaxChunk is the maximum size of the data of a chunk in bytes.
	MaxChunk    = 16 << 10
	chunkHeader = 6
)

// AppendChunk appends the encoding of a chunk.
func AppendChunk(dst []byte, c Chunk) []byte {
	value := c.Credit
	if c.Kind == ChunkData {
		value = uint32(len(c.Data))
	}
	return append(binary.BigEndian.AppendUint32(append(dst, byte(c.Kind), c.Channel), value), c.Data...)
}

// ReadChunk reads a chunk. Its data is a part of buf. If the stream ends before the first byte of a chunk, ReadChunk
// returns [io.EOF]. Its other errors are those of [ReadFrameBytes].
func ReadChunk(r *bufio.Reader, buf *[MaxChunk]byte) (Chunk, error) {
	if n, err := io.ReadFull(r, buf[:chunkHeader]); err == io.EOF {
		return Chunk{}, err
	} else if err != nil {
		return Chunk{}, truncated(err, n, chunkHeader)
	}
	c, value := Chunk{Kind: ChunkKind(buf[0]), Channel: buf[1]}, binary.BigEndian.Uint32(buf[2:])
	switch {
	case c.Kind < ChunkOpen || c.Kind > ChunkPong:
		return Chunk{}, fmt.Errorf("%w: a chunk of the unknown kind %d", ErrFrame, c.Kind)
	case c.Kind == ChunkCredit:
		c.Credit = value
	case c.Kind == ChunkData && value > 0 && value <= MaxChunk:
		c.Data = buf[:value]
		if n, err := io.ReadFull(r, c.Data); err != nil {
			return Chunk{}, truncated(err, n, len(c.Data))
		}
	case c.Kind == ChunkData || value != 0:
		return Chunk{}, fmt.Errorf("%w: a chunk of kind %d with the value %d", ErrFrame, c.Kind, value)
	}
	return c, nil
}
