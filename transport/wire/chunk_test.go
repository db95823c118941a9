package wire

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"
)

func readChunk(encoded []byte) (Chunk, error) {
	return ReadChunk(bufio.NewReader(bytes.NewReader(encoded)), new([MaxChunk]byte))
}

// Chunks have the encoding that docs/contributing/protocol.md describes.
func TestChunk(t *testing.T) {
	for encoded, chunk := range map[string]Chunk{
		"\x01\x07\x00\x00\x00\x00":    {Kind: ChunkOpen, Channel: 7},
		"\x02\xff\x00\x00\x00\x03abc": {Kind: ChunkData, Channel: 255, Data: []byte("abc")},
		"\x03\x01\x00\x01\x00\x02":    {Kind: ChunkCredit, Channel: 1, Credit: 1<<16 + 2},
		"\x04\x02\x00\x00\x00\x00":    {Kind: ChunkClose, Channel: 2},
		"\x05\x00\x00\x00\x00\x00":    {Kind: ChunkPing},
		"\x06\x00\x00\x00\x00\x00":    {Kind: ChunkPong},
	} {
		if got := AppendChunk(nil, chunk); string(got) != encoded {
			t.Errorf("%+v is encoded as %q, want %q", chunk, got, encoded)
		}
		if got, err := readChunk([]byte(encoded)); err != nil || !reflect.DeepEqual(got, chunk) {
			t.Errorf("%q is decoded as %+v with the error %v", encoded, got, err)
		}
	}
}

func TestInvalidChunks(t *testing.T) {
	for encoded, want := range map[string]error{
		"":                           io.EOF,
		"\x01\x07":                   ErrFrameTruncated,
		"\x02\x00\x00\x00\x00\x03ab": ErrFrameTruncated,
		"\x00\x00\x00\x00\x00\x00":   ErrFrame,
		"\x07\x00\x00\x00\x00\x00":   ErrFrame,
		"\x02\x00\x00\x00\x00\x00":   ErrFrame,
		"\x02\x00\x00\x00\x40\x01":   ErrFrame,
		"\x04\x00\x00\x00\x00\x01":   ErrFrame,
	} {
		if _, err := readChunk([]byte(encoded)); !errors.Is(err, want) {
			t.Errorf("%q has the error %v, want %v", encoded, err, want)
		}
	}
}

// A chunk that can be read has no other encoding.
func FuzzChunk(f *testing.F) {
	f.Add([]byte("\x02\xff\x00\x00\x00\x03abc"))
	f.Add([]byte("\x03\x01\x00\x01\x00\x02"))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if chunk, err := readChunk(encoded); err == nil && !bytes.HasPrefix(encoded, AppendChunk(nil, chunk)) {
			t.Errorf("%+v is encoded as %q", chunk, AppendChunk(nil, chunk))
		}
	})
}
