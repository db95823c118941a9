package files

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// The parts of any image that is accepted lie within it, one after the other.
func FuzzImage(f *testing.F) {
	l := &SetPosition{Chains: map[model.DatabaseID]model.Chain{model.DefaultID: {Index: 3, Hash: 1}, 2: {Index: 2, Hash: 7}}}
	m, err := l.Message()
	if err != nil {
		f.Fatal(err)
	}
	m.Databases[0].Bytes, m.Databases[1].Bytes, m.Databases[1].UploadBytes = 4096, 4096, 1
	b, err := encodePosition(m)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b[:len(b)-4], uint8(3))
	f.Fuzz(func(t *testing.T, message []byte, slots uint8) {
		image := imageEndingWith(message, int(slots%8)*leastSlot)
		l, parts, err := readImage(bytes.NewReader(image), int64(len(image)))
		if err != nil {
			return
		}
		end := int64(0)
		for _, p := range parts {
			if _, known := l.Chains[p.id]; !known || p.offset < end || p.size <= 0 {
				t.Fatalf("the parts are %v", parts)
			}
			end = p.offset + p.size
		}
		if end > int64(len(image)) || parts[0].id != model.DefaultID {
			t.Fatalf("an image of %d bytes has the parts %v", len(image), parts)
		}
	})
}

// imageEndingWith returns so many zeros, followed by a message with the right checksum and length.
func imageEndingWith(message []byte, zeros int) []byte {
	image := binary.LittleEndian.AppendUint32(append(make([]byte, zeros), message...), crc32.Checksum(message, castagnoli))
	return binary.LittleEndian.AppendUint32(image, uint32(len(message)+crc32.Size))
}
