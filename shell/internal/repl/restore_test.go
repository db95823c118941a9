package repl

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
)

// receiver is a client whose node accepts files.
type receiver struct {
	*fakeClient
	file  bytes.Buffer // received content
	asked []string     // commands, without the content of files
	// forgets is the number of requests after which the file is deleted once; zero: never.
	forgets int
	// refuse contains the answers to restore in order; nil is success.
	refuse []error
	// silent is set if the content of the cluster cannot be read.
	silent bool
	stdin  io.Reader
}

// wasUsed reports whether the shell has asked for more than the status, which tells it how to read a dump.
func (r *receiver) wasUsed() bool {
	return slices.ContainsFunc(r.asked, func(verb string) bool { return verb != "status" })
}

func (r *receiver) Control(ctx context.Context, verb string, args ...string) (Results, error) {
	r.asked = append(r.asked, verb)
	if r.forgets > 0 && len(r.asked) > r.forgets {
		r.forgets = 0
		r.file.Reset()
	}
	here := &r.file
	switch verb {
	case "upload":
		if len(args) == 4 && args[2] == fmt.Sprint(here.Len()) {
			here.WriteString(args[3])
		}
		return &fakeResults{answer: &answer{rows: [][]any{{int64(here.Len())}}}, at: -1}, nil
	case "restore":
		if fmt.Sprint(here.Len()) != args[1] {
			return nil, &driver.Error{Class: driver.ClassProtocol, Message: "it is not here", Offset: -1}
		}
		var err error
		if len(r.refuse) > 0 {
			err, r.refuse = r.refuse[0], r.refuse[1:]
		}
		return &fakeResults{answer: &answer{rows: [][]any{{"the leader checks the file"}}, err: err}, at: -1}, nil
	}
	return r.fakeClient.Control(ctx, verb, args...)
}

// restoreShell runs commands on a shell with a receiver and returns its output.
func restoreShell(t *testing.T, r *receiver, confirm func(string) bool, script string) (told string, err error) {
	t.Helper()
	r.fakeClient = newFake()
	r.answers["control status"] = &answer{columns: statusColumns,
		rows: [][]any{{"cluster", "c1"}, {"db_bytes", "4096"}}}
	if !r.silent {
		r.prefix["SELECT count(*) FROM sqlite_schema"] = &answer{rows: [][]any{{int64(3)}}}
	}
	var out bytes.Buffer
	options := Options{Client: r, Stdout: io.Discard, Stderr: &out, Stdin: r.stdin}
	if confirm != nil {
		options.Confirm = func(_ context.Context, question string) (bool, error) { return confirm(question), nil }
	}
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("TMP", temporary)
	shell := newShell(t, options)
	err = runScript(t, shell, script)
	if left, _ := os.ReadDir(os.TempDir()); len(left) != 0 {
		t.Errorf("it leaves %v", left)
	}
	return out.String(), err
}

// largeFile returns a database whose prepared file is sent in several parts.
func largeFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "large.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.Exec("create table a(x); insert into a values(randomblob(3000000)); create table b(x)"); err != nil {
		t.Fatal(err)
	}
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestRestore proves that a restore prints the current and the new content, asks, and uploads the whole file. Without a
// yes it uploads nothing.
func TestRestore(t *testing.T) {
	path := largeFile(t)
	r, asked := &receiver{}, ""
	told, err := restoreShell(t, r, func(question string) bool { asked = question; return true }, ".restore "+path)
	const holds = "database default of cluster c1 holds 3 tables, 4.0 KiB: all of it will be replaced\n"
	if err != nil || asked != "replace database default? [y/N] " || !strings.HasPrefix(told, holds+path+" brings 2 tables, 2.9 MiB\n") ||
		!strings.Contains(told, "restored "+path+" as of index 0, 2 tables, 2.9 MiB in ") {
		t.Errorf("%v, it asks %q and says\n%s", err, asked, told)
	}
	if !bytes.HasPrefix(r.file.Bytes(), []byte("SQLite format 3\x00")) || r.file.Len() < 3000000 {
		t.Errorf("received %d bytes", r.file.Len())
	}
	r = &receiver{}
	if told, err := restoreShell(t, r, func(string) bool { return false }, ".restore "+path); err == nil || !strings.Contains(told, "nothing was changed") || len(r.asked) != 1 {
		t.Errorf("without a yes: %v, %v, %s", err, r.asked, told)
	}
	r = &receiver{silent: true}
	if told, err := restoreShell(t, r, func(string) bool { return true }, ".restore "+path); err == nil || len(r.asked) != 1 {
		t.Errorf("of a cluster that cannot be read: %v, %v, %s", err, r.asked, told)
	}
	r = &receiver{silent: true}
	if told, err := restoreShell(t, r, nil, ".restore --yes "+path); err != nil || !strings.Contains(told, "cannot read the current content") {
		t.Errorf("of a cluster that cannot be read, with --yes: %v, %s", err, told)
	}
	for script, want := range map[string]string{
		".restore " + path:             "confirm it with --yes",
		".restore --yes":               "usage: .restore [--yes] FILE",
		".restore --yes -- -x.sqlite":  "open -x.sqlite",
		".restore --yes -- comment":    `unknown option "--"`,
		".restore --force " + path:     "unknown option \"--force\"",
		".restore --yes " + os.Args[0]: "is no SQLite database",
	} {
		r := &receiver{}
		if told, err := restoreShell(t, r, nil, script); err == nil || !strings.Contains(told, want) || r.wasUsed() {
			t.Errorf("%s: %v, %v, %s", script, err, r.asked, told)
		}
	}
}

// TestRestoreMoves proves that a restore ends if the cluster has discarded its file, that it is repeated if the
// leader was lost before anything changed, and that a restore with an unknown outcome is not repeated.
func TestRestoreMoves(t *testing.T) {
	path := largeFile(t)
	r := &receiver{forgets: 3}
	told, err := restoreShell(t, r, nil, ".restore --yes "+path)
	if err == nil || !strings.Contains(told, "has discarded the upload") || slices.Contains(r.asked, "restore") {
		t.Errorf("with a discarded file: %v, %v, %s", err, r.asked, told)
	}
	gone := &driver.Error{Class: driver.ClassNoQuorum, Message: "nobody leads", Offset: -1}
	r = &receiver{refuse: []error{gone, gone}}
	if told, err := restoreShell(t, r, nil, ".restore --yes "+path); err != nil || strings.Count(fmt.Sprint(r.asked), "restore") != 3 {
		t.Errorf("without a leader: %v, %v, %s", err, r.asked, told)
	}
	r = &receiver{refuse: []error{&driver.Error{Class: driver.ClassOutcomeUnknown, Message: "who knows", Offset: -1}}}
	if told, err := restoreShell(t, r, nil, ".restore --yes "+path); err == nil || strings.Count(fmt.Sprint(r.asked), "restore") != 1 || !strings.Contains(told, "who knows") {
		t.Errorf("with an unknown outcome: %v, %v, %s", err, r.asked, told)
	}
}

// TestRestoreSources proves that a database and a dump are restored from a file or a pipe, compressed or not, with a full-text
// index that no statement can build, and that incomplete ones are refused.
func TestRestoreSources(t *testing.T) {
	original, path := plainSQLite(t, "CREATE VIRTUAL TABLE f USING fts5(x, content='', tokenize=trigram, detail=none); INSERT INTO f(rowid, x) VALUES(7, 'zyxabc')")
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	script, packed := dumped(t, original.conn), gzipped(t, string(file))
	for content, refusal := range map[string]string{
		string(file): "", packed: "", script: "", gzipped(t, strings.ReplaceAll(script, "\n", "\r\n")): "",
		packed[:len(packed)/2]: "incomplete", strings.TrimSuffix(script, "COMMIT;\n"): "incomplete", "": "it is empty",
		script + "DROP TABLE f;": "after its COMMIT", "SELECT 1;": "no dump", "PK\x03\x04": "xlsx",
	} {
		for _, source := range []string{"-", writeFile(t, t.TempDir(), "source", content)} {
			r := &receiver{stdin: strings.NewReader(content)}
			told, err := restoreShell(t, r, nil, ".restore --yes "+source)
			if (err != nil) != (refusal != "") || !strings.Contains(told, refusal) || err != nil && r.wasUsed() {
				t.Fatalf("%.20q from %s: %v, %s", content, source, err, told)
			}
			if err != nil {
				continue
			}
			conn, err := sqlite.Open(writeFile(t, t.TempDir(), "received", r.file.String()), sqlite.Options{})
			if err != nil {
				t.Fatal(err)
			}
			const search = "SELECT rowid FROM f('xab')"
			if got := (&plainCluster{t: t, conn: conn}).answer(search); conn.Close() != nil || got != original.answer("SELECT 7") {
				t.Errorf("%.20q from %s: %s", content, source, got)
			}
		}
	}
}

var statusColumns = []driver.Column{{Name: "key"}, {Name: "value"}}
