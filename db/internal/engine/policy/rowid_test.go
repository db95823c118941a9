package policy

import "testing"

func FuzzLastOfPage(f *testing.F) {
	f.Add([]byte{5, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 9}, 0)
	f.Add([]byte{13, 0, 0, 0, 1, 0, 10, 0, 0, 10, 1, 255, 255, 255, 255, 255, 255, 255, 255, 255}, 0)
	f.Fuzz(func(t *testing.T, page []byte, header int) {
		if header < 0 || header > fileHeaderSize {
			return
		}
		if child, rowid, found, err := lastOfPage(page, header); err != nil && (child != 0 || rowid != 0 || found) || found && child != 0 {
			t.Errorf("%d, %d, %t, %v", child, rowid, found, err)
		}
	})
}
