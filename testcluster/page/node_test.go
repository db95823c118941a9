package page

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"
)

// node is a process of the program $RSQLD.
type node struct {
	*testing.T
	url   string
	admin []string // the flags with which a command reaches the node
	dir   string
	flags []string
	stop  func()

	process *os.Process
}

// startNode starts a node. Its name contains markup, unless flags give it another one.
func startNode(t *testing.T, flags ...string) *node {
	t.Helper()
	n := &node{T: t, dir: t.TempDir(), flags: flags}
	n.start("127.0.0.1:0")
	return n
}

// restart stops the node, and starts it at the same address.
func (n *node) restart() {
	n.Helper()
	address := n.admin[1]
	n.stop()
	n.url, n.admin = "", nil
	n.start(address)
}

func (n *node) start(address string) {
	n.Helper()
	t, dir := n.T, n.dir
	process := exec.Command(os.Getenv("RSQLD"), append([]string{"start", "--data", dir, "--listen", address, "--name", "<b>n1"}, n.flags...)...)
	out, err := process.StdoutPipe()
	if err == nil {
		err = process.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	n.process = process.Process
	n.stop = sync.OnceFunc(func() {
		process.Process.Signal(os.Interrupt)
		process.Wait() // the exit code is that of an interrupted process
	})
	t.Cleanup(n.stop)
	for lines := bufio.NewScanner(out); n.url == "" || n.admin == nil; {
		if !lines.Scan() {
			t.Fatalf("the node has stopped: %v", lines.Err())
		}
		if at := strings.Index(lines.Text(), "http://"); at >= 0 {
			n.url = strings.TrimSpace(lines.Text()[at:])
		}
		if rest, is := strings.CutPrefix(lines.Text(), "open a shell: rsqld sql "); is {
			address, _, _ := strings.Cut(rest, " ")
			n.admin = []string{"--addr", address, "--cred", filepath.Join(dir, "admin.pem")}
		}
	}
	go io.Copy(io.Discard, out)
}

// command returns what a command of the administrator prints.
func (n *node) command(input string, args ...string) (string, error) {
	process := exec.Command(os.Getenv("RSQLD"), append(args, n.admin...)...)
	process.Stdin = strings.NewReader(input)
	var failure strings.Builder
	process.Stderr = &failure
	out, err := process.Output()
	if err != nil {
		return failure.String(), err
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}

// must is like command without input, and ends the test after an error.
func (n *node) must(args ...string) string {
	n.Helper()
	out, err := n.command("", args...)
	if err != nil {
		n.Fatalf("%v: %v: %s", args, err, out)
	}
	return out
}

// token creates a user with a role.
func (n *node) token(role string) string {
	n.Helper()
	token, err := n.command("", "user", "add", role+"-user", "--role", role)
	if err != nil {
		n.Fatalf("creating a user: %v: %s", err, token)
	}
	return token
}

// sql executes statements in the shell, and returns a line for each row, with | between the values.
func (n *node) sql(text string) string {
	n.Helper()
	out, err := n.command(".mode list\n.headers off\n.nullvalue NULL\n"+text+";\n", "sql")
	if err != nil {
		n.Fatalf("%s: %v: %s", text, err, out)
	}
	return out
}

// signIn opens the page as a new user with a role.
func (n *node) signIn(role string) *browser {
	n.Helper()
	b := startBrowser(n.T)
	b.look(1366, 768, "light")
	b.do(chromedp.Navigate(n.url))
	b.enter("#token", 0, n.token(role))
	b.until(`document.querySelector("#login").open`)
	b.click("#credential button")
	b.until(`document.querySelector(".node.leader")`)
	return b
}
