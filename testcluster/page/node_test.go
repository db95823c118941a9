package page

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// node is a process of the program $RSQLD.
type node struct {
	*testing.T
	process launch.Node
	url     string
}

// startNode starts a node. Its name contains markup, unless flags give it another one.
func startNode(t *testing.T, flags ...string) *node {
	t.Helper()
	process := launch.NewNode(t, launch.Built(t))
	process.Flags = append([]string{"--name", "<b>n1"}, flags...)
	process.Start(t)
	return &node{t, process, printedURL(t, process.Process)}
}

// startDemo runs `rsqld demo`, and returns the address of its web console, which works once.
func startDemo(t *testing.T, args ...string) (url string) {
	t.Helper()
	demo := launch.Spawn(t, exec.Command(launch.Built(t), append([]string{"demo"}, args...)...))
	t.Cleanup(func() { demo.Stop(t) })
	return printedURL(t, demo)
}

var urlAtEnd = regexp.MustCompile(` http://\S+\n`)

// printedURL waits for the first line that ends with a URL, and returns the URL.
func printedURL(t *testing.T, p *launch.Process) (url string) {
	t.Helper()
	p.Await(t, "a URL", func() error {
		url = strings.TrimSpace(urlAtEnd.FindString(p.Log.String()))
		if url == "" {
			return errors.New("none was printed")
		}
		return nil
	})
	return url
}

// restart stops the node, and starts it at the same address.
func (n *node) restart() {
	n.Helper()
	n.process.Stop(n.T)
	n.process.Start(n.T)
}

// command returns what a command of the administrator prints: its output, or after a failure its messages.
func (n *node) command(input string, args ...string) (string, error) {
	var failure strings.Builder
	client := n.process.Client(args...)
	client.Stdin, client.Stderr = strings.NewReader(input), &failure
	out, err := launch.Output(client)
	if err != nil {
		return failure.String(), err
	}
	return strings.TrimSuffix(out, "\n"), nil
}

// must is like command without input, and ends the test after an error.
func (n *node) must(args ...string) string {
	n.Helper()
	return strings.TrimSuffix(n.process.Run(n.T, args...), "\n")
}

// token creates a user with a role.
func (n *node) token(role string) string {
	n.Helper()
	return n.must("user", "add", role+"-user", "--role", role, "--database", "*")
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
