package hook

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	lib "modernc.org/sqlite/lib"

	"modernc.org/libc"

	"github.com/rsqld/rsqld/testcluster/machine"
)

// The package is initialized before modernc.org/sqlite, because it waits for no package that the driver does not wait for.
func TestImports(t *testing.T) {
	machine.DependOnSource()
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

func TestSystemLocaltime(t *testing.T) {
	tls := libc.NewTLS()
	defer tls.Close()
	const size = 128 // of a time_t and a struct tm
	seconds := tls.Alloc(size)
	defer tls.Free(size)
	want, tm := time.Unix(1_800_000_000, 0), seconds+8
	*at[int64](seconds) = want.Unix()
	if code := SystemLocaltime(tls, seconds, tm); code != 0 {
		t.Fatalf("the result is %d", code)
	}
	got := at[[6]int32](tm)
	if text := fmt.Sprint(1900+got[5], 1+got[4], got[3], got[2], got[1], got[0]); text != want.Format("2006 1 2 ")+fmt.Sprint(want.Clock()) {
		t.Errorf("got %s, want %v", text, want)
	}
}
