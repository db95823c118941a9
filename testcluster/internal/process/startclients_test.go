//go:build clients && unix

package process

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestExamplesOfTutorial runs the tutorial with its program in JavaScript.
func TestExamplesOfTutorial(t *testing.T) {
	packages, err := filepath.Abs("../../clients/node/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	expectTutorial(t, firstPageWith(t, "docs/start.md", "node city.mjs", "ln -sf '"+packages+"' .; env node city.mjs"))
}

// python returns the interpreter that has the packages of clients/python/requirements.txt, quoted for a shell.
func python() string { return "'" + cmp.Or(os.Getenv("PYTHON"), "python3") + "'" }

// TestPythonTutorial runs the tutorial with its program in Python.
func TestPythonTutorial(t *testing.T) {
	expectTutorial(t, firstPageWith(t, "docs/start.md", "python3 city.py", python()+" city.py"))
}

// TestPythonPage runs the examples of docs/python.md as one program, through a proxy.
func TestPythonPage(t *testing.T) {
	script := pageFunctions + "node rsqld\nproxy rsqld proxy\n" +
		"RSQLD_URL=http://127.0.0.1:4000 RSQLD_TOKEN=$(rsqld user add shop) " + python() + " - <<'END'\n"
	for _, block := range codeBlock.FindAllStringSubmatch(readFile(t, "../../../docs/python.md"), -1) {
		script += block[2]
	}
	if out := runScript(t, t.TempDir(), script+"END\n"); !strings.HasSuffix(out, "[(90,), (10,)]\n[(1, 1), (2, 2)]\n") {
		t.Errorf("the examples print\n%s", out)
	}
}
