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
	for name, value := range map[string]string{"checksSkips": checksSkips, "viewsAtOnce": viewsAtOnce} {
		if err != nil || !strings.Contains(string(targets), "/db/"+pkg+"."+name+"=") {
			t.Errorf("the searches do not set %s, which is %q: %v", name, value, err)
		}
	}
}
