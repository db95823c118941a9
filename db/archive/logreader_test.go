package archive

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/raft"
)

// TestHugeSpan proves that a span above maxObject is read in small pieces, and that no such object is written.
func TestHugeSpan(t *testing.T) {
	t.Parallel()
	const count = maxObject>>20 + 1
	entry := &archivepb.Entry{Term: 1, Data: make([]byte, 1<<20)}
	m := &archivepb.Log{Origin: new(Program).origin(), First: 1, Chain: 7}
	for range count {
		m.Entries = append(m.Entries, entry)
	}
	if _, err := encode(m); err == nil {
		t.Error("an object is encoded that decode refuses")
	}
	// Encoded messages can be concatenated, so the test needs little memory.
	parts := slices.Concat([]*archivepb.Log{{Origin: m.Origin, First: 1}}, slices.Repeat([]*archivepb.Log{{Entries: m.Entries[:1]}}, count), []*archivepb.Log{{Chain: 7}})
	var content bytes.Buffer
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		t.Fatal(err)
	}
	encoder.ResetContentSize(&content, int64(proto.Size(m)))
	var raw []byte
	for i := 0; i < len(parts) && err == nil; i++ {
		if raw, err = (proto.MarshalOptions{}).MarshalAppend(raw[:0], parts[i]); err == nil {
			_, err = encoder.Write(raw)
		}
	}
	if err = errors.Join(err, encoder.Close()); err != nil {
		t.Fatal(err)
	}
	next, chains := uint64(1), 0
	err = readLog(withHash(content.Bytes()), Span{First: 1, Last: count}, new(Program), func(piece *archivepb.Log) error {
		if piece.First != next || proto.Size(piece) > 2*partBytes || !bytes.Equal(piece.Entries[0].Data, entry.Data) {
			t.Fatalf("after entry %d follows a piece of %d bytes from entry %d", next-1, proto.Size(piece), piece.First)
		}
		next, chains = next+uint64(len(piece.Entries)), chains+int(piece.Chain)
		return nil
	})
	if err != nil || next != count+1 || chains != 7 {
		t.Errorf("the pieces end before entry %d, and their chains add up to %d: %v", next, chains, err)
	}
}

// pack returns an object with any content.
func pack(t *testing.T, raw []byte) []byte {
	t.Helper()
	encoder, err := newEncoder()
	if err != nil {
		t.Fatal(err)
	}
	return withHash(encoder.EncodeAll(raw, nil))
}

func withHash(content []byte) []byte {
	sum := sha256.Sum256(content)
	return append(content, sum[:]...)
}

// FuzzReadLog compares readLog with the decoder of the library.
func FuzzReadLog(f *testing.F) {
	valid, err := proto.Marshal(&archivepb.Log{Origin: new(Program).origin(), First: 7, Entries: []*archivepb.Entry{{Term: 1, Data: []byte("x")}, {}}, Chain: 1})
	if err != nil {
		f.Fatal(err)
	}
	for i := range len(valid) + 1 {
		f.Add(valid[:i])
	}
	// Unknown fields: of 4 and 8 bytes, of an invalid type, and of 4 GiB.
	for _, field := range []string{"\x7d1234", "\x7912345678", "\x7f", "\x7a\x80\x80\x80\x80\x10"} {
		f.Add(append([]byte(field), valid...))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		var want archivepb.Log
		malformed := proto.Unmarshal(raw, &want)
		var got *archivepb.Log
		span := Span{First: raft.Index(want.First), Last: raft.Index(want.First) + raft.Index(len(want.Entries)) - 1}
		err := readLog(pack(t, raw), span, new(Program), func(piece *archivepb.Log) error { got = piece; return nil })
		if err == nil && (malformed != nil || got.Chain != want.Chain || len(got.Entries) != len(want.Entries)) || err != nil && bytes.Equal(raw, valid) {
			t.Errorf("got %v, %v; want %v, %v", got, err, &want, malformed)
		}
		span.Last++
		if err := readLog(pack(t, valid), span, new(Program), func(*archivepb.Log) error { return nil }); !errors.Is(err, ErrDamaged) && span != (Span{First: 7, Last: 8}) {
			t.Errorf("the entries 7 and 8 are accepted as %+v: %v", span, err)
		}
	})
}
