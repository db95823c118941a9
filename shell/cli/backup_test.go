package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestExportCommands proves that rsqld backup and rsqld dump run the dot commands with the same names, with the given
// level and tables. A backup requires a file name and is refused on a terminal.
func TestExportCommands(t *testing.T) {
	path := filepath.Join(t.TempDir(), "out")
	for _, test := range []struct {
		args, control string
	}{
		{"backup " + path, "backup "},
		{"backup --local " + path, "backup local"},
		{"backup -force " + path, "backup "},
		{"dump", "dump "},
		{"dump --table=--force --table=--to", "dump  --force --to"},
		{"dump --local " + path, "dump local"},
		{"dump --table t% --table u", "dump  t% u"},
	} {
		w := newWorld(strings.Fields(test.args)...)
		w.run() // the answer of the fake is not an export
		if len(w.cluster.control) != 1 || w.cluster.control[0] != test.control {
			t.Errorf("rsqld %s requests %q, want %q; it says %s", test.args, w.cluster.control, test.control, w.err.String())
		}
	}
	newWorld("backup").expect(t, 2, "", "no file given; usage: rsqld backup FILE")
	w := newWorld("backup", "-")
	w.StdoutTerminal = true
	w.expect(t, 2, "", "to a terminal")
	newWorld("dump", "--force").expect(t, 2, "", "--force requires a FILE")
}

// The name of a file never becomes an option.
func TestFilesWithDashes(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"-x.sqlite", "--force", "--yes"} {
		if err := os.WriteFile(name, []byte("\x00 no database"), 0o600); err != nil {
			t.Fatal(err)
		}
		newWorld("backup", "--", name).expect(t, 1, "", name+" exists")
		newWorld("dump", "--", name).expect(t, 1, "", name+" exists")
		newWorld("restore", "--yes", "--", name+".gz").expect(t, 1, "", "open "+name+".gz")
	}
}
