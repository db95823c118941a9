package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire"
)

// receiver is the receiving half of a stream of frames. It belongs to the receiving goroutine.
type receiver struct {
	in      *bufio.Reader
	source  deadliner // of in
	frame   []byte    // buffer of the last frame
	awaited bool      // the next frame has a deadline
	first   int       // the limit of the first message if it is lower than that of its kind, or 0
	// kept is the capacity up to which buffers are reused if that is higher than usual, or 0. It is set before the stream is
	// used concurrently.
	kept int
	// large is called before a message above SmallFrame is read. If it fails, the message is dropped. It may be nil.
	large func(bytes int) error
}

func newReceiver(in io.Reader, source deadliner) receiver {
	return receiver{in: bufio.NewReaderSize(in, readBuffer), source: source}
}

// awaitFirst sets a deadline for the next frame.
func (r *receiver) awaitFirst(within time.Duration) error {
	r.awaited = true
	return r.source.SetReadDeadline(time.Now().Add(within))
}

// expect prepares for the first frame of a session, which has its own limit. large replaces receiver.large.
func (r *receiver) expect(within time.Duration, limit int, large func(int) error) error {
	r.first, r.large = limit, large
	return r.awaitFirst(within)
}

// receive waits for the next frame and decodes it into m.
func (r *receiver) receive(m proto.Message, limit int) error {
	if r.first > 0 {
		limit, r.first = min(limit, r.first), 0
	}
	frame, err := r.readFrame(limit)
	if err != nil {
		return err
	}
	if r.frame = frame; cap(frame) > max(keptRequest, r.kept) {
		r.frame = nil
	}
	if err := wire.Unmarshal(frame, m); err != nil {
		return fmt.Errorf("%w: %d bytes are not a valid %s: %w", wire.ErrFrame, len(frame), m.ProtoReflect().Descriptor().Name(), err)
	}
	if r.awaited {
		r.awaited = false
		return r.source.SetReadDeadline(time.Time{})
	}
	return nil
}

// readFrame returns the next message as it is encoded.
func (r *receiver) readFrame(limit int) ([]byte, error) {
	length, err := wire.ReadLength(r.in, limit)
	if err != nil {
		return nil, err
	}
	if length > SmallFrame && r.large != nil {
		if refused := r.large(length); refused != nil {
			// The other end reads the error only after it has sent the frame.
			_, err := io.CopyN(io.Discard, r.in, int64(length))
			return nil, errors.Join(refused, err)
		}
		// The memory has been taken, so the buffer need not grow with the data.
		return wire.ReadBody(r.in, length, make([]byte, 0, length))
	}
	return wire.ReadBody(r.in, length, r.frame)
}

// isFrameError reports whether err belongs to a frame. All other errors belong to the connection.
func isFrameError(err error) bool {
	return errors.Is(err, ErrBuffers) || errors.Is(err, wire.ErrFrame) || errors.Is(err, wire.ErrFrameTooLarge) || errors.Is(err, wire.ErrFrameTruncated)
}
