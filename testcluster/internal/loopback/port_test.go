package loopback

import "testing"

// Two processes that begin with the same block get different ports, although no node listens on them.
func TestSequencesShareNoPort(t *testing.T) {
	var sequences [2]portSequence
	taken := make(map[uint16]bool)
	for i := 0; len(taken) < 3*blockPorts; i++ {
		port, err := sequences[i%2].next()
		if i == portAttempts || taken[port] {
			t.Fatalf("attempt %d returns %d, %v", i, port, err)
		}
		if err == nil {
			taken[port] = true
		}
	}
	for _, claim := range append(sequences[0].claims, sequences[1].claims...) {
		if err := claim.Close(); err != nil {
			t.Error(err)
		}
	}
}
