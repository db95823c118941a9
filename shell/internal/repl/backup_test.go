package repl

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// exporter is a client whose node exports a file in parts.
type exporter struct {
	fakeClient
	pieces [][]any
	// announced is the size in the last row of the progress.
	announced int64
	err       error // after the parts
	asked     []string
	onPiece   func(int)
}

func (x *exporter) Control(_ context.Context, verb string, args ...string) (Results, error) {
	x.asked = append([]string{verb}, args...)
	return &exported{exporter: x}, nil
}

// exported contains the two results of an export.
type exported struct {
	*exporter
	result, row int
}

func (r *exported) NextResult() bool  { r.result++; r.row = 0; return r.result <= 2 }
func (r *exported) Done() driver.Done { return driver.Done{} }
func (r *exported) Close() error      { return nil }
func (r *exported) stages() [][]any {
	return [][]any{{"copying", int64(41), int64(9), nil}, {"ready", int64(42), r.announced, "a row breaks a check"}}
}

func (r *exported) Columns() []driver.Column {
	if r.result == 1 {
		return []driver.Column{{Name: "stage"}, {Name: "index"}, {Name: "bytes"}, {Name: "warning"}}
	}
	return []driver.Column{{Name: "piece"}}
}

func (r *exported) Next() bool {
	r.row++
	if r.result == 1 {
		return r.row <= len(r.stages())
	}
	if r.onPiece != nil {
		r.onPiece(r.row)
	}
	return r.row <= len(r.pieces)
}

func (r *exported) Row() []any {
	if r.result == 1 {
		return r.stages()[r.row-1]
	}
	return r.pieces[r.row-1]
}

func (r *exported) Err() error {
	if r.result >= 2 {
		return r.err
	}
	return nil
}

// exportShell runs one command on a shell with an exporter and returns its output.
func exportShell(t *testing.T, x *exporter, options Options, line string) (stdout, stderr string, err error) {
	t.Helper()
	var out, told bytes.Buffer
	clock := time.Unix(0, 0)
	x.place = place{id: 1, name: "n1", leads: true}
	options.Client, options.Stdout, options.Stderr = x, &out, &told
	options.Now = func() time.Time { clock = clock.Add(lineEvery); return clock }
	shell := newShell(t, options)
	err = runScript(t, shell, line)
	if closed := shell.Close(); closed != nil {
		t.Error(closed)
	}
	return out.String(), told.String(), err
}

// TestBackupFile proves that the file of a backup is complete, that only its owner can read it, that the closing line
// contains the index and the node, and that progress is printed.
func TestBackupFile(t *testing.T) {
	x := &exporter{pieces: [][]any{{[]byte("SQLite ")}, {[]byte("format 3")}}, announced: 15}
	path := filepath.Join(t.TempDir(), "b.sqlite")
	_, told, err := exportShell(t, x, Options{}, ".backup "+path)
	content, read := os.ReadFile(path)
	if err != nil || read != nil || string(content) != "SQLite format 3" {
		t.Fatalf("%v, %v, %q\n%s", err, read, content, told)
	}
	const want = "warning: a row breaks a check\n"
	if !strings.Contains(told, want) || !strings.Contains(told, "\nbackup: 7 B of 15 B, ") || !strings.Contains(told, "backed up as of index 42 from n1 to "+path+", 15 B in ") {
		t.Errorf("it says %q, want %q", told, want)
	}
	if info, _ := os.Stat(path); info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" {
		t.Errorf("the mode is %v", info.Mode())
	}
	if strings.Join(x.asked, "|") != "backup|" {
		t.Errorf("it asked for %q", x.asked)
	}
	if _, _, err := exportShell(t, x, Options{Level: "local"}, ".backup --force "+path); err != nil || x.asked[1] != "local" {
		t.Errorf("at level local: %v, asked for %q", err, x.asked)
	}
}

// TestBackupLeavesNothing proves that a backup that fails, is incomplete or is interrupted creates no file and does not
// change an existing one. Without --force an existing file is never changed.
func TestBackupLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "b.sqlite")
	piece := [][]any{{[]byte("SQLite ")}}
	lost := &driver.Error{Class: driver.ClassProtocol, Message: "the node went away", Offset: -1}
	for name, test := range map[string]struct {
		exporter
		says string
	}{
		"fails":     {exporter{pieces: piece, err: lost}, "went away"},
		"cut short": {exporter{pieces: piece, announced: 9}, "sent 7 of 9 bytes"},
		"malformed": {exporter{pieces: [][]any{{"text"}}}, "piece"},
	} {
		_, told, err := exportShell(t, &test.exporter, Options{}, ".backup "+path)
		if left, _ := os.ReadDir(dir); err == nil || len(left) != 0 || !strings.Contains(told, test.says) {
			t.Errorf("%s: %v, left %v, says %q", name, err, left, told)
		}
	}

	interrupts := make(chan os.Signal)
	x := &exporter{pieces: piece, err: errors.New("cancelled")}
	x.onPiece = func(row int) {
		if row == 1 {
			interrupts <- os.Interrupt
		}
	}
	_, told, err := exportShell(t, x, Options{Interrupts: interrupts}, ".backup "+path)
	if left, _ := os.ReadDir(dir); exitCode(err) != ExitInterrupted || len(left) != 0 {
		t.Errorf("interrupted: %v, left %v, says %q", err, left, told)
	}

	writeFile(t, dir, "b.sqlite", "old")
	for _, line := range []string{".backup " + path, ".backup --force " + path} {
		if _, _, err := exportShell(t, &exporter{pieces: piece, err: lost}, Options{}, line); err == nil {
			t.Errorf("%s succeeds", line)
		}
		if content, err := os.ReadFile(path); string(content) != "old" {
			t.Errorf("after %s the file holds %q, %v", line, content, err)
		}
	}
	if _, told, _ := exportShell(t, &exporter{pieces: piece}, Options{}, ".backup "+path); !strings.Contains(told, "use --force to replace it") {
		t.Errorf("of an existing file it says %q", told)
	}
	if _, told, err := exportShell(t, &exporter{pieces: piece, announced: 7}, Options{}, ".backup --force "+path); err != nil {
		t.Error(told, err)
	}
	if content, err := os.ReadFile(path); string(content) != "SQLite " {
		t.Errorf("--force leaves %q, %v", content, err)
	}
}

// TestBackupStdout proves that a backup to stdout consists only of the file, and that it is refused on a terminal.
func TestBackupStdout(t *testing.T) {
	x := &exporter{pieces: [][]any{{[]byte("\x00\xff")}}, announced: 2}
	if out, told, err := exportShell(t, x, Options{}, ".backup -"); out != "\x00\xff" || err != nil || !strings.Contains(told, "from n1 to stdout") {
		t.Errorf("%q, %q, %v", out, told, err)
	}
	if out, told, err := exportShell(t, x, Options{Terminal: true}, ".backup -"); out != "" || err == nil || !strings.Contains(told, "to a terminal") {
		t.Errorf("on a terminal: %q, %q, %v", out, told, err)
	}
}

// TestDump proves that .dump writes only the SQL text to the output and everything else to stderr, and that it sends
// the patterns and the level. --to writes a file that appears when it is complete.
func TestDump(t *testing.T) {
	dir := t.TempDir()
	x := &exporter{pieces: [][]any{{[]byte("BEGIN;\n")}, {[]byte("COMMIT;\n")}}, announced: 99}
	out, told, err := exportShell(t, x, Options{Level: "local"}, ".dump t% 'a b'")
	if out != "BEGIN;\nCOMMIT;\n" || err != nil || !strings.Contains(told, "dumped as of index 42 from n1 to stdout, 15 B in ") {
		t.Errorf("%q, %q, %v", out, told, err)
	}
	if got := strings.Join(x.asked, "|"); got != "dump|local|t%|a b" {
		t.Errorf("it asked for %s", got)
	}
	for _, line := range []string{".output DIR/a.sql\n.dump", ".dump --to DIR/b.sql", ".dump --to DIR/b.sql --force"} {
		out, told, err := exportShell(t, x, Options{Terminal: true}, strings.ReplaceAll(line, "DIR", dir))
		path := filepath.Join(dir, "a.sql")
		if strings.Contains(line, "--to") {
			path = filepath.Join(dir, "b.sql")
		}
		if content, read := os.ReadFile(path); err != nil || out != "" || string(content) != "BEGIN;\nCOMMIT;\n" {
			t.Errorf("%s: %v, %q, %q, file %q, %v", line, err, out, told, content, read)
		}
	}
	for line, says := range map[string]string{
		".dump --to DIR/b.sql": "exists", ".dump --to": "requires a file", ".dump --force": "requires --to", ".dump --tu x": "did you mean --to?",
		".dump -forc": "did you mean --force?", ".dump --to '' --force": "requires --to",
	} {
		if _, told, err := exportShell(t, x, Options{}, strings.ReplaceAll(line, "DIR", dir)); err == nil || !strings.Contains(told, says) {
			t.Errorf("%s: %v, says %q", line, err, told)
		}
	}
}
