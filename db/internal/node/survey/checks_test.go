package survey

import (
	"os"
	"strings"
	"testing"
)

func TestManualListsAllChecks(t *testing.T) {
	manual, err := os.ReadFile("../../../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, check := range Checks {
		if !strings.Contains(string(manual), "\n| `"+string(check)+"` |") {
			t.Errorf("the check %s needs a row in docs/metrics.md", check)
		}
	}
}
