package repl

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// newShell returns a Shell. It discards the output for which the options have no writer.
func newShell(t *testing.T, options Options) *Shell {
	t.Helper()
	options.Stdout, options.Stderr = cmp.Or(options.Stdout, io.Discard), cmp.Or(options.Stderr, io.Discard)
	shell, err := New(options)
	if err != nil {
		t.Fatal(err)
	}
	return shell
}

// runScript runs a text as that of the command line.
func runScript(t *testing.T, shell *Shell, text string) error {
	return shell.Script(t.Context(), "", strings.NewReader(text))
}

// exitCode returns the code of an *Exit, or -1 for any other error and for nil.
func exitCode(err error) int {
	if exit, is := errors.AsType[*Exit](err); is {
		return exit.Code
	}
	return -1
}

// writeFile creates a file in a directory and returns its path.
func writeFile(t *testing.T, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestLineEnds proves that a text in a file does not contain the CR of its line ends, as in sqlite3, and that a text of
// the command line is not changed.
func TestLineEnds(t *testing.T) {
	const script = "SELECT 'a\r\nb\rc';\r\n.mode csv\r\nSELECT 2;\r\n"
	for name, want := range map[string][]string{
		"d.sql": {"default: SELECT 'a\nb\rc'; []", "default: SELECT 2; []"},
		"":      {"default: SELECT 'a\r\nb\rc'; []", "default: SELECT 2; []"},
	} {
		client := newFake()
		client.prefix["SELECT"] = &answer{}
		shell := newShell(t, Options{Client: client})
		if err := shell.Script(t.Context(), name, strings.NewReader(script)); err != nil || !slices.Equal(client.seen, want) {
			t.Errorf("script %q: %v, executed %q, want %q", name, err, client.seen, want)
		}
	}
}

// TestInvalidSwitch proves that a word that is neither on nor off does not change a setting.
func TestInvalidSwitch(t *testing.T) {
	shell := newShell(t, Options{Client: newFake()})
	for command, setting := range map[string]*bool{".timer": &shell.timer, ".eqp": &shell.plans, ".echo": &shell.echo} {
		if err := runScript(t, shell, command+" on\n"+command+" onn"); err == nil || !*setting {
			t.Errorf("%s: %v, and the setting is %t", command, err, *setting)
		}
	}
}

// TestScriptForms proves that .read - executes the same statements for each form of a script, or names its fault.
func TestScriptForms(t *testing.T) {
	for script, refusal := range map[string]string{
		"-- it's\rSELECT 'é';\r": "",
		"\xfe\xff\x00S\x00E\x00L\x00E\x00C\x00T\x00 \x00'\x00\xe9\x00'\x00;": "",
		"\n-- a\rSELECT 'é';\n": "-:2: a comment ends with CR alone",
		"UPDATE '\xe9';":        "the script is not UTF-8",
	} {
		var said strings.Builder
		client := newFake()
		client.prefix["SELECT"], client.prefix["UPDATE"] = &answer{}, &answer{err: errors.New("refused")}
		err := runScript(t, newShell(t, Options{Client: client, Stdin: strings.NewReader(script), Stderr: &said}), ".read -")
		if (err != nil) != (refusal != "") || !strings.Contains(said.String(), refusal) ||
			err == nil && !slices.Equal(client.seen, []string{"default: SELECT 'é'; []"}) {
			t.Errorf("%q: executed %q, %v: %s", script, client.seen, err, &said)
		}
	}
}
