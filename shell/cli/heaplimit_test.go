package cli

import "testing"

func TestHeapLeavesRoomForSQLite(t *testing.T) {
	for foreign, want := range map[int64]int64{-5: 192, 20: 192, 70: 154, 150: 74, 240: 64} {
		if got := heapLimit(256<<20, foreign<<20) >> 20; got != want {
			t.Errorf("beside %d MiB, the heap gets %d of 256, want %d", foreign, got, want)
		}
	}
}
