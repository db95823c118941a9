package userfile

import (
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

// wide encodes a text in UTF-16 without the library that decodes it.
func wide(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestUTF16(t *testing.T) {
	for _, text := range []string{"select 1", "Zürich\r\n😀\ufffd\r", "город\nМосква\nКиев\n", "名前\n東京\n大阪\n", strings.Repeat("a😀\ufffd\n", 20_000)} {
		for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
			for _, content := range []string{wide(order, text), wide(order, "\ufeff"+text), pack(t, wide(order, text))} {
				if got, err := io.ReadAll(NewText(strings.NewReader(content))); err != nil || string(got) != text {
					t.Errorf("%.30q: %.30q, %v", content, got, err)
				}
			}
		}
	}
}

func TestOtherEncodings(t *testing.T) {
	for content, want := range map[string]string{
		"\xff\xfe\x00\x00a\x00\x00\x00": "a", "\x00\x00\xfe\xff\x00\x00\x00a": "a", "a,b\n1,\x00\n2,x\x00y\n": "a,b\n1,\x00\n2,x\x00y\n", "Z\xfcrich": "Z\xfcrich",
	} {
		if got, err := readText(content); err != nil || got != want {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
	for _, end := range []string{"a", "\x00\xd8", "\x00\xd8a\x00", "\x00\xdc\x00\xd8"} {
		if _, err := readText("\xff\xfea\x00\n\x00" + end); err == nil || !strings.Contains(err.Error(), "line 2 is not valid UTF-16LE") {
			t.Errorf("%q: %v", end, err)
		}
	}
}

// FuzzUTF16 proves that content is refused, or read without loss.
func FuzzUTF16(f *testing.F) {
	f.Add("a\x00\xfd\xff\x3d\xd8\x00\xde")
	f.Fuzz(func(t *testing.T, content string) {
		content = "\xfe\xff" + content
		if got, err := readText(content); err == nil && (!utf8.ValidString(got) || wide(binary.BigEndian, "\ufeff"+got) != content) {
			t.Errorf("it reads %q", got)
		}
	})
}

func TestReadFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for content, want := range map[string]string{
		"\ufeffa\r\n\ufeffb\r": "a\nb\n", pack(t, wide(binary.LittleEndian, "\ufeffa\rb\r\n")): "a\nb\n",
		"PK\x03\x04":                             path + ": the file is a ZIP archive or a spreadsheet (xlsx, ods), but plain text is needed here",
		pack(t, strings.Repeat("a", maxSmall+1)): path + ": the file is too large: at most 1048576 bytes are allowed",
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ReadFile(path)
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != want {
			t.Errorf("%.20q: %.200q", content, got)
		}
	}
}
