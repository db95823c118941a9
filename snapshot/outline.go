package snapshot

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
)

// Often only a few pages of a chunk differ: updating one row changes one page of 256. A receiver with other content at
// the position of a chunk therefore sends an outline of it and receives only the blocks that differ:
//
//	outline   the first 8 bytes of the SHA-256 of each block of 4 KiB
//	blocks    one bit for each block of the chunk, set for those in content; empty if content is the whole chunk
//	content   these blocks, concatenated
//
// Eight bytes do not prove that two blocks are equal. The receiver verifies the resulting chunk with its hash in the
// manifest, and requests the whole chunk if it is wrong.

const (
	// BlockSize is the size of a block in bytes, which is the page size of the databases. The last block of a chunk may
	// be shorter.
	BlockSize = 4096
	markSize  = 8
)

// maxOutline is the size of the outline of a chunk of ChunkSize.
const maxOutline = ChunkSize / BlockSize * markSize

// errOutline is returned for a malformed outline or set of blocks.
var errOutline = errors.New("malformed outline of a chunk")

// appendOutline appends the outline of held.
func appendOutline(outline, held []byte) []byte {
	for block := range slices.Chunk(held, BlockSize) {
		mark := sha256.Sum256(block)
		outline = append(outline, mark[:markSize]...)
	}
	return outline
}

// differences returns the blocks of a chunk that differ from an outline. It stores their content in into. If the
// outline is empty, blocks is nil and content is the whole chunk.
func differences(chunk, outline, into []byte) (blocks, content []byte, err error) {
	if len(outline)%markSize != 0 || len(outline) > maxOutline {
		return nil, nil, fmt.Errorf("%w: %d bytes", errOutline, len(outline))
	}
	if len(outline) == 0 {
		return nil, chunk, nil
	}
	count := (len(chunk) + BlockSize - 1) / BlockSize
	blocks, into = make([]byte, (count+7)/8), into[:0]
	for number := range count {
		block := chunk[number*BlockSize : min((number+1)*BlockSize, len(chunk))]
		if at := number * markSize; at < len(outline) {
			if mark := sha256.Sum256(block); string(mark[:markSize]) == string(outline[at:at+markSize]) {
				continue
			}
		}
		blocks[number/8] |= 1 << (number % 8)
		into = append(into, block...)
	}
	return blocks, into, nil
}

// Patch replaces blocks of held, which must have the length of the chunk.
func Patch(held, blocks, content []byte) error {
	count := (len(held) + BlockSize - 1) / BlockSize
	if len(blocks) != (count+7)/8 {
		return fmt.Errorf("%w: %d bytes of bits for %d blocks", errOutline, len(blocks), count)
	}
	for number := range len(blocks) * 8 {
		if blocks[number/8]&(1<<(number%8)) == 0 {
			continue
		}
		if number >= count {
			return fmt.Errorf("%w: block %d of %d", errOutline, number, count)
		}
		block := held[number*BlockSize : min((number+1)*BlockSize, len(held))]
		if len(content) < len(block) {
			return fmt.Errorf("%w: the content ends within block %d", errOutline, number)
		}
		content = content[copy(block, content):]
	}
	if len(content) > 0 {
		return fmt.Errorf("%w: %d bytes after the last block", errOutline, len(content))
	}
	return nil
}
