package wire

import (
	"math/bits"
	"sync"
)

// Buffers with a capacity from 1<<leastPooled to 1<<mostPooled bytes are reused. The allocator handles smaller ones
// well. An idle buffer is garbage like any other: the collector frees it, so it needs no place in a budget.
const leastPooled, mostPooled = 15, 21

// pools[i] contains buffers with a capacity of 1<<i bytes.
var pools [mostPooled + 1]sync.Pool

// GrowBuffer prepares an append of n bytes to a buffer that only the caller refers to. If that needs a larger one of a
// size that is reused, it moves the content there and releases b.
func GrowBuffer(b []byte, n int) []byte {
	const small = 4 << 10
	size := len(b) + n
	if size <= max(cap(b), small) || size > 1<<mostPooled {
		return b
	}
	defer ReleaseBuffer(b)
	class := max(bits.Len(uint(size-1)), leastPooled)
	if idle, ok := pools[class].Get().(*[]byte); ok {
		return append(*idle, b...)
	}
	return append(make([]byte, 0, 1<<class), b...)
}

// ReleaseBuffer lets GrowBuffer reuse a buffer that nothing refers to any longer.
func ReleaseBuffer(b []byte) {
	if class := bits.Len(uint(cap(b))) - 1; class >= leastPooled && class <= mostPooled && cap(b) == 1<<class {
		pools[class].Put(new(b[:0]))
	}
}
