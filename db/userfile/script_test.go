package userfile

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestScript(t *testing.T) {
	for text, want := range map[string]string{
		"-- it's\rselect 'a\rb';\r":                "-- it's\nselect 'a\nb';\n",
		".print it's\rselect 1;":                   ".print it's\nselect 1;",
		"a\rb\r\nc\nd\r\r":                         "a\nb\r\nc\nd\n\n",
		"select 'a\r''\rb';\nselect 'c\r';":        "select 'a\r''\rb';\nselect 'c\r';",
		"select 'a\rb';\r-- c\rselect 2":           "select 'a\rb';\n-- c\nselect 2",
		"begin;\r\ncreate table t(a -- b\rc\n);\n": "begin;\r\ncreate table t(a -- b\rc\n);\n",
		"begin;\n-- a\r\r\n-- b\r-- c\nend":        "begin;\n-- a\r\r\n-- b\r-- c\nend",
	} {
		if got, err := Script(text); err != nil || got != want {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
	if _, err := Script("begin;\nselect 1; -- a\rselect 2;\n"); err != errMixedEnds {
		t.Errorf("a hidden statement: %v", err)
	}
	if _, err := NewLines(strings.NewReader(strings.Repeat("a", 2<<20)), 1<<20).Next(); err == nil || err.Error() != "a line is longer than 1 MiB" {
		t.Errorf("a long line: %v", err)
	}
}

// FuzzScript proves that only line ends change, and that a script with a comment in its first line is the same with LF and CR.
func FuzzScript(f *testing.F) {
	f.Add("select 'a\r';\r\n-- b\r")
	f.Fuzz(func(t *testing.T, text string) {
		lf := strings.ReplaceAll(text, "\r", "\n")
		if got, err := Script(text); err == nil && strings.ReplaceAll(got, "\r", "\n") != lf {
			t.Errorf("it reads %q", got)
		}
		if got, err := Script("--\r" + strings.ReplaceAll(text, "\n", "\r")); err != nil || got != "--\n"+lf {
			t.Errorf("with CR it reads %q, %v", got, err)
		}
	})
}

func TestValuesKeepLineEnds(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.sql")
	for text, want := range map[string]string{
		"begin;\nselect 'a\r\nb\rc';\n":    "",
		"select 'a\r\nb', \"c\r\n\";\n":    "",
		"select 'a\r\nb'":                  "",
		"-- it's\nselect 'a\r\n';\r\n":     "",
		"select 'a\r\nb';\r\nselect 1\r\n": "select 'a\nb';\nselect 1\n",
		"begin;\r\nselect 'a\r\r\nb';\r\n": "begin;\nselect 'a\r\nb';\n", // from Python on Windows
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadScript(path); err != nil || got != cmp.Or(want, text) {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}
