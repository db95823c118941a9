//go:build verify

package standins

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

var rates = flag.Bool("rates", false, "also compare the rates of the stand-ins with that of the driver rsqld")

// difference is a scenario whose result differs from that of the real driver.
type difference struct {
	// scenario may begin with one of the drivers. shows is a part of the result of the stand-in.
	scenario, shows string
	// row is a part of the row of docs/move.md that describes it.
	row string
}

var differences = []difference{
	{"the name :memory:", "no database in memory", "`:memory:`"},
	{"the name ", "no database in memory", "an empty name"},
	{"the keys mode=memory", "no database in memory", "`mode=memory`"},
	{"the name unmapped.db", "/unmapped.db=rsqld://TOKEN@HOST", "a file without a database"},
	{"a function", "function double is not supported", "a function or a collation"},
	{"a function replaces that of SQLite", "function abs is not supported", "a function or a collation"},
	{"a collation replaces that of SQLite", "collation nocase is not supported", "a function or a collation"},
	{"a commit hook", "a commit hook is not supported", "hooks for commits"},
	{"a copy", "rsqld backup", "`Serialize`"},
	{"mattn: the keys _cslike=1", "is not supported", "`_case_sensitive_like`"},
	{"mattn: the keys _defer_fk=1", "is not supported", "`_defer_foreign_keys`"},
	{"modernc: patterns and blobs", "", "`LIKE` and `GLOB` on a blob"},
	{"glebarez: patterns and blobs", "", "`LIKE` and `GLOB` on a blob"},
	{"local time", "TZ=UTC", "`TZ=UTC`"},
	{"fast secure deletion", "is not supported", "`secure_delete`"},
	{"modernc: ColumnInfo", "is not supported", "`ColumnInfo`"},
	{"glebarez: the keys _pragma=case_sensitive_like(1)", "is not supported", "a `_pragma` that"},
	{"glebarez: an error in the first row", "malformed JSON", "at the first `Next`"},
	{"glebarez: a write whose rows are not read", "int64 4", "at the first `Next`"},
	{"glebarez: contexts", "true", "a cancelled `Exec`"},
	{"glebarez: keys that are deferred before BEGIN", "FOREIGN KEY", "a failed `Commit`"},
	{"glebarez: a write after a query", "", "several statements"},
	{"glebarez: a query without a statement", "", "ends with a comment"},
	{"glebarez: a comment after a query", "int64 1", "several statements"},
	{"glebarez: a commit violates a foreign key", "FOREIGN KEY", "a failed `Commit`"},
	{"mattn: the keys _secure_delete=1", "is not supported", "`_secure_delete`"},
	{"modernc: the keys _dqs=0", "is not supported", "`_dqs=0`"},
	{"modernc: the keys _pragma=case_sensitive_like(1)", "is not supported", "a `_pragma` that"},
	{"a refused statement", "attach is not supported", "`ATTACH`"},
	{"the keys _txlock=never", "use deferred", "a wrong value of a DSN parameter"},
	{"a locked database", "database is locked", "names the holder"},
	{"a transaction after one that has read", "database is locked", "a transaction that has only read"},
	{"a write in a read-only transaction", "readonly database", "`ReadOnly`"},
	{"mattn: a wrong statement is prepared in a transaction", "prepared true", "`Prepare` within a transaction"},
	{"modernc: a wrong statement is prepared in a transaction", "prepared true", "`Prepare` within a transaction"},
	{"a rebuild with foreign keys", "int64 1", "keeps the child rows"},
	{"a parent is dropped with foreign keys", "have lost their parents", "leaves child rows without parents"},
	{"a temporary table", "begin a transaction first", "a temporary table outside"},
	{"an error after rows", "integer overflow", "rows before an error"},
	{"mattn: a comment after a query", "int64 1", "several statements"},
	{"modernc: a write after a query", "", "several statements"},
	{"mattn: a type in lower case", "DATETIME", "`DatabaseTypeName`"},
	{"the journal mode", "wal", "`PRAGMA journal_mode`"},
	{"modernc: the description of a code", "SQLITE_BUSY", "`ErrorCodeString`"},
}

// startCluster returns the data source name of a database, with %s for its name. The defaults that programs
// for SQLite do not expect are in effect: foreign keys, recursive triggers and concurrent transactions.
func startCluster(t *testing.T, databases ...string) string {
	config := testcluster.Config{Nodes: 3, Dir: t.TempDir(), Seed: 1, ElectionTimeout: 2 * time.Second}
	c, err := testcluster.Start(t.Context(), config)
	harness.Must(t, err)
	t.Cleanup(func() { harness.Must(t, c.Close()) })
	for _, name := range databases {
		harness.Must(t, c.Node(1).CreateDatabase(t.Context(), name))
	}
	admin, err := c.Node(1).Connector().Open(t.Context())
	harness.Must(t, err)
	results, err := admin.Control(t.Context(), "set", "sql.transactions=concurrent", "sql.recursive_triggers=on")
	harness.Must(t, err)
	harness.Must(t, results.Close())
	harness.Must(t, admin.Close())
	return "rsqld://" + c.Address(2) + "/%s?cred=" + c.Credential()
}

// results runs the program calls in an empty directory.
func results(t *testing.T, dir, program string, environment ...string) (all map[string]string, files []os.DirEntry) {
	harness.Must(t, json.Unmarshal([]byte(run(t, dir, environment, program)), &all))
	files, err := os.ReadDir(dir)
	harness.Must(t, err)
	return all, files
}

// TestSameAsTheDrivers proves that a program sees the same values, types and errors with the stand-ins as with the real drivers,
// except for the differences in the manual.
func TestSameAsTheDrivers(t *testing.T) {
	if testing.Short() {
		t.Skip("-short omits the comparison, which compiles the real drivers and a published copy of the checkout")
	}
	original, replaced, seen := withDrivers(t), withStandins(t), map[int]bool{}
	version := strings.TrimSpace(run(t, "calls", nil, "go", "list", "-m", "-f", "{{.Version}}", "modernc.org/sqlite"))
	for name, tags := range builds {
		t.Run(name, func(t *testing.T) {
			databases := []string{"mattn", "modernc", "glebarez", "empty"}
			want, _ := results(t, t.TempDir(), original(t, tags))
			program, dsn, mapped := replaced(t, tags), startCluster(t, databases...), "RSQLD_FILES="
			dir := t.TempDir()
			for _, database := range databases {
				mapped += filepath.Join(dir, database) + ".db=" + fmt.Sprintf(dsn, database) + ";"
			}
			got, files := results(t, dir, program, mapped, "RSQLD_MODERNC_VERSION="+version)
			if len(files) > 0 || len(got) != len(want) {
				t.Errorf("the program has created %v and run %d scenarios, want %d", files, len(got), len(want))
			}
			compare(t, got, want, seen)
			if *rates && tags == "" {
				dsn = fmt.Sprintf(dsn, "mattn") + "&level=linearizable&target=leader"
				fmt.Print(run(t, t.TempDir(), nil, program, "rates", dsn))
			}
		})
	}
	for i, d := range differences {
		if !seen[i] {
			t.Errorf("there is no scenario %q", d.scenario)
		}
	}
}

// builds contains the build tags of each comparison.
var builds = map[string]string{
	"plain": "", "glebarez": "glebarez",
	"tags": "sqlite_foreign_keys,sqlite_app_armor,sqlite_column_metadata,sqlite_dbstat,sqlite_fts5,sqlite_introspect," +
		"sqlite_math_functions,sqlite_omit_load_extension,sqlite_percentile,sqlite_preupdate_hook,sqlite_stat4," +
		"sqlite_unlock_notify,sqlite_vacuum_incr",
}

func manual(t *testing.T) string {
	page, err := os.ReadFile(filepath.Join(root, "docs", "move.md"))
	harness.Must(t, err)
	return string(page)
}

// compare checks the results of the stand-ins, and notes the positions of the differences that it has seen.
func compare(t *testing.T, got, want map[string]string, seen map[int]bool) {
	page := manual(t)
	for _, name := range slices.Sorted(maps.Keys(want)) {
		i := slices.IndexFunc(differences, func(d difference) bool { return d.scenario == name || strings.HasSuffix(name, ": "+d.scenario) })
		seen[i] = true
		switch {
		case strings.HasSuffix(name, "compile options"):
			compareOptions(t, name, strings.Fields(got[name]), strings.Fields(want[name]))
		case i < 0 && got[name] != want[name]:
			t.Errorf("%s differs:\n%s", name, firstDifference(got[name], want[name]))
		case i < 0:
		case got[name] == want[name] || !strings.Contains(got[name], differences[i].shows):
			t.Errorf("%s has the result\n%s\nwant %q, and another one than\n%s", name, got[name], differences[i].shows, want[name])
		case !strings.Contains(page, differences[i].row):
			t.Errorf("%s: the manual has no row with %q", name, differences[i].row)
		}
	}
}

// firstDifference returns the first line that differs, after the line before it.
func firstDifference(got, want string) string {
	a, b := strings.Split("\n"+got+"(end)", "\n"), strings.Split("\n"+want+"(end)", "\n")
	i := 0
	for a[i] == b[i] {
		i++
	}
	return fmt.Sprintf("after %s\ngot  %s\nwant %s", a[i-1], a[i], b[i])
}
