package wire

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// Buffers that grow and are released in any order keep their own content.
func TestBuffersKeepTheirContent(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	var got, want [4][]byte
	for step := range 500 {
		i, more := random.IntN(len(got)), bytes.Repeat([]byte{byte(step)}, random.IntN(1<<random.IntN(23)))
		if !bytes.Equal(got[i], want[i]) {
			t.Fatalf("step %d: buffer %d has another content", step, i)
		}
		if random.IntN(3) == 0 {
			ReleaseBuffer(got[i])
			got[i], want[i] = nil, nil
		}
		got[i], want[i] = append(GrowBuffer(got[i], len(more)), more...), append(want[i], more...)
	}
}
