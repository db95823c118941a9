package repl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func setHome(t *testing.T, dir string) {
	t.Setenv("HOME", dir)
	t.Setenv("USERPROFILE", dir)
}

func TestTypedCommands(t *testing.T) {
	setHome(t, "/my home")
	shell := newShell(t, Options{Client: newFake()})
	for line, want := range map[string]string{
		".mode csv;": "csv", ".schema t ;": "t", ".tables ;": "", ".once 'o.csv';": "o.csv", ".once 'o;'": "o;",
		".separator ;": ";", ".separator ';';": ";", ".separator ,;": ",", ".separator;": "", ".print a;": "a;",
		`.once |find -exec a \;`: `|find -exec a \;`, `.shell a \;`: `a \;`,
		".import a t --separator ;": "a&t&--separator&;", ".import a t --separator=;": "a&t&--separator=;",
		".import ~/a t;": "/my home/a&t", ".read '~/a b'": "/my home/a b", ".cd ~": "/my home",
		".dump --to ~/a": "--to&/my home/a", ".read ./~/a": "./~/a", ".read ~a": "~a", ".nullvalue ~/": "~/",
	} {
		if _, args, err := shell.parseTyped(line); err != nil || strings.Join(args, "&") != want {
			t.Errorf("%s: got %q, want %q: %v", line, args, want, err)
		}
	}
	setHome(t, "")
	if _, args, err := shell.parseTyped(".read ~/a"); err == nil {
		t.Errorf("without a home directory: %q", args)
	}
}

// A script keeps its meaning, also if a typed command reads it.
func TestScriptIsNotTyped(t *testing.T) {
	home := t.TempDir()
	setHome(t, home)
	t.Chdir(t.TempDir())
	if err := os.Mkdir("~", 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, home, "script", ".once ~/out;\n.print a\n")
	out := &transcript{}
	shell := newShell(t, Options{Client: newFake(), Stderr: out})
	if err := shell.Interact(t.Context(), &typist{lines: []string{".read ~/script;", "^D"}, out: out}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join("~", "out;")); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
