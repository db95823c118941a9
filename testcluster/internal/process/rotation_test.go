package process

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestRotateCommand proves that `rsqld ca rotate` replaces the authority of a running cluster and prints the remaining
// steps. Old credentials become invalid when the rotation finishes, a node that was stopped in the meantime can return,
// and the removal of a voter recommends another rotation.
func TestRotateCommand(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	nodes[0].Exec("create table t(x)", "insert into t values(1)")
	admin := filepath.Join(nodes[0].Data, "admin.pem")
	old := filepath.Join(t.TempDir(), "old.pem")
	harness.Must(t, os.WriteFile(old, []byte(readFile(t, admin)), 0o600))
	command := func(credential string, code int, says []string, args ...string) string {
		t.Helper()
		out, got := Run(t, "", append(args, "--addr", nodes[0].Address, "--cred", credential)...)
		for _, text := range says {
			if !strings.Contains(out, text) || got != code {
				t.Fatalf("%v exits with %d and prints\n%s\nwant exit code %d and %q", args, got, out, code, text)
			}
		}
		return out
	}
	command(old, 0, []string{"rsqld_shop_"}, "user", "add", "shop")
	away := nodes[2].id()
	nodes[2].Kill()
	if out := command(old, 0, []string{"run `rsqld ca rotate --finish`"}, "ca", "rotate"); strings.Count(out, "ready") < 2 {
		t.Errorf("the rotation prints\n%s", out)
	}
	command(old, 0, []string{"old_authority", "certificate", "token"}, "user", "list")
	command(old, 1, []string{"is not finished"}, "ca", "rotate")
	command(old, 1, []string{"admin: certificate; shop: token"}, "ca", "rotate", "--finish")
	command(old, 0, []string{"rsqld_shop_"}, "user", "token", "shop")
	made := filepath.Join(t.TempDir(), "new.pem")
	command(old, 0, []string{"wrote"}, "user", "token", "admin", "-o", made)
	command(made, 0, []string{"ready"}, "ca", "rotate", "--finish")
	command(made, 0, []string{"ready"}, "ca", "rotate", "--finish")
	command(old, 2, []string{"its authority may have been replaced"}, "nodes")
	command(admin, 0, []string{"leader"}, "nodes")

	nodes[2].Start()
	nodes[2].EventuallyValue(int64(1), "select count(*) from t")
	command(made, 0, []string{fmt.Sprintf("(node %d) had the key", away), "rsqld ca rotate"}, "remove", fmt.Sprint(away))
}

// TestRotationEndsOwnCredential proves that --finish succeeds with a credential that it makes invalid.
func TestRotationEndsOwnCredential(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--cred", "--token"} {
		p, o, credential := New(t, "n1").Start(), operator{t}, filepath.Join(t.TempDir(), "old.pem")
		harness.Must(t, os.WriteFile(credential, []byte(readFile(t, AdminOf(p))), 0o600))
		if flag == "--token" {
			credential = regexp.MustCompile(`rsqld_second_\S+`).FindString(o.at(p, "user", "add", "second", "--role", "admin"))
		}
		o.at(p, "ca", "rotate")
		finish := []string{"ca", "rotate", "--finish", "--force", "--addr", p.Address, flag, credential}
		o.run(0, finish)
		if out, code := Run(t, "", finish...); code == 0 {
			t.Errorf("%s still works: %s", flag, out)
		}
	}
}
