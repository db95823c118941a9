package driver

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestDriverLinksNoQUIC proves that an application with only the driver contains neither QUIC nor SQLite.
func TestDriverLinksNoQUIC(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	packages := strings.Fields(string(out))
	if err != nil || !slices.Contains(packages, "crypto/tls") {
		t.Fatalf("listing the imports: %v\n%s", err, out)
	}
	for _, name := range packages {
		if strings.HasPrefix(name, "github.com/quic-go/") || strings.HasPrefix(name, "modernc.org/") {
			t.Errorf("the driver imports %s", name)
		}
	}
}
