package userfile

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func pack(t testing.TB, content string) string {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := io.WriteString(w, content); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return b.String()
}

func readText(content string) (string, error) {
	text, err := io.ReadAll(NewText(iotest.OneByteReader(strings.NewReader(content))))
	return string(text), err
}

func TestText(t *testing.T) {
	long := strings.Repeat("select 1;\n", 30_000)
	for content, want := range map[string]string{
		"": "", "S": "S", "SQLite format": "SQLite format", "PK": "PK", "\xef\xbb\xbfa": "a",
		pack(t, long): long, pack(t, ""): "", pack(t, "\xef\xbb\xbfa"): "a", pack(t, "a") + pack(t, "b"): "ab",
	} {
		if got, err := readText(content); err != nil || got != want {
			t.Errorf("%.20q: %.20q, %v", content, got, err)
		}
	}
}

func TestRefused(t *testing.T) {
	packed := pack(t, "commit;\n")
	for content, want := range map[string]string{
		"SQLite format 3\x00": "rsqld restore", pack(t, "SQLite format 3\x00"): "SQLite database", "PK\x03\x04": "xlsx",
		pack(t, packed): "twice", packed[:len(packed)-1]: "incomplete", packed[:3]: "incomplete", packed[:len(packed)-8] + "12345678": "checksum",
	} {
		if got, err := readText(content); got != "" || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %q, %v; want %s", content, got, err, want)
		}
	}
}

// TestShortLine proves that a line is returned before the writer of a pipe sends more.
func TestShortLine(t *testing.T) {
	r := NewText(io.MultiReader(strings.NewReader("S;\n"), iotest.ErrReader(io.ErrNoProgress)))
	if n, err := r.Read(make([]byte, 100)); n != 3 || err != nil {
		t.Error(n, err)
	}
}

// FuzzText proves that content of 8 bits is read unchanged or refused, and that compression makes no difference.
func FuzzText(f *testing.F) {
	f.Add("select 1")
	f.Add("\xfe\xff")
	f.Add(pack(f, "a"))
	f.Fuzz(func(t *testing.T, content string) {
		plain, err := readText(content)
		if strings.HasPrefix(content, "\x1f\x8b") {
			return
		}
		wide := strings.HasPrefix(content, "\xff\xfe") || strings.HasPrefix(content, "\xfe\xff")
		if err == nil && !wide && plain != strings.TrimPrefix(content, "\ufeff") {
			t.Errorf("it reads %q", plain)
		}
		if unpacked, other := readText(pack(t, content)); !wide && (unpacked != plain || (other == nil) != (err == nil)) {
			t.Errorf("%q, %v; compressed: %q, %v", plain, err, unpacked, other)
		}
	})
}
