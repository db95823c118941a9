package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/control"
)

// The node judges the options too, because the shells of earlier releases do not.
func TestOptionsOfCertificate(t *testing.T) {
	o, file := newOperator(t, 0), filepath.Join(t.TempDir(), "c.pem")
	o.must("user add ann --ttl 2h -o " + file)
	o.must("user add bob")
	admin := target{address: o.cluster.Address(1), credential: o.cluster.Credential()}
	for _, c := range []struct {
		user, option string
		code         int
	}{
		{"ann", "role=write", 0}, {"ann", "role=admin", 0}, {"ann", "role=read", 1},
		{"ann", "ttl=3h", 0}, {"ann", "ttl=1h", 1}, {"bob", "ttl=never", 0}, {"bob", "ttl=3h", 1},
	} {
		o.command("user token "+c.user+" --"+c.option+" -o "+file).output(t, c.code)
		o.command(`sql -c ".user token `+c.user+" credential=certificate "+c.option+`"`).output(t, c.code)
		err := o.command("").administer(t.Context(), admin, func(node control.Client) error {
			args := []string{"token", c.user, c.option, "credential=certificate"}
			_, err := node.Visit(t.Context(), "user", args, nil)
			return err
		})
		if (err != nil) != (c.code != 0) {
			t.Errorf("%+v: the node answers %v", c, err)
		}
	}
}

func TestCertificateKeepsOtherFile(t *testing.T) {
	o, dir := newOperator(t, 0), t.TempDir()
	file := writeFile(t, dir, "notes", "text")
	o.fails("user token nobody -o "+file, 1, "nobody")
	o.command("user add ann -o "+file).expect(t, 0, "", "is kept as")
	o.must("user token ann -o " + file)
	o.prints(`sql -c "select 1" --cred `+file, "1\n")
	kept, err := filepath.Glob(file + ".*")
	if len(kept) != 1 {
		t.Fatalf("kept are %q: %v", kept, err)
	}
	if text, err := os.ReadFile(kept[0]); string(text) != "text" {
		t.Errorf("the kept file has %q: %v", text, err)
	}

	writeFile(t, dir, "app.db-wal", "\x37\x7f\x06\x82")
	o.fails("user token ann -o "+writeFile(t, dir, "app.db", "SQLite format 3"), 2, "app.db-wal")
}
