package files

import (
	"bytes"
	"errors"
	"io"
	"testing"
)

// writerFunc calls a function for each write.
type writerFunc func()

func (f writerFunc) Write(b []byte) (int, error) {
	f()
	return len(b), nil
}

// Of two copies that would each fit, the second one is refused while the first one runs.
func TestCopiesClaimTheirSpace(t *testing.T) {
	d := &Disk{Reserve: 50, FreeSpace: func(string) (int64, error) { return 150, nil }}
	content := bytes.NewReader(make([]byte, 60))
	var second error
	var free int64
	first := d.WriteCopy(writerFunc(func() {
		second = d.WriteCopy(io.Discard, content, 60)
		free, _ = d.Free()
	}), content, 60)
	if first != nil || !errors.Is(second, ErrBackupSpace) || free != 90 {
		t.Errorf("the copies return %v and %v, and leave %d bytes", first, second, free)
	}
	if err := d.WriteCopy(io.Discard, content, 70); !errors.Is(err, io.EOF) || d.Owed() != 0 {
		t.Errorf("a copy that fails with %v leaves a claim of %d bytes", err, d.Owed())
	}
}
