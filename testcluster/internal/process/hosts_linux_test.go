package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// onHost matches a command of the README for one of three machines.
var onHost = regexp.MustCompile(`(?m)^    (rsqld .*?) +# on 10\.0\.0\.(\d)$`)

// TestReadmeOnThreeHosts runs the README's commands in network namespaces, and then the rest of testdata/hosts.sh.
func TestReadmeOnThreeHosts(t *testing.T) {
	long(t)
	probe := exec.Command("unshare", "-Urn", "ip", "link", "add", "lan", "type", "bridge")
	if out, err := probe.CombinedOutput(); err != nil {
		machine.Lacks(t, "the program ip, or network namespaces: %v: %s", err, out)
	}
	readme, commands := readFile(t, "../../../README.md"), ""
	for _, found := range onHost.FindAllStringSubmatch(readme, -1) {
		commands += "node " + found[2] + " " + found[1] + "\n"
	}
	_, transcript, _ := strings.Cut(readme, "```console\n")
	commands += typedSession("on 1 ", transcript)

	dir := t.TempDir()
	harness.Must(t, os.WriteFile(filepath.Join(dir, "readme.sh"), []byte(commands), 0o600))
	script, err := filepath.Abs("testdata/hosts.sh")
	harness.Must(t, err)
	out := runScript(t, dir, "exec unshare -Urnm sh '"+script+"'")
	for _, want := range []string{
		afterFailover + "restarted:\n" + afterFailover, "rsqld --join 10.0.0.1:4001 --token @join-token",
		"omit --listen, or use --listen 10.0.0.4:4001", "contains a cluster of its own", ",learner,10.0.0.4:4001",
		"https://10.0.0.4:4001/",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}
