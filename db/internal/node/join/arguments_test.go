package join

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/fault"
)

func TestFileInPlaceOfToken(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("rsqld-token", []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"rsqld-token": "write @rsqld-token", "@rsqld-token": `begins with "damaged"`, "other": `begins with "other"`,
	} {
		if _, err := readToken(text); !errors.Is(err, fault.ErrUsage) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
