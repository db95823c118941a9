package page

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestTypes runs TypeScript on the source of the page. With tsconfig.json, it checks the modules that begin with
// @ts-check, strictly. With tsconfig.all.json, it checks all modules, and accepts values of unknown types.
func TestTypes(t *testing.T) {
	modules, err := filepath.Glob("../../shell/console/page/*.js")
	if err != nil || len(modules) == 0 {
		t.Fatalf("the page has the modules %v (%v)", modules, err)
	}
	for _, config := range []string{"tsconfig.json", "tsconfig.all.json"} {
		out, err := exec.Command("node_modules/.bin/tsc", "-p", config, "--listFiles").CombinedOutput()
		if err != nil {
			t.Errorf("tsc -p %s (use make test-page): %v\n%s", config, err, withoutFiles(string(out)))
			continue
		}
		for _, module := range modules {
			if !strings.Contains(string(out), "/shell/console/page/"+filepath.Base(module)+"\n") {
				t.Errorf("%s does not include %s", config, module)
			}
		}
	}
}

// withoutFiles removes the list of files from the output of tsc.
func withoutFiles(out string) string {
	var rest strings.Builder
	for line := range strings.Lines(out) {
		if !filepath.IsAbs(line) {
			rest.WriteString(line)
		}
	}
	return rest.String()
}
