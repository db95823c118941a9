package repl

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// TestKeys proves how the output of a terminal is converted to the input of the line editor. A / is a pause without
// input, a | is the end of a line.
func TestKeys(t *testing.T) {
	const begin, end = "\x1b[200~", "\x1b[201~"
	for _, test := range []struct{ name, sent, want string }{
		{"keys", "ab\x01\x7f\x1b[A\x1bb\r", "ab\x01\x7f\x1b[A\x1bb\r|"},
		{"the Escape key", "\x1b/", "\x1b"},
		{"type-ahead", "a\rb\n\x03c", "a\r|b\n|\x03|c"},
		{"CR LF is one line end", "a\r\n\r\nb", "a\r|\r|b"},
		{"characters with a meaning in the line", "␉", literal([]byte("␉"))},
		{"the Tab key", "sel\t/", "sel\t"},
		{"the Tab key twice", "sel\t/\t/", "sel\t\t"},
		{"unmarked text", "'a\t\tb\t'\r", "'a␉␉b␉'\r|"},
		{"pasted text", begin + "a\tb" + end + "/\r", "a␉b\r|"},
		{"pasted text, then Enter at once", begin + "a\tb" + end + "\r/", "a␉b\r|"},
		{"two pasted texts", begin + "a\t" + end + begin + "\tb" + end + "/", "a␉␉b"},
		{"line ends", begin + "a\rb\nc\r\nd\r" + end + "/", "a␊b␊c␍␊d␊"},
		{"control characters", begin + "\x00\x03\x04\x1b[A\x7f" + end + "/", "␀␃␄␛[A␡"},
		{"an end mark in the text", begin + "a" + end + "\rb\r" + end + "/\r", "a␛[201~␊b␊\r|"},
		{"an end mark of no paste", "a" + end + "b", "ab"},
		{"a paste without end, discarded", begin + "abc/\x03/d", "\x03|d"},
	} {
		if got := readKeys(test.sent, len(test.sent)); got != test.want {
			t.Errorf("%s: %q is read as %q, want %q", test.name, test.sent, got, test.want)
		}
		if strings.HasPrefix(test.name, "unmarked") || strings.Contains(test.name, "discarded") {
			continue // these depend on the input that arrives together
		}
		if got := readKeys(test.sent, 1); got != test.want {
			t.Errorf("%s, byte by byte: %q is read as %q, want %q", test.name, test.sent, got, test.want)
		}
	}
}

// Only a Ctrl-C that the user has pressed discards the input before it.
func TestSkipToAbort(t *testing.T) {
	const begin, end = "\x1b[200~", "\x1b[201~"
	for in, want := range map[string]string{
		"a\rb\r\x03c\r\x03":              "c\r\x03",
		begin + "a\rb" + end + "\r\x03c": "c",
		"a\rb\r":                         "a\rb\r",
		begin + "a\x03" + end + "\r":     begin + "a\x03" + end + "\r",
		begin + "a\x03b":                 begin + "a\x03b",
	} {
		k := keys{in: []byte(in)}
		if found := k.skipToAbort(); string(k.in) != want || found != (in != want) {
			t.Errorf("%q leaves %q and reports %t, want %q", in, k.in, found, want)
		}
	}
}

// readKeys processes the output of a terminal in chunks of at most size bytes.
func readKeys(sent string, size int) string {
	k, out := keys{}, ""
	for part := range strings.SplitSeq(sent, "/") {
		for part != "" {
			n := min(size, len(part))
			k.in, part = append(k.in, part[:n]...), part[n:]
			out += k.drain(false)
		}
		out += k.drain(true)
	}
	return out
}

func (k *keys) drain(paused bool) (read string) {
	for {
		out, need := k.convert(paused)
		read += string(out)
		if before, isBlock := strings.CutSuffix(read, blockKeys); isBlock {
			read = before + literal(k.block)
			continue
		}
		if need == needSuspend {
			continue
		}
		if need != needNothing {
			return read
		}
		read += "|"
	}
}

// TestPasteTooLong proves that pasted text above maxPaste needs no more memory and returns an error.
func TestPasteTooLong(t *testing.T) {
	k := keys{in: bytes.Clone(pasteBegin), paste: make([]byte, maxPaste)}
	k.convert(false)
	for range 3 {
		k.in = append(k.in, make([]byte, 1<<20)...)
		k.convert(false)
	}
	if len(k.paste) > maxPaste+1<<20 {
		t.Errorf("the shell keeps %d bytes", len(k.paste))
	}
	k.in = append(k.in, pasteEnd...)
	k.convert(true)
	if b := newBlock("", k.block, ""); b.err == nil {
		t.Errorf("%d bytes give no error", len(b.text))
	}
}

// FuzzKeys proves that no input blocks the line editor, and that pasted text is never interpreted as keys.
func FuzzKeys(f *testing.F) {
	f.Add([]byte("a\tb\r"), []byte("\x1b[201~\x03"))
	f.Add([]byte("\x1a0"), []byte("a\r\nb\r"))
	f.Fuzz(func(t *testing.T, typed, pasted []byte) {
		k := keys{in: typed}
		for k.drain(true); k.pasting; k.drain(true) {
			k.in = append(k.in, pasteEnd...)
		}
		if len(k.in) > 0 {
			t.Fatalf("%q is left of %q", k.in, typed)
		}
		k.in = fmt.Appendf(nil, "%s%s%s", pasteBegin, pasted, pasteEnd)
		line := k.drain(true)
		text, err := folds{}.text(line)
		if want := string(lineEnds(pasted)); !bytes.Contains(pasted, pasteBegin) && (err != nil || text != want) {
			t.Fatalf("%q is pasted as %q, %v", want, text, err)
		}
	})
}
