package hook

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	lib "modernc.org/sqlite/lib"

	"modernc.org/libc"
)

// The package is initialized before modernc.org/sqlite, because it waits for no package that the driver does not wait for.
func TestImports(t *testing.T) {
	list := func(args ...string) []string {
		out, err := exec.Command("go", append([]string{"list", "-f"}, args...)...).Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Fields(string(out))
	}
	theirs := list(`{{join .Deps " "}}`, "modernc.org/sqlite")
	for _, path := range list(`{{join .Imports " "}}`, ".") {
		if !slices.Contains(theirs, path) {
			t.Errorf("modernc.org/sqlite does not import %s", path)
		}
	}
}

func TestInstallTooLate(t *testing.T) {
	tls := libc.NewTLS()
	defer tls.Close()
	if _, err := Newest(); err != nil || lib.Xsqlite3_initialize(tls) != lib.SQLITE_OK {
		t.Fatalf("SQLite cannot be initialized: %v", err)
	}
	if _, err := Install(lib.Xsqlite3_config, lib.Xsqlite3_test_control); err == nil || !strings.Contains(err.Error(), "has used modernc.org/sqlite/lib") {
		t.Errorf("Install after the first use returns %v", err)
	}
}
