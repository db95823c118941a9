package nodes_test

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"modernc.org/libc"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/sqlite"
)

// at returns the value at an address of SQLite.
func at[T any](p uintptr) T { return **(**T)(unsafe.Pointer(&p)) }

// alteredAcosh differs from SQLite's acosh(), which no fingerprint before execution version 11 covers.
var alteredAcosh = func(tls *libc.TLS, ctx uintptr, _ int32, argv uintptr) {
	sqlite.Newest.ResultDouble(tls, ctx, math.Acosh(sqlite.Newest.ValueDouble(tls, at[uintptr](argv)))*(1+1e-14))
}

// otherArchitecture returns a library that rounds differently only in rare cases, as arm64 does beside amd64.
var otherArchitecture = sync.OnceValues(func() (*sqlite.Library, error) {
	if err := sqlite.Newest.SelfTest(); err != nil { // it installs the hooks, which the altered library shares
		return nil, err
	}
	table := sqlite.Newest.Table
	table.Config = func(*libc.TLS, int32, uintptr) int32 { return 0 }
	table.TestControl = table.Config
	table.OpenV2 = func(tls *libc.TLS, file, handle uintptr, flags int32, vfs uintptr) int32 {
		if rc := sqlite.Newest.OpenV2(tls, file, handle, flags, vfs); rc != 0 {
			return rc
		}
		const harmless = 0x200801 // SQLITE_INNOCUOUS, SQLITE_DETERMINISTIC and SQLITE_UTF8
		name, call := tls.Alloc(6), *(*uintptr)(unsafe.Pointer(&alteredAcosh))
		defer tls.Free(6)
		copy(libc.GoBytes(name, 6), "acosh\x00")
		return table.CreateFunctionV2(tls, at[uintptr](handle), name, 1, harmless, 0, call, 0, 0, 0)
	}
	return sqlite.NewLibrary(table)
})

// otherProgram returns the execution versions on another architecture.
func otherProgram(t *testing.T) []db.ExecutionVersion {
	library, err := otherArchitecture()
	if err != nil {
		t.Fatal(err)
	}
	return []db.ExecutionVersion{{Number: db.NewestExecution, Library: library}}
}

// A node of another architecture can neither join a cluster nor open its data, and learns the way out.
func TestOtherArchitectureIsRefused(t *testing.T) {
	t.Parallel()
	other := otherProgram(t)
	check := func(what string, err error) {
		t.Helper()
		for _, says := range []string{"differently", "the same architecture", "restore a backup in a new cluster"} {
			if !strings.Contains(fmt.Sprint(err), says) {
				t.Errorf("%s returns %v, want %q", what, err, says)
			}
		}
	}
	dir := t.TempDir()
	n := openNode(t, dir)
	mustRun(t, open(t, n, dir), "create table t(a)")
	_, err := tryOpen(t, db.Config{Data: t.TempDir(), Join: []string{n.Address()}, Token: "@" + n.JoinToken(), Versions: other})
	check("the join", err)
	closeNode(t, n)
	_, err = tryOpen(t, db.Config{Data: dir, Versions: other})
	check("the start", err)
	mustRun(t, open(t, openNode(t, dir), dir), "insert into t values (1)")
}
