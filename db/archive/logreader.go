package archive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/raft"
)

// readLog decodes the content of a span in pieces of about partBytes and calls f with each. So its memory is bounded, although
// an archive may contain merged objects above maxObject. Only the last piece has the Chain. The errors of f are returned
// unchanged, and those about the content wrap ErrDamaged.
func readLog(content []byte, span Span, program *Program, f func(piece *archivepb.Log) error) error {
	compressed, err := checkHash(content)
	if err != nil {
		return err
	}
	decoder, err := newDecoder(bytes.NewReader(compressed))
	if err != nil {
		return err
	}
	defer decoder.Close()
	fields := bufio.NewReader(decoder)
	piece := new(archivepb.Log)
	for next := uint64(span.First); ; {
		more, err := readFields(fields, piece)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		if err := program.check(piece.Origin); err != nil {
			return err
		}
		end := piece.First + uint64(len(piece.Entries))
		if piece.First != next || end > uint64(span.Last)+1 || !more && end != uint64(span.Last)+1 {
			return fmt.Errorf("%w: it contains other entries than its name says", ErrDamaged)
		}
		if err := f(piece); err != nil || !more {
			return err
		}
		piece, next = &archivepb.Log{Origin: piece.Origin, First: end}, end
	}
}

// readFields adds encoded fields to a message until they have partBytes. It reports whether more may follow.
func readFields(r *bufio.Reader, m proto.Message) (more bool, err error) {
	var encoded bytes.Buffer
	for more = true; more && encoded.Len() < partBytes; {
		if _, err := r.Peek(1); errors.Is(err, io.EOF) {
			more = false
		} else if err := copyField(&encoded, r); err != nil {
			return false, err
		}
	}
	return more, proto.UnmarshalOptions{Merge: true}.Unmarshal(encoded.Bytes(), m)
}

// copyField copies one field in the wire format of Protocol Buffers.
func copyField(to *bytes.Buffer, r *bufio.Reader) error {
	varint := func() (uint64, error) {
		n, err := binary.ReadUvarint(r)
		to.Write(protowire.AppendVarint(to.AvailableBuffer(), n))
		return n, err
	}
	tag, err := varint()
	if err != nil {
		return err
	}
	var size uint64
	switch _, kind := protowire.DecodeTag(tag); kind {
	case protowire.VarintType:
		_, err = varint()
	case protowire.BytesType:
		size, err = varint()
	case protowire.Fixed32Type:
		size = 4
	case protowire.Fixed64Type:
		size = 8
	default:
		err = fmt.Errorf("a field has the wire type %d", kind)
	}
	if err == nil && size > maxObject {
		err = fmt.Errorf("a field has %d bytes", size)
	}
	if err == nil {
		_, err = io.CopyN(to, r, int64(size))
	}
	return err
}

func encodeEntry(e raft.Entry) *archivepb.Entry {
	return &archivepb.Entry{Term: uint64(e.ID.Term), Kind: uint32(e.Kind), Data: e.Data}
}

func entriesOf(m *archivepb.Log) []raft.Entry {
	entries := make([]raft.Entry, len(m.Entries))
	for i, e := range m.Entries {
		entries[i] = raft.Entry{ID: raft.EntryID{Term: raft.Term(e.Term), Index: raft.Index(m.First) + raft.Index(i)}, Kind: raft.EntryKind(e.Kind), Data: e.Data}
	}
	return entries
}
