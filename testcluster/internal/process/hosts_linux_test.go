package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// onHost matches a command of the README for one of three machines.
var onHost = regexp.MustCompile(`(?m)^    (rsqld .*?) +# on 10\.0\.0\.(\d)$`)

// runOnHosts runs a script of testdata in network namespaces, beside a file that it sources.
func runOnHosts(t *testing.T, script, file, content string) string {
	t.Helper()
	needsNamespaces(t)
	dir := t.TempDir()
	harness.Must(t, os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600))
	script, err := filepath.Abs(filepath.Join("testdata", script))
	harness.Must(t, err)
	return runScript(t, dir, "exec unshare -Urnm sh '"+script+"'")
}

// TestReadmeOnThreeHosts runs the README's commands in network namespaces, and then the rest of testdata/hosts.sh.
func TestReadmeOnThreeHosts(t *testing.T) {
	long(t)
	readme, commands := readFile(t, "../../../README.md"), ""
	for _, found := range onHost.FindAllStringSubmatch(readme, -1) {
		commands += "node " + found[2] + " " + found[1] + "\n"
	}
	_, transcript, _ := strings.Cut(readme, "```console\n")
	commands += typedSession("on 1 ", transcript)

	out := runOnHosts(t, "hosts.sh", "readme.sh", commands)
	for _, want := range []string{
		afterFailover + "restarted:\n" + afterFailover, "rsqld --join 10.0.0.1:4001 --join-token @join-token",
		"omit --listen, or use --listen 10.0.0.4:4001", "contains a cluster of its own", ",learner,10.0.0.4:4001",
		"https://10.0.0.4:4001/",
		"http://10.0.0.44 200\nhttp://127.0.0.1 200\nhttp://10.1.0.4 400\nhttps://10.1.0.4 200\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}

// The files program.sh of testdata/secondday.sh, for the README's two commands and for the embedded example.
const (
	readmeProgram = `data=rsqld-data first=1
run() {
	host=$1
	shift
	[ $host != 1 ] || enter 1 %s
	eventually cp 1/rsqld-data/join-token $host
	enter $host %s "$@"
}
at() {
	[ $1 = 1 ] && address=10.0.0.1 || address=127.0.0.1
	on "$@" --addr $address --cred ../1/rsqld-data/admin.pem
}
ready() { at $1 rsqld health --ready; }
write() { at $1 rsqld sql -c 'create table if not exists note(a); insert into note values(1)'; }
`
	embeddedProgram = `data=data first=11
export JOIN_SECRET=0f3a9c1be4772d580f3a9c1be4772d58
run() {
	host=$1
	shift
	enter $host '%s' -join %s -instances 3 "$@"
}
ready() { on $1 curl -sSf 127.0.0.1:8080/notes; }
write() { on $1 curl -sSf -d text 127.0.0.1:8080/notes; }
`
)

// TestSecondDay proves that one cluster keeps all rows through reboots, new addresses, and nodes that come and go.
func TestSecondDay(t *testing.T) {
	long(t)
	example := filepath.Join(t.TempDir(), "embedded")
	if out, err := exec.Command("go", "build", "-o", example, "../../../docs/examples/embedded").CombinedOutput(); err != nil {
		t.Fatalf("building the example: %v\n%s", err, out)
	}
	self, err := os.Executable()
	harness.Must(t, err)
	names := fmt.Sprintf(`names() { exec '%s' -seed %d %s "$@"; }`, self, *seed, nameServerCommand)
	commands := onHost.FindAllStringSubmatch(readFile(t, "../../../README.md"), -1)
	for name, program := range map[string]string{
		"README":      fmt.Sprintf(readmeProgram, commands[0][1], commands[1][1]),
		"three names": fmt.Sprintf(embeddedProgram, example, "app1,app2,app3"),
		"one name":    fmt.Sprintf(embeddedProgram, example, "app"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if out := runOnHosts(t, "secondday.sh", "program.sh", program+names); !strings.HasSuffix(out, "one cluster\n") {
				t.Errorf("the script has not reached its end:\n%s", out)
			}
		})
	}
}
