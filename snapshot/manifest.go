package snapshot

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// ChunkSize is the size of a chunk in bytes. The last one may be shorter.
const ChunkSize = 1 << 20

// maxChunks is the maximum number of chunks. It limits a snapshot to 1 TiB and its hashes to 32 MiB.
const maxChunks = 1 << 20

// Hash is the SHA-256 of a chunk.
type Hash = [sha256.Size]byte

// Manifest describes the content of a snapshot. It is immutable.
type Manifest struct {
	Cluster [16]byte
	// SnapshotMeta holds the raft entry and the size of the content.
	raft.SnapshotMeta
	// Chunks are the hashes of the content's chunks, in order.
	Chunks []Hash
	// ChunkBytes is the size of a chunk, or 0 for ChunkSize. It is not sent to other nodes. Simulations use small
	// chunks.
	ChunkBytes int
}

// Describe returns the manifest of content.
func Describe(meta raft.SnapshotMeta, content []byte, chunkBytes int) Manifest {
	m := Manifest{SnapshotMeta: meta, ChunkBytes: chunkBytes}
	m.Size = int64(len(content))
	for chunk := range slices.Chunk(content, int(m.chunkBytes())) {
		m.Chunks = append(m.Chunks, sha256.Sum256(chunk))
	}
	return m
}

func (m *Manifest) chunkBytes() int64 { return int64(cmp.Or(m.ChunkBytes, ChunkSize)) }

// ErrManifest is returned for a manifest that is inconsistent or exceeds maxChunks.
var ErrManifest = errors.New("malformed manifest of a snapshot")

// Check returns an error if no Image can have the manifest.
func (m *Manifest) Check() error {
	switch chunks := (m.Size + m.chunkBytes() - 1) / m.chunkBytes(); {
	case m.Size <= 0 || m.Size > maxChunks*ChunkSize:
		return fmt.Errorf("%w: its size is %d bytes, the maximum is %d", ErrManifest, m.Size, int64(maxChunks*ChunkSize))
	case chunks != int64(len(m.Chunks)):
		return fmt.Errorf("%w: %d bytes have %d chunks, not %d", ErrManifest, m.Size, chunks, len(m.Chunks))
	case m.Applied.Index == 0 || m.Applied.Term == 0:
		return fmt.Errorf("%w: it has no log entry", ErrManifest)
	}
	return nil
}

// PackHashes returns the hashes of all chunks in one slice.
func (m *Manifest) PackHashes() []byte {
	packed := make([]byte, 0, len(m.Chunks)*sha256.Size)
	for i := range m.Chunks {
		packed = append(packed, m.Chunks[i][:]...)
	}
	return packed
}

// UnpackHashes sets Chunks to the result of PackHashes, and checks the manifest, whose other fields must be set.
func (m *Manifest) UnpackHashes(packed []byte) error {
	if len(packed)%sha256.Size != 0 {
		return fmt.Errorf("%w: %d bytes of hashes", ErrManifest, len(packed))
	}
	m.Chunks = make([]Hash, 0, len(packed)/sha256.Size)
	for h := range slices.Chunk(packed, sha256.Size) {
		m.Chunks = append(m.Chunks, Hash(h))
	}
	return m.Check()
}

// Extent returns the offset and the length of a chunk, which must exist.
func (m *Manifest) Extent(chunk int) (offset int64, length int) {
	offset = int64(chunk) * m.chunkBytes()
	return offset, int(min(m.chunkBytes(), m.Size-offset))
}
