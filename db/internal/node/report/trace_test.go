package report

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/watch"
)

// A peer cannot fill the memory of a node with its report.
func TestDecodeBounded(t *testing.T) {
	largest := `"` + strings.Repeat("x", watch.MaxReportBytes-2) + `"`
	for text, accepted := range map[string]bool{largest: true, largest + " ": false, `"cut`: false} {
		var got string
		if err := decodeBounded(text, &got); (err == nil) != accepted || (got != "") != accepted {
			t.Errorf("%.9s of %d bytes: got %d bytes and %v", text, len(text), len(got), err)
		}
	}
}
