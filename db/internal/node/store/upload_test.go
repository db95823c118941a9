package store

import (
	"encoding/hex"
	"strconv"
	"strings"
	"testing"
)

// ParseFile and ParsePiece accept only a SHA-256 hash, a size, and a piece within that size.
func FuzzUploadArguments(f *testing.F) {
	sum := strings.Repeat("0a", 32)
	f.Add(sum, "5", "2", "123")
	f.Add(sum, "5", "2", "1234")
	f.Add("../../etc/passwd", "1", "0", "x")
	f.Add(sum, "9223372036854775807", "9223372036854775807", "")
	f.Add(sum, "9223372036854775808", "-1", "x")
	f.Fuzz(func(t *testing.T, sum, size, offset, content string) {
		file, failed := ParseFile(sum, size)
		if failed != nil {
			return
		}
		if hex.EncodeToString(file.Sum[:]) != strings.ToLower(sum) || file.Size <= 0 {
			t.Errorf("%q, %q is parsed as %+v", sum, size, file)
		}
		at, piece, failed := file.ParsePiece([]string{offset, content})
		if failed != nil {
			return
		}
		if n, err := strconv.ParseInt(offset, 10, 64); err != nil || n != at || string(piece) != content || at < 0 || len(piece) == 0 || int64(len(piece)) > file.Size-at {
			t.Errorf("%q, %q is parsed as a piece of %d bytes at %d of %d", offset, content, len(piece), at, file.Size)
		}
	})
}
