package repl

import (
	"strings"
	"testing"
	"unicode"
)

// TestLiteral proves that any text is converted to printable characters and back.
func TestLiteral(t *testing.T) {
	for _, text := range []string{"select 'äöü 日本';", "a\tb\r\nc\x00\x1b[201~\x7f", "␉␊␡⟦#1: 3 more bytes⟧", "a\xffb\xc3", "\u009b1m", "\U0010FF41", "\ufffd"} {
		checkLiteral(t, text)
	}
	if got, want := literal([]byte("a\tb\n")), "a␉b␊"; got != want {
		t.Errorf("the line editor shows %q, want %q", got, want)
	}
}

func FuzzLiteral(f *testing.F) {
	f.Add("a\tb\xff␉")
	f.Fuzz(func(t *testing.T, text string) { checkLiteral(t, text) })
}

func checkLiteral(t *testing.T, text string) {
	t.Helper()
	line := literal([]byte(text))
	if strings.ContainsFunc(line, unicode.IsControl) {
		t.Errorf("%q becomes %q, with control characters", text, line)
	}
	got, err := folds{}.text(line)
	if err != nil || got != text {
		t.Errorf("%q becomes %q and comes back as %q, %v", text, line, got, err)
	}
}

// TestFolds proves that a long text is replaced by a short label, and that a label is converted to its text or returns
// an error.
func TestFolds(t *testing.T) {
	long := "insert into t values('\t" + strings.Repeat("ä\n", 3000) + "');"
	folds := folds{}
	line := folds.show(long)
	if len(line) > 2*maxLine || !strings.HasPrefix(line, "insert into t") {
		t.Errorf("a text of %d bytes is shown as %q", len(long), line)
	}
	if _, err := folds.text(strings.Replace(line, "more", "mor", 1)); err == nil {
		t.Error("an edited label gives no error")
	}
	if got, err := folds.text("-- a\n" + line + line); err != nil || got != "-- a\n"+long+long {
		t.Errorf("the text comes back with %d bytes and %v, want %d", len(got), err, 5+2*len(long))
	}
	recalled := folds.show(long)
	for range 2 {
		if got, err := folds.text(recalled); err != nil || got != long {
			t.Errorf("an entry of the history comes back with %d bytes and %v, want %d", len(got), err, len(long))
		}
	}
}
