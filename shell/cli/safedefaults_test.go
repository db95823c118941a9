package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// No reader or writer gets all databases without asking for that, nor default by mistake beside named ones.
func TestUserNeedsDatabase(t *testing.T) {
	o := newOperator(t, 0)
	early, all := o.token("user add early"), o.token("user add app --database *")
	o.must("user add probe --role monitor")
	o.fails("user set probe --role write", 1, "remove it and add it again")
	o.withDatabases("default", "shop")
	o.prints("sql"+early+readName, "default\n")
	o.prints("sql"+all+readName, "default\n")
	o.prints("sql --database shop"+all+readName, "shop\n")
	o.fails("sql --database shop"+early+readName, 2, "may use only")
	certificate := filepath.Join(t.TempDir(), "ann.pem")
	for _, line := range []string{"user add ann", "user add ann --role read", "user add ann -o " + certificate,
		`sql -c ".user add ann"`} {
		o.fails(line, 1, "needs the option database")
	}
	for _, options := range []string{"ann --database shop", "bob --database *", "cy --role admin", "di --role monitor"} {
		o.must("user add " + options)
	}
	o.must(`sql --database shop -c ".user add ed database=*"`)
	o.must("user token early")
	o.fails("user set di --role write", 1, "remove it and add it again")
	o.fails(`sql -c ".user set di --role read"`, 1, "with the option database")
	o.must("user set early --role read")
	o.must("user set di --role admin")
}

// A flag that cannot take effect is refused before the command connects.
func TestIneffectiveFlagsAreRefused(t *testing.T) {
	for _, line := range []string{
		"user add ann --role=", "user add ann --ttl=", "user remove ann --role read", "user set ann --label x",
		"user list ann", "user add ann -o ann.pem --label x", "user token ann --role monitor", "token list --ttl 1h",
		"archive restore file:///a --time=", "archive verify file:///a --index 7", "archive snapshot --data nowhere",
		"archive list file:///a --archive-encryption aes256", "archive list file:///a?sse=aes256",
		"login --list --addr a:1", "start --archive file:///a --archive-encryption aes256",
	} {
		t.Chdir(t.TempDir())
		w := newWorld(strings.Fields(line)...)
		if code := w.run(); code != exitUsage || len(w.cluster.control) > 0 {
			t.Errorf("%s exits with %d after %q: %s", line, code, w.cluster.control, w.err.String())
		}
	}
}

func TestConsentHasNoVariable(t *testing.T) {
	w := newWorld("restore", "old.sqlite")
	w.variables["RSQLD_YES"] = "true"
	w.expect(t, exitUsage, "", "--yes")

	// These commands would succeed without the flag, and do something else.
	for variable, args := range map[string][]string{
		"RSQLD_SKIP": {"recover", "--yes", t.TempDir()}, "RSQLD_ACCEPT_LOSS": {"inspect", t.TempDir()},
	} {
		w := newWorld(args...)
		w.variables[variable] = "1"
		w.expect(t, exitUsage, "", variable+" does not set --")
	}
}

// A file that receives a secret becomes private, unless somebody has restricted it. Other output leaves the mode alone.
func TestSecretsArePrivate(t *testing.T) {
	machine.NeedsUnix(t, "file modes")
	data := t.TempDir()
	n, err := db.Open(t.Context(), db.Config{Data: data, Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	for _, test := range []struct {
		line          string
		before, after os.FileMode
	}{
		{"user add ann", 0o644, 0o600}, {"user token ann", 0o664, 0o600}, {"user token ann", 0o640, 0o640},
		{"token", 0o644, 0o600}, {"archive key", 0o644, 0o600}, {"user list", 0o644, 0o644},
		{`sql -c ".user token ann credential=certificate"`, 0o644, 0o600},
		{`sql -c ".output FILE" -c ".token"`, 0o644, 0o600},
	} {
		file, err := os.Create(filepath.Join(t.TempDir(), "output"))
		if err == nil {
			err = file.Chmod(test.before)
		}
		if err != nil {
			t.Fatal(err)
		}
		w := withNodes(strings.Replace(test.line, "FILE", file.Name(), 1))
		w.variables = map[string]string{"RSQLD_ADDR": n.Address(), "RSQLD_CRED": filepath.Join(data, "admin.pem")}
		if !strings.Contains(test.line, "FILE") {
			w.Stdout = file
		}
		code := w.run()
		info, err := os.Stat(file.Name())
		if err := errors.Join(err, file.Close()); err != nil || code != 0 {
			t.Fatalf("%s exits with %d: %s, %v", test.line, code, w.err.String(), err)
		}
		if info.Mode() != test.after || info.Size() == 0 {
			t.Errorf("%s leaves %d bytes with the mode %v, want %v", test.line, info.Size(), info.Mode(), test.after)
		}
	}
}

// No error repeats a secret that was given in place of its file.
func TestSecretInPlaceOfPath(t *testing.T) {
	secret := strings.Repeat("Ab3", 14)
	for _, form := range []string{"nodes --cred %s", "nodes --token @%s", "archive list file:///a --archive-key @%s"} {
		w := withNodes(fmt.Sprintf(form, secret))
		code := w.run()
		if said := w.err.String(); code == 0 || strings.Contains(said, secret) || !strings.Contains(said, "not shown") {
			t.Errorf("%s exits with %d: %s", form, code, w.err.String())
		}
	}
}

// A cluster that is restored from an archive continues above the indexes of the archived one.
func TestRestoredClusterJumps(t *testing.T) {
	address := archiveOf(t, "set changes.keep=1h", "database create shop", rowsIn("shop", 1), "archive snapshot")
	data := filepath.Join(t.TempDir(), "data")
	withNodes("archive restore "+address+" --data "+data).output(t, 0)
	status := atNode(t, db.Config{Data: data}, `sql --database shop -c "delete from t"`, "verify", `sql -c .status`)
	if !regexp.MustCompile(`applied\|\d{16}\n`).MatchString(status) {
		t.Errorf("the status is\n%s", status)
	}

	// A client of the archived cluster has seen more writes than the archive had.
	n, err := db.Open(t.Context(), db.Config{Data: data, Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := n.Connector().Open(t.Context())
	if err != nil {
		t.Fatal(errors.Join(err, n.Close(t.Context())))
	}
	conn.SetMinIndex(1000)
	results, err := conn.Execute(t.Context(), driver.Request{SQL: "select 1"})
	if err == nil {
		err = results.Close()
	}
	if !errors.Is(err, driver.ErrGone) {
		t.Errorf("a read after a lost write returns %v", err)
	}
	if err := errors.Join(conn.Close(), n.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
}
