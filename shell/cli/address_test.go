package cli

import (
	"errors"
	"strings"
	"testing"
)

// TestAddressArgument proves that every client command takes an address before or after its other arguments.
func TestAddressArgument(t *testing.T) {
	t.Chdir(t.TempDir())
	others := map[string]string{"promote": "n2", "demote": "n2", "remove": "n2", "replace": "n1 n2", "cancel": "1", "set": "a=127.0.0.1:4005",
		"backup": "at-12:30", "restore": "--yes file", "user": "list", "database": "list", "ca": "rotate"}
	for _, c := range commands() {
		if flags, _ := c.flags(); !isClient(flags) || c.name == "archive" || c.name == "login" {
			continue // they need more before they connect
		}
		for _, address := range []string{"localhost:4002", "127.0.0.1:4002,[::1]:4003", "rsqld://localhost/?level=strong"} {
			for _, args := range []string{address + " " + others[c.name], others[c.name] + " " + address} {
				w := newWorld(strings.Fields(c.name + " " + args)...)
				w.variables["RSQLD_ADDR"], w.cluster.refuse = "127.0.0.1:4009", errors.New("connection refused")
				if w.run(); w.target.address != address {
					t.Errorf("%s %s connects to %q: %s", c.name, args, w.target.address, w.err.String())
				}
			}
		}
	}
	newWorld("nodes", "localhost:4002", "--addr", "localhost:4003").expect(t, 2, "", `unexpected argument "localhost:4002"`)
}

func TestOtherArgumentsAreNoAddresses(t *testing.T) {
	for _, arg := range []string{"n2", "copy-2026-01-02T03:04", "copy-03:04:05", "./db:4001", `C:\db`, "a=b:4001", "s3://bucket:4001", "a:4001,b", "a:70000"} {
		if isAddress(arg) {
			t.Errorf("%q is taken for an address", arg)
		}
	}
}
