//go:build clients && unix

package process

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// interpreters maps the languages of the examples to commands that read a program from the standard input. All are valid
// JavaScript, so they need no compiler.
var interpreters = map[string][]string{
	"sh": {"sh", "-e"}, "ts": {"node", "--input-type=module"}, "js": {"node", "--input-type=module"},
	"python": {"python3", "-"}, "php": {"php"},
}

var codeBlock = regexp.MustCompile("(?s)```([a-z]+)\n(.*?)```")

// TestExamples executes the examples in docs/libsql.md and docs/rqlite.md in their order, each at another node.
func TestExamples(t *testing.T) {
	text := readFile(t, "../../../docs/libsql.md") + readFile(t, "../../../docs/rqlite.md")
	nodes := Trio(t, "--http", "127.0.0.1:0")
	n1 := nodes[0]
	token := n1.NewUser("shop", "write")
	executed := make(map[string]int)
	for i, block := range codeBlock.FindAllStringSubmatch(text, -1) {
		language := block[1]
		command := interpreters[language]
		if command == nil {
			t.Fatalf("the manual contains an example in %s, which this test cannot execute", language)
		}
		if language != "js" && language != "ts" && !strings.Contains(block[2], "Idempotency-Key") {
			t.Errorf("the example in %s writes over plain HTTP without a key, so a resend would write twice", language)
		}
		url, err := nodes[i%len(nodes)].URL()
		if err != nil {
			t.Fatal(err)
		}
		c := exec.CommandContext(t.Context(), command[0], command[1:]...)
		c.Dir, c.Env = "../../clients/node", append(os.Environ(), "RSQLD_URL="+url, "RSQLD_TOKEN="+token) // it has the packages
		c.Stdin = strings.NewReader(block[2])
		out, err := c.CombinedOutput()
		if err != nil || !strings.Contains(string(out), "Zürich") {
			t.Errorf("the example in %s: %v\n%s", language, err, out)
		}
		executed[language]++
	}
	if len(executed) != len(interpreters) {
		t.Errorf("examples were executed in %v", executed)
	}
	fmt.Printf("examples=%v\n", executed)
}
