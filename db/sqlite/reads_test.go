package sqlite

import "testing"

func TestReadsFindsOneThatHangs(t *testing.T) {
	var reads Reads
	for _, hangs := range []bool{false, true} {
		if hangs {
			reads.begin()
		}
		last, _ := reads.Observe()
		for range 5 {
			other := reads.begin()
			round, isRunning := reads.Observe()
			if other.Add(-1); !isRunning || (round == last) != hangs {
				t.Errorf("a read hangs: %t; round %d follows %d, running: %t", hangs, round, last, isRunning)
			}
			last = round
		}
	}
}
