package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/shell/internal/repl"
)

// TestSQL proves the order in which the input of -c, -f and stdin runs, and the exit codes.
func TestSQL(t *testing.T) {
	path := writeFile(t, t.TempDir(), "a.sql", "select file;\n.mode csv\n")
	newWorld("sql", "-c", "select 1; select 2", "-f", path, "-c", ".mode json", "-c", "select 3").
		expect(t, 0, "x\nselect 1;\nx\nselect 2\nx\nselect file;\n[{\"x\":\"select 3\"}]\n", "")

	w := newWorld("sql")
	w.Stdin = strings.NewReader("select 1;\nselect 2\n")
	w.expect(t, 0, "x\nselect 1;\nx\nselect 2\n", "")

	w = newWorld("sql", "-f", "-")
	w.Stdin = strings.NewReader("select 1;\nselect bad;select 2;")
	w.expect(t, 1, "x\nselect 1;\n", "error: bad things happen\n  at stdin:2\n")

	w = newWorld("sql", "--keep-going", "--format", "list", "-c", "select bad; select 1;", "-c", "select 2")
	w.expect(t, 1, "select 1;\nselect 2\n", "error: bad things happen\n")

	newWorld("sql", "-c", "select bad", "-c", "select 1").expect(t, 1, "", "error: bad things happen\n")
	newWorld("sql", "-c", "select 1;\n.quit", "-c", "select 2").expect(t, 0, "x\nselect 1;\n", "")
	newWorld("sql", "-c", ".exit 7", "-c", "select 2").expect(t, 7, "", "")
	newWorld("sql", "-c", ".quit", "-c", "select 2").expect(t, 0, "", "")
	newWorld("sql", "-f", "no-such-file").expect(t, 1, "", "no-such-file")
	newWorld("sql", "--format", "json", "-c", "").expect(t, 0, "", "")
}

// TestSQLTerminal proves that the default mode on a terminal is box, and that -c requires no terminal.
func TestSQLTerminal(t *testing.T) {
	w := newWorld("sql", "-c", "select 1")
	w.StdoutTerminal, w.StdinTerminal = true, true
	w.expect(t, 0, "╭──────────╮\n│ x        │\n├──────────┤\n│ select 1 │\n╰──────────╯\n(1 row)\n", "")
}

// TestConnecting proves how a command finds its cluster, and the errors if it cannot connect.
func TestConnecting(t *testing.T) {
	w := newWorld("sql", "10.0.0.1:4001", "--cred", "c.pem", "--level", "strong", "-c", "select 1")
	w.run()
	want := target{
		address: "10.0.0.1:4001", credential: "c.pem", level: "strong", isResolved: true,
		selection: selection{isUserNamed: true},
	}
	if w.target != want {
		t.Errorf("it connects to %+v, want %+v", w.target, want)
	}
	if got := w.cluster.seen[0].Level; got != "strong" {
		t.Errorf("it reads at level %q", got)
	}
	w = newWorld("nodes")
	w.variables["RSQLD_ADDR"] = "10.0.0.2:4001"
	w.run()
	want = target{address: "10.0.0.2:4001", credential: "admin.pem", isResolved: true, fallback: w.target.fallback}
	if w.target != want {
		t.Errorf("it connects to %+v, want %+v", w.target, want)
	}
	w = newWorld("sql", "-c", "select 1")
	delete(w.variables, "RSQLD_CRED")
	t.Chdir(t.TempDir())
	w.expect(t, 2, "", "no credential: use --cred FILE or RSQLD_CRED, or a user's token with --token @FILE or RSQLD_TOKEN, "+
		"or a voter's directory with --data DIR, or store one with `rsqld login`; ./rsqld-data/admin.pem does not exist")
	if err := errors.Join(os.Mkdir("rsqld-data", 0o700), os.WriteFile(filepath.FromSlash(defaultCredential), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	w = newWorld("sql", "-c", "select 1")
	delete(w.variables, "RSQLD_CRED")
	w.expect(t, 0, "x\nselect 1\n", "")
	for _, command := range []string{"sql", "nodes", "token", "health", "bench"} {
		w = newWorld(command)
		w.cluster.refuse = errors.New("connection refused")
		w.expect(t, 2, "", fmt.Sprintf("rsqld %s: cannot connect to 127.0.0.1:4001: connection refused\n", command))
	}
}

// TestMembers proves that the commands for members run the dot commands with the same names.
func TestMembers(t *testing.T) {
	for args, want := range map[string][2]string{
		"nodes":             {"nodes", "x\nnodes\n"},
		"promote 3":         {"promote 3", "x\npromote 3\n"},
		"remove n3":         {"remove n3", "remove n3\n"},
		"transfer":          {"transfer", "x\ntransfer\n"},
		"transfer 2":        {"transfer 2", "x\ntransfer 2\n"},
		"token":             {"token", "token\n"},
		"token --learner":   {"token learner", "token learner\n"},
		"health":            {"status", "ok\n"},
		`promote "a\b;--" `: {`promote "a\b;--"`, "x\n\"promote \"\"a\\b;--\"\"\"\n"},
	} {
		w := newWorld(strings.Fields(args)...)
		w.expect(t, 0, want[1], map[string]string{"health": "answered by n1 at 127.0.0.1:4001"}[args])
		if len(w.cluster.control) != 1 || w.cluster.control[0] != want[0] {
			t.Errorf("%q asks for %q, want %q", args, w.cluster.control, want[0])
		}
	}
	newWorld("health", "--ready").expect(t, 1, "", "rsqld health: no quorum (answered by n1 at 127.0.0.1:4001)\n")
}

// TestInteractivePrecondition proves that input is read as a script unless stdin and stdout are terminals.
func TestInteractivePrecondition(t *testing.T) {
	w := newWorld("sql", "--format", "csv")
	w.StdoutTerminal = true
	w.Stdin = strings.NewReader("select 1;")
	w.expect(t, 0, "x\nselect 1;\n", "")
}

// TestHistoryPath proves where the history is stored.
func TestHistoryPath(t *testing.T) {
	w := newWorld()
	w.variables["XDG_STATE_HOME"] = "/state"
	if got := filepath.ToSlash(w.historyPath()); got != "/state/rsqld/history" {
		t.Errorf("the history is at %q", got)
	}
	t.Setenv("HOME", "/home/me")
	delete(w.variables, "XDG_STATE_HOME")
	if got := filepath.ToSlash(w.historyPath()); os.PathSeparator == '/' && got != "/home/me/.local/state/rsqld/history" {
		t.Errorf("the history is at %q", got)
	}
}

// TestStartFile proves that an interactive shell runs ~/.rsqldrc, prints its errors and opens nevertheless, and that
// .quit in it leaves the shell.
func TestStartFile(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	w := newWorld()
	client, err := w.cluster.Open(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	shell, err := w.newShell(client, repl.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ content, prints, says string }{
		{"", "", ""},
		{".mode json\nselect bad;\nselect 1;\n", "[{\"x\":\"select 1;\"}]\n", ".rsqldrc:2\n"},
		{".exit 3\n", "", ""},
	} {
		if test.content != "" {
			writeFile(t, home, ".rsqldrc", test.content)
		}
		w.out.b.Reset()
		err := runStartFile(t.Context(), shell)
		var left *repl.Exit
		if errors.As(err, &left) != (test.content == ".exit 3\n") || w.out.String() != test.prints || !strings.Contains(w.err.String(), test.says) {
			t.Errorf("%q ends with %v, stdout %q, stderr %q", test.content, err, w.out.String(), w.err.String())
		}
	}
}

// TestColor proves when the output has colours.
func TestColor(t *testing.T) {
	w := newWorld()
	if w.color() {
		t.Error("a pipe gets colours")
	}
	w.StdoutTerminal, w.StderrTerminal = true, true
	if w.color() != ansi {
		t.Errorf("a terminal gets colours: %t", !ansi)
	}
	w.variables["TERM"] = "dumb"
	if w.color() {
		t.Error("a dumb terminal gets colours")
	}
	w.variables["TERM"], w.variables["NO_COLOR"] = "xterm", ""
	if w.color() {
		t.Error("NO_COLOR is not respected")
	}
}

func TestScriptEndsInTransaction(t *testing.T) {
	o := newOperator(t, 0)
	o.withDatabases("default")
	rows := writeFile(t, t.TempDir(), "t.csv", "x\na\n")
	for script, code := range map[string]int{
		"begin; select * from t":                               0,
		"begin immediate; pragma table_info(t)":                0,
		"begin; delete from t; commit; savepoint s; values(1)": 0,
		"begin; insert into t values(1); select 1":             1,
		"begin; pragma user_version=1":                         1,
		"begin;\n.import '" + rows + "' t":                     1,
	} {
		mustContain(t, o.command(`sql -c "`+script+`"`).output(t, code), "ends inside a transaction")
	}
}

func TestBlobsInCSV(t *testing.T) {
	o := newOperator(t, 0)
	const query = ` -c "select x'612c62' a, quote(x'00') b, null c"`
	o.prints("sql --format csv"+query, "a,b,c\nX'612C62',\"X'00'\",\n")
	o.prints("sql --format rawcsv"+query, "a,b,c\n\"a,b\",X'00',\n")
}
