package textfile

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"
)

// read returns the text of a file, and checks that it has the announced size each time.
func read(t *testing.T, name, stdin, encoding string) (text string, f *File, err error) {
	t.Helper()
	if f, err = Open(t.Context(), name, strings.NewReader(stdin), encoding); err != nil {
		return "", nil, err
	}
	first, err1 := io.ReadAll(f.Reader())
	second, err2 := io.ReadAll(f.Reader())
	if err := errors.Join(err1, err2, f.Close()); err != nil || !bytes.Equal(first, second) || f.Size != int64(len(first)) {
		t.Fatalf("%d and %d bytes instead of %d: %v", len(first), len(second), f.Size, err)
	}
	return string(first), f, nil
}

func TestEncodings(t *testing.T) {
	long, path := strings.Repeat("a\r\n", 30_000), filepath.Join(t.TempDir(), "file")
	for _, test := range []struct {
		content, given, text, used string
		guessed                    bool
	}{
		{"", "", "", "UTF-8", false},
		{"\ufeff" + strings.Repeat("€", 50_000), "", strings.Repeat("€", 50_000), "UTF-8", false},
		{long + "Z\xfcrich \x80", "", long + "Zürich €", "Windows-1252", true},
		{"\xff\xfeZ\x00\xfc\x00\r\x00", "", "Zü\r", "UTF-16LE", false},
		{"\xfe\xff\x00Z\x00\xfc", "utf-16", "Zü", "UTF-16BE", false},
		{"Z\xc3\xbc", "cp1252", "ZÃ¼", "Windows-1252", false},
		{"Z\x9frich", "MacRoman", "Zürich", "MacRoman", false},
		{"Z\x81rich", "cp850", "Zürich", "cp850", false},
		{"\x93\x8c\x8b\x9e", "shift_jis", "東京", "shift_jis", false},
	} {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, err := io.WriteString(w, test.content)
		if err := errors.Join(err, w.Close(), os.WriteFile(path, packed.Bytes(), 0o600)); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"-", path} {
			if text, f, err := read(t, name, test.content, test.given); err != nil || text != test.text || f.Encoding != test.used || f.Guessed != test.guessed {
				t.Errorf("%.20q from %s: %.20q, %+v, %v", test.content, name, text, f, err)
			}
		}
	}
}

// TestReplaced proves that UTF-8 with a few invalid bytes is read, and that they are counted.
func TestReplaced(t *testing.T) {
	long := strings.Repeat("€\n", 30_000)
	for _, test := range []struct {
		content, given, text string
		bytes                int64
		line                 int
	}{
		{"a\rZürich\r\nK\xf6ln\n", "", "a\rZürich\r\nK\ufffdln\n", 1, 3},
		{"\ufeffa\nK\xf6ln\n", "", "a\nK\ufffdln\n", 1, 2},
		{"\xc4 \xd6 \xdc \xdf", "utf8", "\ufffd \ufffd \ufffd \ufffd", 4, 1},
		{long + "\xe2\x82", "", long + "\ufffd\ufffd", 2, 30_001},
	} {
		text, f, err := read(t, "-", test.content, test.given)
		if err != nil || text != test.text || f.Encoding != "UTF-8" || f.Replaced != test.bytes ||
			f.ReplacedLine != test.line {
			t.Errorf("%.20q: %.20q, %+v, %v", test.content, text, f, err)
		}
	}
}

func TestRefused(t *testing.T) {
	for _, test := range []struct{ content, given, want string }{
		{"a\rZürich\r\nK\xf6ln, K\xf6then\n", "", "line 2 has a character of UTF-8, " +
			"but line 3 is not valid UTF-8 (byte 0xF6)"},
		{"\ufeffa\n\xc4 \xd6 \xdc \xdf\n", "", "byte order mark of UTF-8, but line 2"},
		{"\x93\x8c\x8b\x9e\xe9\x8a\x8d\xc0\x91\xe5\x8d\xe3", "", "--encoding utf-8 replaces"},
		{"a\nZ\x81rich\n", "", "not UTF-8, and line 2 is not valid Windows-1252"},
		{"\x89PNG\r\n\x1a\n\x00\x00\x00\r", "", "no text in a known encoding"},
		{"\xff\xfea\x00", "latin1", "byte order mark of UTF-16LE"},
		{"PK\x03\x04", "", "standard input: the file is a ZIP archive or a spreadsheet"},
		{"\x1f\x8b\x08", "", "incomplete"},
		{"a", "klingon", `unknown encoding "klingon"`},
	} {
		if _, _, err := read(t, "-", test.content, test.given); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q: %v; want %s", test.content, err, test.want)
		}
	}
}

func TestCancelledPipe(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Setenv("TMP", dir)
	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	defer w.Close()
	cancel()
	_, err := Open(ctx, "-", r, "")
	if left, _ := os.ReadDir(dir); !errors.Is(err, context.Canceled) || len(left) > 0 {
		t.Errorf("%v; the files %v remain", err, left)
	}
}

// FuzzOpen proves that every text is valid UTF-8, and that valid UTF-8 is not changed.
func FuzzOpen(f *testing.F) {
	f.Add("Zürich\r")
	f.Add("K\xf6ln")
	f.Fuzz(func(t *testing.T, content string) {
		text, _, err := read(t, "-", content, "")
		plain := utf8.ValidString(content) && !strings.Contains(content, "\x00")
		if err == nil && (!utf8.ValidString(text) || plain && text != strings.TrimPrefix(content, "\ufeff")) {
			t.Errorf("it reads %q", text)
		}
	})
}
