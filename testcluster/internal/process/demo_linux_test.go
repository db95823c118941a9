package process

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/terminal"
)

// demoOf returns a demo that runs a script of sh, in which $0 is rsqld. The demo must leave no file behind.
func demoOf(t *testing.T, script string, args ...string) *exec.Cmd {
	temporary := t.TempDir()
	t.Cleanup(func() {
		if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
			t.Errorf("the demo has left %v (%v)", left, err)
		}
	})
	args = slices.Concat([]string{"demo"}, args, []string{"--", "sh", "-ec", script, Binary})
	command := exec.Command(Binary, args...)
	command.Dir, command.Env = t.TempDir(), []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + temporary}
	return command
}

// expectEnd runs a command, and compares all of its output and its exit code.
func expectEnd(t *testing.T, command *exec.Cmd, output string, code int) {
	t.Helper()
	out, err := command.CombinedOutput()
	if string(out) != output || command.ProcessState.ExitCode() != code {
		t.Errorf("it prints %q and ends with %v, want %q and %d", out, err, output, code)
	}
}

// The environment leads to a real cluster in every way that we know. The program gets a copy of a file instead.
func TestDemoProgramReachesOnlyTheDemo(t *testing.T) {
	t.Parallel()
	node := New(t, "real").Start()
	run := func(args ...string) string {
		t.Helper()
		out, err := exec.Command(Binary, append(args, "--addr", node.Address, "--cred", AdminOf(node))...).Output()
		harness.Must(t, err)
		return strings.TrimSpace(string(out))
	}
	file := filepath.Join(t.TempDir(), "shop.db")
	run("sql", "-c", "create table t(x); insert into t values ('real')")
	run("backup", file)
	token, joinToken := run("user", "add", "app"), run("token")
	dsn, url := "rsqld://"+token+"@"+node.Address, "http://"+node.Address+"?authToken="+token

	command := demoOf(t, `
"$0" sql -c "insert into t values ('shell')"
env -u RSQLD_ADDR -u RSQLD_TOKEN "$0" sql "$RSQLD_DSN" -c "insert into t values ('dsn')"
curl -sSf -o /dev/null "$RSQLD_URL/db/execute" -H "Authorization: Bearer $RSQLD_TOKEN" \
	--json "[\"insert into t values ('$(cat)')\"]"
"$0" sql --format list -c "select group_concat(x) as x from t"
test "$RSQLD_FILES" = "$FILE=$RSQLD_DSN;$FILE=$RSQLD_URL"
echo "$DATABASE_URL$BY_CERTIFICATE$APP_TOKEN$RSQLD_JOIN_TOKEN$RSQLD_CRED$RSQLD_LOGIN$RSQLD_FILES_COMMAND$KEPT"
set -u; : "$DATABASE_URL" "$RSQLD_CRED" "$RSQLD_LOGIN" "$RSQLD_FILES_COMMAND"
exit 7`, "1", file)
	command.Stdin = strings.NewReader("input")
	command.Env = append(command.Env, "FILE="+file, "KEPT=kept", "DATABASE_URL="+url, "APP_TOKEN="+token,
		"BY_CERTIFICATE=rsqld://"+node.Address+"?cred="+AdminOf(node), "RSQLD_JOIN_TOKEN="+joinToken,
		"RSQLD_URL="+url, "RSQLD_DSN="+dsn, "RSQLD_ADDR="+node.Address, "RSQLD_CRED="+AdminOf(node),
		"RSQLD_LOGIN=real", "RSQLD_DATABASE=shop", "RSQLD_FILES="+file+"="+dsn, "RSQLD_FILES_COMMAND=/real")
	expectEnd(t, command, "real,shell,dsn,input\nkept\n", 7)
	if got := run("sql", "--format", "list", "-c", "select x from t"); got != "real" {
		t.Errorf("the real table has %q", got)
	}
}

// While the outer demo runs, the inner one has a cluster of its own.
func TestTwoDemosDoNotMeet(t *testing.T) {
	t.Parallel()
	expectEnd(t, demoOf(t, `
"$0" sql -c "create table t as select 'outer' as x"
"$0" demo 1 -- "$0" sql -c "create table t as select 'inner' as x"
"$0" sql --format list -c "select x from t"`), "outer\n", 0)
}

func TestDemoProgramEnds(t *testing.T) {
	t.Parallel()
	expectEnd(t, demoOf(t, "kill -KILL $$", "1"), "", 128+int(syscall.SIGKILL))
	for _, test := range []struct {
		args, says string
		code       int
	}{
		{"-- no-such-program", `"no-such-program": executable file not found`, 127},
		{"1 -- ./no-such-program", "no such file", 127},
		{"1 --", "no program follows --", 2},
		{"1 npm test", "put -- before a program", 2},
		{Binary + " " + Binary + " -- true", "a demo has one file", 2},
		{"pytest", "a program follows --", 2},
	} {
		out, code := Run(t, "", append([]string{"demo"}, strings.Fields(test.args)...)...)
		if code != test.code || !strings.Contains(out, test.says) {
			t.Errorf("demo %s prints %q and ends with %d", test.args, out, code)
		}
	}
}

// The program gets each signal, and can still use its database while it shuts down.
func TestDemoForwardsSignals(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGUSR2} {
		trap := fmt.Sprintf(`trap '"$0" sql -c "create table t(x)" && exit 5' %d`, signal)
		command := demoOf(t, trap+"; echo ready; while :; do sleep 0.01; done", "1")
		command.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without the terminal of the test
		out, err := command.StdoutPipe()
		harness.Must(t, err)
		harness.Must(t, command.Start())
		_, err = bufio.NewReader(out).ReadString('\n')
		harness.Must(t, err)
		harness.Must(t, command.Process.Signal(signal))
		if err := command.Wait(); command.ProcessState.ExitCode() != 5 {
			t.Errorf("after the signal %v, the demo ends with %v", signal, err)
		}
	}
}

// The terminal itself interrupts the program, so the demo must not do it again. This program leaves the process group
// of the terminal, and therefore gets only what the demo sends.
func TestDemoDoesNotRepeatCtrlC(t *testing.T) {
	t.Parallel()
	command := demoOf(t, `exec setsid sh -c '
trap "echo interrupted; exit" INT; trap "echo terminated; exit" TERM; echo ready; while :; do sleep 0.01; done'`, "1")
	s := terminal.Start(t, command, 80)
	s.Await("the start", "ready")
	s.Send("\x03")
	s.Await("the key", "^C")
	harness.Must(t, command.Process.Signal(syscall.SIGTERM))
	s.Await("only the second signal", "terminated")
	harness.Must(t, command.Wait())
}
