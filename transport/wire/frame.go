package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/joinpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Limits of the message in a frame, in bytes, without the length prefix.
const (
	// MaxClientFrame bounds a frame of a SQL session, in both directions.
	MaxClientFrame = 32 << 20
	// maxEntry bounds the data of one log entry. It equals the default of the setting log.max_entry.
	maxEntry = 64 << 20
	// MaxPeerFrame bounds a frame between members: the largest entry and its envelope.
	MaxPeerFrame = maxEntry + 64<<10
	// MaxJoinFrame bounds a frame of a join, whose sender is not authenticated yet.
	MaxJoinFrame = 1 << 20
)

// readStep is the size of the memory that is allocated before any part of a frame has arrived.
const readStep = 64 << 10

// Errors of frames.
var (
	// ErrFrameTooLarge is returned for a message that exceeds the limit of its kind.
	ErrFrameTooLarge = errors.New("frame too large")
	// ErrFrameTruncated is returned if the stream ends within a frame. It wraps [io.ErrUnexpectedEOF].
	ErrFrameTruncated = fmt.Errorf("frame cut off: %w", io.ErrUnexpectedEOF)
	// ErrFrame is returned if the length or the message of a frame is malformed.
	ErrFrame = errors.New("malformed frame")
)

// Limit returns the maximum size of a message of m's kind, in bytes.
func Limit(m proto.Message) int {
	switch m.(type) {
	case *sqlpb.ClientFrame, *sqlpb.ServerFrame:
		return MaxClientFrame
	case *joinpb.JoinRequest, *joinpb.JoinAnswer:
		return MaxJoinFrame
	}
	return MaxPeerFrame
}

// AppendFrame appends m as a frame. It returns [ErrFrameTooLarge] for a message above its [Limit]. After an error dst
// is unchanged.
func AppendFrame(dst []byte, m proto.Message) ([]byte, error) {
	limit := Limit(m)
	if g, is := m.(checked); is && g.IsFrequent() {
		if size := g.SizeVT(); size <= limit {
			return appendGenerated(binary.AppendUvarint(dst, uint64(size)), g, size)
		}
	}
	size := proto.Size(m)
	if size > limit {
		return dst, fmt.Errorf("%w: %s has %d bytes, but at most %d are allowed", ErrFrameTooLarge, name(m), size, limit)
	}
	framed, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(binary.AppendUvarint(dst, uint64(size)), m)
	if err != nil {
		return dst, fmt.Errorf("encoding %s: %w", name(m), err)
	}
	return framed, nil
}

// ReadFrame reads a frame of at most max bytes into m and replaces its old content. m shares no memory with r. If the
// stream ends before the first byte of a frame, ReadFrame returns [io.EOF].
func ReadFrame(r *bufio.Reader, max int, m proto.Message) error {
	frame, err := ReadFrameBytes(r, max, nil)
	if err != nil {
		return err
	}
	return unmarshal(frame, m)
}

// ReadFrameBytes reads a frame of at most max bytes and returns its encoded message. It uses the memory of buf if that
// is large enough. The caller owns the result. At the end of the stream it returns [io.EOF].
func ReadFrameBytes(r *bufio.Reader, max int, buf []byte) ([]byte, error) {
	length, err := ReadLength(r, max)
	if err != nil {
		return nil, err
	}
	return ReadBody(r, length, buf)
}

// ReadLength reads the length of a frame's message, which must not exceed max. Its errors are those of
// [ReadFrameBytes].
func ReadLength(r *bufio.Reader, max int) (int, error) {
	var length uint64
	for shift := 0; ; shift += 7 {
		b, err := r.ReadByte()
		if err == io.EOF && shift == 0 {
			return 0, io.EOF
		}
		if err != nil {
			return 0, truncated(err, 0, 1)
		}
		// Ten bytes contain 64 bits, the tenth only one of them. A last byte of zero would not be the shortest
		// encoding.
		if shift == 63 && b > 1 || shift > 0 && b == 0 {
			return 0, fmt.Errorf("%w: its length is not encoded in the shortest form", ErrFrame)
		}
		length |= uint64(b&0x7f) << shift
		if b < 0x80 {
			break
		}
	}
	if length > uint64(max) {
		return 0, fmt.Errorf("%w: its length is %d bytes, but at most %d are allowed", ErrFrameTooLarge, length, max)
	}
	return int(length), nil
}

// ReadBody reads the message after its length. It uses the memory of buf if that is large enough. The caller owns the
// result. The allocated memory grows with the received data, so that a false length costs at most readStep.
func ReadBody(r *bufio.Reader, length int, buf []byte) ([]byte, error) {
	if cap(buf) < min(length, readStep) {
		buf = make([]byte, 0, min(length, readStep))
	}
	buf = buf[:0]
	for len(buf) < length {
		if len(buf) == cap(buf) {
			grown := make([]byte, len(buf), min(length, 2*cap(buf)))
			copy(grown, buf)
			buf = grown
		}
		have := len(buf)
		buf = buf[:min(length, cap(buf))]
		n, err := io.ReadFull(r, buf[have:])
		if err != nil {
			return nil, truncated(err, have+n, length)
		}
	}
	return buf, nil
}

// truncated returns an error with the missing length for the end of a stream. It returns any other error of the stream
// with a description.
func truncated(err error, have, length int) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return fmt.Errorf("%w: %d of %d bytes arrived", ErrFrameTruncated, have, length)
	}
	return fmt.Errorf("reading a frame: %w", err)
}

func name(m proto.Message) string { return string(m.ProtoReflect().Descriptor().Name()) }
