package standin

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	rsqld "github.com/rsqld/rsqld/db/driver"
)

// These tests need no node, so that programs download no SQLite for them. testcluster/internal/standins has the others.

// resolve returns the data source name of rsqld for one of another driver.
func resolve(t *testing.T, text string) (string, error) {
	name, err := ParseName(text)
	if err != nil {
		return "", err
	}
	return dsnOf(t.Context(), name.file)
}

func TestFiles(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	in := func(name string) string { return filepath.Join(dir, name) }
	t.Setenv(filesVariable, strings.Join([]string{
		in("var/a.db") + "=rsqld://h1,h2/a?spread=true", " " + in("x/a.db") + "=rsqld://h/x\n" +
			in("my file=1.db") + "=rsqld://h/m", in("twice.db") + "=rsqld://h/1", in("twice.db") + "=rsqld://h/2",
		"bare.db=rsqld://h/bare", "./x/relative.db=rsqld://h/relative",
		in("var/a.db") + "=http://127.0.0.1:4000?authToken=t", in("node.db") + "=$RSQLD_URL", "",
	}, ";"))
	for _, test := range []struct{ name, want string }{
		{"var/a.db", "rsqld://h1,h2/a?spread=true"},
		{"file:./var/a.db?_fk=1&mode=rwc", "rsqld://h1,h2/a?spread=true"},
		{"x/a.db", "rsqld://h/x"},
		{in("var") + "/../x//a.db", "rsqld://h/x"},
		{"file:my%20file=1.db#part", "rsqld://h/m"},
		{"file:rsqld://h/d?_fk=1&level=strong&cache=shared", "rsqld://h/d?level=strong"},
		{"twice.db", "several entries"},
		{"other/a.db", "RSQLD_FILES='" + in("other/a.db") + "=rsqld://"},
		{"bare.db", "RSQLD_FILES='" + in("bare.db") + "=rsqld://"},
		{"x/relative.db", "has no database"},
		{"node.db", "has no database"},
		{"ann's.db", `ann'\''s.db=rsqld://`},
		{"file::memory:?cache=shared", "no database in memory"},
		{"file:a.db?vfs=mine", "the key vfs is not supported"},
		{"file:a.db?mode=write", "use ro, rw, rwc"},
	} {
		got, err := resolve(t, test.name)
		if err == nil && got != test.want || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s is %q (%v), want %q", test.name, got, err, test.want)
		}
	}
}

// The operating system decides which names are one file: the entry must match exactly those that os.SameFile accepts.
func TestFilesThroughLinks(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("links need a privilege")
	}
	dir := t.TempDir()
	for _, err := range []error{
		os.MkdirAll(dir+"/releases/1/bin", 0o700), os.Mkdir(dir+"/releases/2", 0o700),
		os.Symlink("releases/1", dir+"/current"), os.Symlink("releases/1/bin", dir+"/bin"),
		os.WriteFile(dir+"/releases/1/a.db", nil, 0o600), os.WriteFile(dir+"/releases/2/a.db", nil, 0o600),
		os.WriteFile(dir+"/a.db", nil, 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir + "/bin")
	names := []string{
		dir + "/current/a.db", dir + "/releases/1/a.db", dir + "/releases/2/a.db", dir + "/a.db", dir + "/bin/../a.db",
	}
	for _, entry := range names {
		t.Setenv(filesVariable, entry+"=rsqld://h/a")
		for _, name := range append(names, "../a.db", "../../2/a.db") {
			named, err := os.Stat(entry)
			opened, openErr := os.Stat(name)
			if err != nil || openErr != nil {
				t.Fatal(err, openErr)
			}
			if _, err := resolve(t, name); (err == nil) != os.SameFile(named, opened) {
				t.Errorf("%s with the entry %s: %v", name, entry, err)
			}
		}
	}
	t.Setenv(filesVariable, dir+"/current/absent/a.db=rsqld://h/a")
	if _, err := resolve(t, "../absent/a.db"); err != nil {
		t.Errorf("a directory below a link need not exist: %v", err)
	}
}

func TestCommand(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the command is a shell script")
	}
	script := filepath.Join(t.TempDir(), "files")
	text := "#!/bin/sh\ncase $1 in /a*) echo rsqld://h$1;; /b) echo b;; *) echo no such tenant >&2; exit 1;; esac\n"
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv(filesVariable, "/a1=rsqld://h/first")
	t.Setenv(commandVariable, script)
	for name, want := range map[string]string{
		"/a1": "rsqld://h/first", "/a2": "rsqld://h/a2", "/b": "does not begin with rsqld://", "/c": "no such tenant",
	} {
		if got, err := resolve(t, name); got != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s is %q (%v), want %q", name, got, err, want)
		}
	}
}

func TestDefaults(t *testing.T) {
	c, _, err := parseEntry("rsqld://h")
	if err != nil || c.Level != rsqld.LevelLinearizable || c.TxLock != "standin" || *c.ForeignKeys ||
		!c.RepeatTransactions {
		t.Errorf("the defaults are %+v (%v)", c, err)
	}
	if c, _, err := parseEntry("rsqld://h?repeat_transactions=false&level=session"); err != nil || c.RepeatTransactions || c.Level != "session" {
		t.Errorf("the keys give %+v (%v)", c, err)
	}
	if _, _, err := parseEntry("rsqld://h?time_format=plain"); err == nil {
		t.Error("a key without an effect is accepted")
	}
}

// An entry and a shared cache only raise a program's busy timeout, and give its requests no deadline.
func TestLeastWait(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		entry, name   string
		cacheRefuses  bool
		program, want time.Duration
	}{
		{program: s, want: s},
		{entry: "_busy_timeout=60000", program: 5 * s, want: 60 * s},
		{entry: "_busy_timeout=60000", want: 60 * s},
		{entry: "_busy_timeout=2000", program: 5 * s, want: 5 * s},
		{entry: "_busy_timeout=2000"},
		{name: "cache=shared", program: s, want: 10 * s},
		{name: "cache=shared", program: 20 * s, want: 20 * s},
		{name: "cache=shared", cacheRefuses: true, program: s, want: s},
		{name: "cache=shared", entry: "_busy_timeout=2000", program: s, want: 10 * s},
	} {
		config, w, err := parseEntry("rsqld://h?" + test.entry)
		name, nameErr := ParseName("file:app.db?" + test.name)
		if err != nil || nameErr != nil {
			t.Fatal(err, nameErr)
		}
		name.Traits.CacheRefuses = test.cacheRefuses
		if got := w.of(name).raise(test.program); got != test.want || config.BusyTimeout != 0 || config.Timeout != 0 {
			t.Errorf("%+v: waits for %v with %+v", test, got, config)
		}
	}
	if _, _, err := parseEntry("rsqld://h?_busy_timeout=60s"); err == nil {
		t.Error("a duration is accepted as a number of milliseconds")
	}
}

// None of these mistakes reaches the network.
func TestErrorsHaveNoToken(t *testing.T) {
	const secret = "abcdefghijklmnopqrstuvwxyz234567"
	const token = "rsqld_app_" + secret + "_" + secret
	path, err := filepath.Abs("a.db")
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ files, name string }{
		{"a.db=" + token + "@h", "a.db"},
		{"rsqld://" + token + "@h", "a.db"},
		{"a.db=rsqld://" + token + "@h,b.db=rsqld://" + token + "@h", "a.db"},
		{"a.db=rsqld://" + token, "a.db"},
		{"a.db=rsqld://" + token + ":h", "a.db"},
		{"a.db=rsqld://h/" + token, "a.db"},
		{"a.db=rsqld://h?level=" + token, "a.db"},
		{"a.db=rsqld://h?cred=" + token, "a.db"},
		{"", filepath.Join("data", "rsqld://"+token+"@h")},
		{"", filepath.Join("data", "rsqld://"+secret+"@h")},
		{"", "rsqld://" + token + "@h?_txlock=" + token},
		{"", "rsqld://" + token + "@h?unknown=1"},
		{"", "rsqld:/" + token + "@h"},
		{"", token + "@h"},
	} {
		t.Setenv(filesVariable, strings.ReplaceAll(test.files, "a.db", path))
		name, err := ParseName(test.name)
		if err == nil {
			_, err = Open(t.Context(), name, nil, nil)
		}
		if err == nil || strings.Contains(err.Error(), secret[:12]) || errors.Is(err, rsqld.ErrUnreachable) {
			t.Errorf("%q with %q: %v", test.name, test.files, err)
		}
	}
}

func TestCallbacks(t *testing.T) {
	all := callbacks{{"function", "fold"}: true, {"function", "regexp"}: true, {"collation", "natural"}: true}
	for statement, isRefused := range map[string]bool{
		`SELECT FOLD (a)`: true, `SELECT "fold"(a)`: true, `SELECT a NOT REGEXP b`: true, `SELECT a COLLATE 'natural'`: true,
		`SELECT 1 FROM a JOIN b ON fold(a.x)`: true, `CREATE INDEX i ON t(fold(a))`: true,
		`SELECT fold, 'fold(a)' FROM a NATURAL JOIN b -- fold(a)`: false, `INSERT INTO fold(a) VALUES (1)`: false,
		`CREATE INDEX i ON fold(a)`: false, `SELECT a LIKE b COLLATE fold`: false,
	} {
		if err := all.check(statement); errors.Is(err, errors.ErrUnsupported) != isRefused {
			t.Errorf("%s: %v", statement, err)
		}
	}
}

func FuzzTexts(f *testing.F) {
	for _, seed := range []string{"a.db=rsqld://h/a;b", "file://localhost/a%20b?mode=ro&_fk=1", "PRAGMA main.busy_timeout(+5)", "pragma '", `fold("`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, _ := parseFiles(text) // an error is a valid result
		for _, m := range all {
			if m.file == "" || !strings.HasPrefix(m.dsn, scheme) {
				t.Errorf("the entry %+v is incomplete", m)
			}
		}
		if name, err := ParseName(text); err == nil && name.file == "" {
			t.Error("a name has no file")
		}
		if err := (callbacks{{"function", "fold"}: true}).check(text); err != nil && !strings.Contains(strings.ToLower(text), "fold") {
			t.Error(err)
		}
	})
}

func TestVersions(t *testing.T) {
	for text, want := range map[string]bool{
		"v1.14.52": true, "1.9.0": true, "v1.14.23-0.20240101000000-abcdef": true, "v1.14.53": false, "v0.0.0-1": false,
	} {
		if v, err := ParseVersion(text); err != nil || v.Before(14, 53) != want {
			t.Errorf("%s is %v (%v), want it before 1.14.53: %t", text, v, err, want)
		}
	}
}
