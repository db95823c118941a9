package cli

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"unsafe"

	"modernc.org/libc"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/sqlite"
)

// at returns the value at an address of SQLite.
func at[T any](p uintptr) T { return **(**T)(unsafe.Pointer(&p)) }

// alteredExp differs from SQLite's exp() in some of the last bits.
var alteredExp = func(tls *libc.TLS, ctx uintptr, _ int32, argv uintptr) {
	x := sqlite.Newest.ValueDouble(tls, at[uintptr](argv))
	sqlite.Newest.ResultDouble(tls, ctx, math.Exp(x)*(1+1e-14))
}

// foreignNode returns the configuration of a node whose platform has alteredExp, and so another fingerprint.
func foreignNode(t *testing.T, version uint32) (_ db.Config, store string) {
	if err := sqlite.Newest.SelfTest(); err != nil { // it installs the hooks, which the altered library shares
		t.Fatal(err)
	}
	table := sqlite.Newest.Table
	table.Config = func(*libc.TLS, int32, uintptr) int32 { return 0 }
	table.TestControl = table.Config
	table.OpenV2 = func(tls *libc.TLS, file, handle uintptr, flags int32, vfs uintptr) int32 {
		if rc := sqlite.Newest.OpenV2(tls, file, handle, flags, vfs); rc != 0 {
			return rc
		}
		const harmless = 0x200801 // SQLITE_INNOCUOUS, SQLITE_DETERMINISTIC and SQLITE_UTF8
		name, call := tls.Alloc(4), *(*uintptr)(unsafe.Pointer(&alteredExp))
		defer tls.Free(4)
		copy(libc.GoBytes(name, 4), "exp\x00")
		return table.CreateFunctionV2(tls, at[uintptr](handle), name, 1, harmless, 0, call, 0, 0, 0)
	}
	library, err := sqlite.NewLibrary(table)
	if err != nil || library.Fingerprint() == sqlite.Newest.Fingerprint() {
		t.Fatalf("the library is not altered: %v", err)
	}
	dir, versions := t.TempDir(), []db.ExecutionVersion{{Number: version, Library: library}}
	return db.Config{Data: t.TempDir(), Archive: archive.Directory(dir), Versions: versions}, fileURL(dir)
}

func TestArchiveOfOtherPlatform(t *testing.T) {
	for _, test := range []struct {
		version        uint32
		value, refusal string
	}{
		{11, "sin(2)", ""}, {11, "exp(2)", "calls exp()"},
		{12, "sqrt(2)", ""}, {12, "sin(2)", ""}, {12, "exp(2)", "calls exp()"},
	} {
		t.Run(fmt.Sprint(test.version, "/", test.value), func(t *testing.T) {
			t.Parallel()
			config, store := foreignNode(t, test.version)
			atNode(t, config, "database create other", "archive snapshot",
				`sql --database other -c "create table t(x); insert into t values(1)"`,
				`sql -c "create table t as select `+test.value+`"`, `sql -c "insert into t values(1)"`)
			histories, err := archive.Read(t.Context(), config.Archive)
			if err != nil {
				t.Fatal(err)
			}
			restore := func(flags string) string {
				return fmt.Sprintf(`archive restore "%s" -o "%s" %s`, store, filepath.Join(t.TempDir(), "a.db"), flags)
			}
			beforeLast := fmt.Sprint("--index ", histories[0].Ranges()[0].Last-1)
			for line, refusal := range map[string]string{
				`archive verify "` + store + `"`: test.refusal, restore("--database default"): test.refusal,
				restore("--database default " + beforeLast): test.refusal,
				restore("--database other"):                 "", restore("--database default --allow-suspect"): "",
			} {
				w := withNodes(line)
				if code := w.run(); (code == 0) != (refusal == "") || !strings.Contains(w.err.String(), refusal) {
					t.Errorf("%s exits with %d, want the refusal %q: %s", line, code, refusal, w.err.String())
				}
			}
		})
	}
}

func TestRestoreFromOtherPlatform(t *testing.T) {
	t.Parallel()
	config, store := foreignNode(t, db.NewestExecution)
	backup, dump := filepath.Join(t.TempDir(), "b.db"), filepath.Join(t.TempDir(), "d.sql")
	const check = `-c "select count(*) from t indexed by i where exp(x) > 0 and p = pow(exp(exp(x)), 2)"`
	atNode(t, config, `sql -c "create table t(x, p as (pow(exp(exp(x)), 2)) stored, v as (exp(-x)) unique);`+
		`create index i on t(exp(x)); insert into t select value / 1e4 from generate_series(1, 4500)"`,
		`backup "`+backup+`"`, `dump "`+dump+`"`, "archive snapshot")
	for line, database := range map[string]string{
		`restore --database default --yes "` + backup + `"`: "default",
		`restore --database default --yes "` + dump + `"`:   "default",
		`archive restore --into copy "` + store + `"`:       "copy",
	} {
		if got := atNode(t, config, line, "sql --database "+database+" "+check); !strings.Contains(got, "4500") {
			t.Errorf("after %s, the rows with the values of the cluster are %s", line, got)
		}
	}
}
