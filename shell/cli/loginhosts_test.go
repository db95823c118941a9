package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/transport/client"
)

func TestLoginKeepsHosts(t *testing.T) {
	o, stored := newOperator(t, 0), logins(t.TempDir())
	address := strings.Replace(o.cluster.Address(1), "127.0.0.1", "localhost", 1)
	w := o.command("login prod --addr " + address)
	w.logins = stored
	w.output(t, 0)
	text, err := os.ReadFile(stored.hostsPath("prod"))
	if want := address + " 127.0.0.1\n"; err != nil || string(text) != want {
		t.Errorf("the file has %q (%v), want %q", text, err, want)
	}

	writeFile(t, string(stored), "prod"+hostsSuffix, "damaged\ndb.invalid:4001 127.0.0.9\n")
	if _, err := w.resolve(target{}); err != nil || fmt.Sprint(client.Worked("db.invalid:4001")) != "[127.0.0.9]" {
		t.Errorf("the driver knows %v (%v)", client.Worked("db.invalid:4001"), err)
	}
}

func TestHugeHostsFile(t *testing.T) {
	stored := logins(t.TempDir())
	if err := stored.store("prod", login{Address: "huge.invalid:4001", Token: "t"}); err != nil {
		t.Fatal(err)
	}
	path := writeFile(t, string(stored), "prod"+hostsSuffix, strings.Repeat("huge.invalid:4001 127.0.0.9\n", 1<<16))
	stored.recallHosts("prod")
	if err := stored.keepHosts("prod"); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(path); err != nil || len(text) > 0 {
		t.Errorf("the file was read or kept: it has %d bytes (%v)", len(text), err)
	}
}
