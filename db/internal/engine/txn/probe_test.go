package txn

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

// The linker silently ignores a variable that does not exist.
func TestSearchesCheckSkips(t *testing.T) {
	targets, err := os.ReadFile("../../../../.ci/search.mk")
	_, pkg, _ := strings.Cut(reflect.TypeFor[Manager]().PkgPath(), "/db/")
	if err != nil || !strings.Contains(string(targets), "/db/"+pkg+".checksSkips=") {
		t.Errorf("the searches do not set checksSkips, which is %q: %v", checksSkips, err)
	}
}
