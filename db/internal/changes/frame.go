package changes

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/rsqld/rsqld/transport/wire"
)

const (
	// frameBytes is the size of events at which a frame is written although its batch continues.
	frameBytes = 1 << 20
	// MaxEventBytes is the maximum size of an event.
	MaxEventBytes = 32<<20 - 64<<10
	headerBytes   = 8
	maxBodyBytes  = frameBytes + MaxEventBytes + binary.MaxVarintLen64
)

// Fields is the number of values of an event. They are:
//
//	index      INTEGER  of the log entry
//	operation  TEXT     insert, update, delete, schema or restore
//	table      TEXT     NULL for schema and restore
//	columns    BLOB     packed names of the columns of before and after, or NULL
//	key        BLOB     packed names of the columns that identify the row, or NULL
//	before     BLOB     packed row before an update or delete, or NULL
//	after      BLOB     packed row after an insert or update, or NULL
//	sql        TEXT     the statement that has changed the schema, or NULL
const Fields = 8

// headFields is the number of values that an [Event] contains in decoded form.
const headFields = 3

// Operations of events.
const (
	Insert  = "insert"
	Update  = "update"
	Delete  = "delete"
	Schema  = "schema"  // a statement has changed the schema
	Restore = "restore" // another database has replaced this one
)

// Frame is a part of the log.
type Frame struct {
	// Last is the last index of the batch, or 0 if another frame of the same batch follows.
	Last uint64
	// Events contains packed events.
	Events []byte
	// stored replaces Events in a large frame of [Log.ReadInParts].
	stored span
	// isUnnumbered reports that the events have no index in the file. Then index is theirs.
	isUnnumbered bool
	index        uint64
}

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errFrame   = errors.New("malformed frame")
)

// append appends the encoded frame.
func (f Frame) append(dst []byte) []byte {
	start := len(dst)
	dst = binary.AppendUvarint(append(dst, make([]byte, headerBytes)...), f.Last)
	dst = append(dst, f.Events...)
	body := dst[start+headerBytes:]
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(body)))
	binary.LittleEndian.PutUint32(dst[start+4:], crc32.Checksum(body, castagnoli))
	return dst
}

// readFrame reads a frame and returns its size in the file. The error is io.EOF at the end of the file. A frame that is
// incomplete or damaged is another error.
func readFrame(r *bufio.Reader) (f Frame, size int64, err error) {
	var header [headerBytes]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return f, 0, err
	}
	length := binary.LittleEndian.Uint32(header[:])
	if length > maxBodyBytes {
		return f, 0, fmt.Errorf("%w: it has %d bytes and may have %d", errFrame, length, maxBodyBytes)
	}
	// A larger buffer grows with the content, because the length may be damaged.
	body := make([]byte, min(length, frameBytes))
	_, err = io.ReadFull(r, body)
	if err == nil && length > frameBytes {
		var rest []byte
		rest, err = io.ReadAll(io.LimitReader(r, int64(length-frameBytes)))
		body = append(body, rest...)
	}
	if err != nil {
		return f, 0, fmt.Errorf("%w: reading %d bytes: %w", errFrame, length, err)
	}
	if len(body) < int(length) || crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(header[4:]) {
		return f, 0, fmt.Errorf("%w: it is incomplete, or its checksum is wrong", errFrame)
	}
	last, n := binary.Uvarint(body)
	if n <= 0 {
		return f, 0, fmt.Errorf("%w: it has no index", errFrame)
	}
	f = Frame{Last: last, Events: body[n:], isUnnumbered: bytes.HasPrefix(body[n:], unnumbered)}
	return f, headerBytes + int64(length), nil
}

// Event is a decoded event.
type Event struct {
	Index     uint64
	Operation string
	Table     string
	// Packed is the whole event.
	Packed []byte
	// head and then stored replace Packed in a large event of [Log.ReadInParts].
	head   []byte
	stored span
}

// SQL returns the statement of an event of the operation Schema, and otherwise an empty text. It needs Packed.
func (e Event) SQL() string {
	if e.Operation != Schema {
		return ""
	}
	_, rest, _ := wire.CutRow(e.Packed, Fields-1) // CutEvent has decoded it
	sql, _, _ := wire.CutValue(rest)
	return string(sql.Bytes)
}

// CutEvent decodes the first event and returns those after it.
func CutEvent(events []byte) (e Event, rest []byte, err error) {
	packed, rest, ok := wire.CutRow(events, Fields)
	if !ok {
		return e, nil, fmt.Errorf("%w: an event is incomplete", errFrame)
	}
	var values [headFields]wire.Value
	left := packed
	for i := range values {
		values[i], left, _ = wire.CutValue(left) // CutRow has decoded it
	}
	if values[0].Class != wire.Integer || values[1].Class != wire.Text {
		return e, nil, fmt.Errorf("%w: an event has no index or no operation", errFrame)
	}
	return Event{Index: uint64(values[0].Integer), Operation: string(values[1].Bytes), Table: string(values[2].Bytes), Packed: packed}, rest, nil
}
