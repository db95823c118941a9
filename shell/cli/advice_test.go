package cli

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/driver"
)

func TestUnreachableAddressesAreNamedOnce(t *testing.T) {
	o := newOperator(t, 0)
	var addresses []string
	for range 2 {
		unused, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		addresses = append(addresses, unused.Addr().String())
		unused.Close()
	}
	said := o.command("nodes --addr "+strings.Join(addresses, ",")).output(t, exitUsage)
	for _, address := range addresses {
		if strings.Count(said, address+": ") != 1 || strings.Count(said, "127.0.0.1") != len(addresses) {
			t.Errorf("the error does not name %s once: %s", address, said)
		}
	}
}

// The user of a subcommand has no prompt at which to type a command of the shell.
func TestAdviceWithoutQuorum(t *testing.T) {
	for line, want := range map[string]string{
		"backup " + filepath.Join(t.TempDir(), "b.db"): "hint: use --local", "dump": "hint: use --local",
		"transfer": "hint: nothing was executed; `rsqld nodes`",
	} {
		w := newWorld(strings.Fields(line)...)
		w.cluster.refuseControl = &driver.Error{Class: driver.ClassNoQuorum, Message: "no quorum", Offset: -1}
		if said := w.output(t, exitFailed); !strings.Contains(said, want) || strings.Contains(said, ".level") {
			t.Errorf("%s says %s", line, said)
		}
	}
}

// The programs of an archived database have used its foreign keys. Those of another file may never have done so.
func TestOnlyForeignFilesGetAdviceOnActions(t *testing.T) {
	t.Parallel()
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "b.db")
	config := db.Config{Data: t.TempDir(), Archive: archive.Directory(dir), Listen: "127.0.0.1:0"}
	atNode(t, config, `sql -c "create table p(id primary key); create table c(p references p on delete cascade)"`,
		`backup "`+file+`"`, "archive snapshot")
	n, err := db.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	for _, test := range []struct {
		line    string
		advises bool
	}{
		{`archive restore --yes "` + fileURL(dir) + `"`, false},
		{`restore --yes "` + file + `"`, true},
	} {
		w := withNodes(test.line)
		w.variables = map[string]string{
			"RSQLD_ADDR": n.Address(), "RSQLD_CRED": filepath.Join(config.Data, "admin.pem"),
		}
		if said := w.output(t, exitOK); strings.Contains(said, "foreign_keys") != test.advises {
			t.Errorf("%s says %s", test.line, said)
		}
	}
}
